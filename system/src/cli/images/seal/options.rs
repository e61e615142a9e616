//! The options of `veil seal`.

use std::{collections::BTreeMap, path::PathBuf};

use clap::Args;
use veil_peer::{Extras, ThumbnailFor};
use veil_types::{GroupName, UserName};
use veil_user::{AlbumName, KeptNames, Removal};

use super::{is_batch, parse_grant, parse_group_grant};
use crate::cli::{
    args::file::ensure_read_once,
    terminal::output::{ForceArgs, STANDARD},
};

/// How photos are sealed.
#[derive(Debug, Default, Args)]
pub(crate) struct SealOptions {
    /// Grant a user this many views. Can be given several times.
    #[arg(long = "for", value_name = "USER=VIEWS", value_parser = parse_grant)]
    pub(super) grants: Vec<(UserName, u32)>,
    /// Grant a group this many views, which its members share. Can be given several times. You have to be a
    /// member.
    #[arg(long, value_name = "GROUP=VIEWS", value_parser = parse_group_grant)]
    pub(super) for_group: Vec<(GroupName, u32)>,
    /// The title of a single photo, for everybody who may view the image: at most 100 characters. The default is the
    /// photo's file name; '' sets no title.
    #[arg(long, value_name = "TEXT")]
    pub(super) title: Option<String>,
    /// Put the photos into an album of this name, which viewers see: at most 40 characters. See `veil album`.
    #[arg(long, value_name = "NAME")]
    pub(super) album: Option<AlbumName>,
    /// Where to write the sealed file of a single photo; - for standard output. For several photos, an existing folder.
    /// The default is NAME.sealed.png beside the
    /// photo.
    #[arg(short, long, value_name = "FILE")]
    pub(super) output: Option<PathBuf>,
    /// Remove metadata from the photo before it is sealed, such as the place, the time and the camera. Pixels,
    /// orientation and colour profile stay. The file name is not used as the title.
    #[arg(long)]
    strip_metadata: bool,
    /// Let viewers learn where the photo was taken. By default, a photo that has a location loses it, together with its
    /// other metadata. Your own file stays as it is.
    #[arg(long, conflicts_with = "strip_metadata")]
    keep_location: bool,
    /// Use file names as titles in spite of --strip-metadata. Some cameras write the time into them.
    #[arg(long)]
    keep_names: bool,
    /// Like --keep-names, except for names that may contain a date or time. The web UI does this by default.
    #[arg(long, conflicts_with = "keep_names")]
    keep_undated_names: bool,
    /// The cover picture that everybody else sees, PNG or JPEG. The default is the standard cover. Implies
    /// --local.
    #[arg(long, value_name = "FILE", conflicts_with = "by_node")]
    pub(super) cover: Option<PathBuf>,
    /// Fail if the cluster does not allow sealing on this device, instead of sending the photo to a node.
    #[arg(long, conflicts_with = "by_node")]
    pub(super) local: bool,
    /// Have a node of the cluster seal the photo. It sees the photo.
    #[arg(long)]
    pub(super) by_node: bool,
    /// Show a small, marked preview to everybody who may view the image, before they use a view. Without this option,
    /// only you see one (`veil gallery`), because a preview can be seen any number of times.
    #[arg(long, conflicts_with = "no_thumbnail")]
    thumbnail: bool,
    /// Make no preview at all.
    #[arg(long)]
    no_thumbnail: bool,
    /// Also keep the photo in your library, in the folder `originals`, with its location unless you strip
    /// its metadata. Any program of yours can open it
    /// there. Your peer does not serve it.
    #[arg(long)]
    keep_original: bool,
    #[command(flatten)]
    pub(super) force: ForceArgs,
}

impl SealOptions {
    /// The defaults, with these grants.
    pub(crate) fn granting(grants: &BTreeMap<UserName, u32>, keep_location: bool) -> Self {
        Self { grants: grants.clone().into_iter().collect(), keep_location, ..Self::default() }
    }

    /// Checks that these photos can be sealed together.
    pub(super) fn check(&self, photos: &[PathBuf]) -> anyhow::Result<()> {
        let inputs = photos.iter().chain(&self.cover);
        ensure_read_once(inputs.map(PathBuf::as_path))?;
        if !is_batch(photos) {
            return Ok(());
        }
        let named = if photos.len() == 1 {
            "this is a folder".to_owned()
        } else {
            format!("there are {}", photos.len())
        };
        let is_one_file = self.output.as_ref().is_some_and(|output| {
            let is_picture = output.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("png"));
            !output.is_dir() && (output.exists() || is_picture || output.as_os_str() == STANDARD)
        });
        for (option, is_given) in [("--output", is_one_file), ("--title", self.title.is_some())] {
            anyhow::ensure!(!is_given, "{option} is for a single photo, and {named}");
        }
        Ok(())
    }

    pub(super) fn removal(&self) -> Removal {
        removal(self.strip_metadata, self.keep_location)
    }

    pub(super) fn kept_names(&self) -> KeptNames {
        match (self.keep_names, self.keep_undated_names) {
            (true, _) => KeptNames::All,
            (false, true) => KeptNames::Undated,
            (false, false) => KeptNames::None,
        }
    }

    /// What is kept beside the sealed file.
    pub(super) fn extras(&self) -> Extras {
        let thumbnail = match (self.thumbnail, self.no_thumbnail) {
            (true, _) => ThumbnailFor::Viewers,
            (false, true) => ThumbnailFor::Nobody,
            (false, false) => ThumbnailFor::Owner,
        };
        Extras { thumbnail, original: self.keep_original }
    }
}

/// What two options that exclude each other ask for.
pub(crate) fn removal(strip_metadata: bool, keep_location: bool) -> Removal {
    match (strip_metadata, keep_location) {
        (true, _) => Removal::Metadata,
        (false, true) => Removal::Nothing,
        (false, false) => Removal::Location,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_fits_one_photo_is_refused_with_several() {
        let check = |options: &SealOptions, photos: &[&str]| {
            let photos: Vec<PathBuf> = photos.iter().map(PathBuf::from).collect();
            options.check(&photos).map_err(|error| error.to_string())
        };
        let named = SealOptions { output: Some("s.png".into()), ..SealOptions::default() };
        let titled = SealOptions { title: Some("Lake".to_owned()), ..SealOptions::default() };
        for (options, option) in [(named, "--output"), (titled, "--title")] {
            assert_eq!(check(&options, &["a.png"]), Ok(()));
            let message = format!("{option} is for a single photo, and there are 2");
            assert_eq!(check(&options, &["a.png", "b.png"]), Err(message));
        }
        assert_eq!(check(&SealOptions::default(), &["a.png", "b.png", "c/a.png"]), Ok(()));
        // The second gets a longer name.
        assert_eq!(check(&SealOptions::default(), &["a.png", "a.jpg"]), Ok(()));
    }
}
