//! `veil seal`: hides photos in cover pictures.

mod options;

use std::{
    collections::BTreeMap,
    fmt::Display,
    path::{Path, PathBuf},
    str::FromStr,
};

use anyhow::Context;
use bytes::Bytes;
use clap::Args;
use serde_json::json;
use tokio::sync::OnceCell;

pub(crate) use self::options::SealOptions;
use veil_crypto::seal::{MAX_ORIGINAL_BYTES, SealedFile, without_metadata};
use veil_directory::{MAX_VIEWS, check_title, title_of};
use veil_env::{files::Readers, os_error::with_causes};
use veil_peer::{NotStored, store_sealed};
use veil_types::{GroupName, ImageId, UserName};
use veil_user::{LoggedIn, Sealer};
use veil_wire::client::NewImage;

use super::several::each;
use crate::cli::{
    args::session::UserArgs,
    complain, ensure_apart,
    hiding::{capacity::read_cover, picture::Carrying},
    read_file,
    terminal::{
        escape::{in_json, shown},
        output::{Output, STANDARD},
        print::Form,
    },
};

/// Seal photos and grant views of them.
///
/// This device encrypts each photo and hides it in a cover picture. The cluster gets the key, but not the
/// photo, unless it wants its nodes to seal. The result is a PNG that you can pass to viewers. If you have ever
/// run `veil peer`, it is also put into your library, and your peer hands it to them. Users who are granted
/// views are notified (`veil inbox`). If there was no answer, or the file could not be saved, repeat the
/// command within five minutes to get the same image. If one of several photos cannot be sealed, the others are, and the
/// command exits with 1.
#[derive(Debug, Args)]
pub(crate) struct SealArgs {
    /// The photos, PNG or JPEG; - for standard input.
    #[arg(required = true, value_name = "PHOTO")]
    photos: Vec<PathBuf>,
    #[command(flatten)]
    options: SealOptions,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) fn parse_grant(text: &str) -> Result<(UserName, u32), String> {
    granted(text, "expected USER=VIEWS, for instance ben=3")
}

pub(crate) fn parse_group_grant(text: &str) -> Result<(GroupName, u32), String> {
    granted(text, "expected GROUP=VIEWS, for instance family=10")
}

/// Parses a grant. It needs at least one view: otherwise, the user would wait for the image in vain.
pub(crate) fn granted<Name: FromStr<Err: Display>>(
    text: &str,
    expected: &str,
) -> Result<(Name, u32), String> {
    match given(text, expected)? {
        (_, 0) => Err("0 views, the minimum is 1".to_owned()),
        granted => Ok(granted),
    }
}

/// Parses a name and a number of views, which may be 0.
pub(crate) fn given<Name: FromStr<Err: Display>>(text: &str, expected: &str) -> Result<(Name, u32), String> {
    let (name, views) = text.split_once('=').ok_or(expected)?;
    let name =
        veil_types::text::normal(name).to_ascii_lowercase().parse::<Name>().map_err(|e| e.to_string())?;
    let number = veil_types::text::quantity::whole(views).and_then(|views| u32::try_from(views).ok());
    let views = number.ok_or_else(|| format!("{views:?} is not a number of views"))?;
    match views > MAX_VIEWS {
        true => Err(format!("{views} views, the limit is {MAX_VIEWS}")),
        false => Ok((name, views)),
    }
}

/// Checks that no name occurs twice.
pub(crate) fn unique<Name: Ord + Display>(given: Vec<(Name, u32)>) -> anyhow::Result<BTreeMap<Name, u32>> {
    let mut grants = BTreeMap::new();
    for (name, views) in given {
        anyhow::ensure!(!grants.contains_key(&name), "{name} is granted views twice");
        grants.insert(name, views);
    }
    Ok(grants)
}

/// The default name of the sealed file.
pub(crate) fn sealed_name(photo: &Path) -> PathBuf {
    photo.with_extension("sealed.png")
}

/// The default title: the file name of the photo.
fn file_title(photo: &Path) -> String {
    if photo.as_os_str() == STANDARD {
        return String::new();
    }
    photo.file_name().map(|name| title_of(&name.to_string_lossy())).unwrap_or_default()
}

pub(crate) async fn run(args: SealArgs) -> anyhow::Result<()> {
    let SealArgs { photos, options, who } = args;
    options.check(&photos)?;
    let sealing = Sealing::new(options, Form::json_if(who.cluster.json))?;
    let me = OnceCell::new();
    let sealed = each(photos, async |photo| {
        // Report problems with the photo before the user has to log in.
        let prepared = sealing.prepare(&photo)?;
        prepared.seal(me.get_or_try_init(|| who.logged_in()).await?).await.map(drop)
    });
    sealed.await?.settle()
}

/// Seals photos, all in the same way.
pub(crate) struct Sealing {
    options: SealOptions,
    grants: BTreeMap<UserName, u32>,
    group_grants: BTreeMap<GroupName, u32>,
    sealer: Sealer,
    form: Form,
}

/// A photo that can be sealed, and a place for the result.
pub(crate) struct Prepared<'a> {
    sealing: &'a Sealing,
    photo: &'a Path,
    original: Bytes,
    title: String,
    output: Output,
}

impl Sealing {
    /// Reads the cover.
    pub(crate) fn new(mut options: SealOptions, form: Form) -> anyhow::Result<Self> {
        let grants = unique(std::mem::take(&mut options.grants))?;
        let group_grants = unique(std::mem::take(&mut options.for_group))?;
        let cover = options.cover.as_deref();
        let sealer = match (options.by_node, options.local || cover.is_some()) {
            (true, _) => Sealer::Node,
            // A node would use its own cover.
            (false, true) => Sealer::Device(read_cover(cover)?.into()),
            (false, false) => Sealer::DeviceOrNode(read_cover(None)?.into()),
        };
        Ok(Self { options, grants, group_grants, sealer, form })
    }

    /// Reads a photo, and prepares the file for the result.
    pub(crate) fn prepare<'a>(&'a self, photo: &'a Path) -> anyhow::Result<Prepared<'a>> {
        let SealOptions { title, output, strip_metadata, cover, force, .. } = &self.options;
        let title = match title {
            Some(title) => title.clone(),
            // Cameras write the time into the file name.
            None if *strip_metadata => String::new(),
            None => file_title(photo),
        };
        check_title(&title)?;
        let mut original = Bytes::from(read_file(photo, MAX_ORIGINAL_BYTES)?);
        if *strip_metadata {
            original = without_metadata(original).with_context(|| shown(photo))?;
        }
        let output = match output {
            Some(output) => output.clone(),
            None if photo.as_os_str() == STANDARD => {
                anyhow::bail!(
                    "-: a photo from standard input has no name: say with --output where to write the sealed image"
                )
            }
            None => sealed_name(photo),
        };
        for input in [Some(photo), cover.as_deref()].into_iter().flatten() {
            ensure_apart(input, &output)?;
        }
        // The sealed file is longer than this.
        let output = Output::prepare(&output, force.existing(), Readers::Usual, original.len() as u64)?;
        Ok(Prepared { sealing: self, photo, original, title, output })
    }
}

impl Prepared<'_> {
    /// Seals the photo, and prints what was done.
    pub(crate) async fn seal(self, me: &LoggedIn) -> anyhow::Result<ImageId> {
        let Self { sealing, photo, original, title, output } = self;
        let image = NewImage {
            owner: me.user.clone(),
            grants: sealing.grants.clone(),
            group_grants: sealing.group_grants.clone(),
            title: title.clone(),
        };
        let request = me.begin_seal(image, original.clone()).await.with_context(|| shown(photo))?;
        // This program may have waited for another one, which may have written the same file.
        let request = request.unless(output.ensure_free())?;
        let sealed = request.seal(sealing.sealer.clone()).await.with_context(|| shown(photo))?;
        // Do not save a file that cannot be read.
        let file = SealedFile::read(&sealed.answer.png).context("the sealed image")?;
        let hidden = file.header.body_len as usize;
        let picture = Carrying::expected(file.geometry, file.header.density, hidden);
        let (name, path, on) = (output.name(), in_json(output.path()), output.beside());
        output.write(&sealed.answer.png)?;
        let mut missing = Vec::new();
        for problem in store_sealed(me, &sealed.answer, &title, &original, sealing.options.extras()) {
            match problem {
                NotStored::Thumbnail(_) => complain(with_causes(&problem)),
                // Viewers fetch the sealed file from the library, and the user may delete the photo because there is a
                // kept original.
                NotStored::File(_) | NotStored::Original(_) => missing.push(with_causes(&problem)),
            }
        }
        let sealed = sealed.settle()?;
        let mut report = picture.json();
        report["image"] = json!(sealed.image.to_string());
        report["title"] = json!(title);
        report["file"] = json!(path);
        report["bytes"] = json!(sealed.png.len());
        let (image, bytes) = (sealed.image, sealed.png.len());
        let text = format!("image {image} sealed in {name} ({bytes} bytes: {})", picture.text());
        sealing.form.say_done(on, text, &report)?;
        anyhow::ensure!(missing.is_empty(), "{}: {}", shown(photo), missing.join("; "));
        Ok(image)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt as _;

    use veil_directory::MAX_TITLE_LEN;

    use super::*;

    #[test]
    fn a_photo_without_a_title_has_its_files_name() {
        assert_eq!(file_title(Path::new("/home/anna/The sea.jpg")), "The sea.jpg");
        assert_eq!(file_title(Path::new("..")), "");
        // `-` is standard input, which has no name. `./-` is a file with this name.
        assert_eq!(file_title(Path::new("-")), "");
        assert_eq!(file_title(Path::new("./-")), "-");
        let odd = std::ffi::OsStr::from_bytes(b"a\xff\n\x1b[2J.png");
        assert_eq!(file_title(Path::new(odd)), "a\u{fffd}[2J.png");
        let long = format!("{}.png", "\u{1f30a}".repeat(MAX_TITLE_LEN));
        assert_eq!(file_title(Path::new(&long)), "\u{1f30a}".repeat(MAX_TITLE_LEN));
        for name in ["The sea.jpg", "a\u{202e}gpj.png", long.as_str()] {
            assert_eq!(check_title(&file_title(Path::new(name))), Ok(()));
        }
    }

    #[test]
    fn a_grant_is_a_name_and_a_number() {
        assert_eq!(parse_grant("Ben = 3"), Ok(("ben".parse().unwrap(), 3)));
        assert_eq!(parse_group_grant("family=10"), Ok(("family".parse().unwrap(), 10)));
        for bad in ["ben", "=3", "ben=", "ben=-1", "ben=0", "ben=x", "b n=3", "ben=1000001", "ben=4294967296"]
        {
            assert!(parse_grant(bad).is_err() && parse_group_grant(bad).is_err(), "{bad}");
        }
        let twice = vec![("ben".parse::<UserName>().unwrap(), 1), ("ben".parse().unwrap(), 1)];
        assert_eq!(unique(twice).unwrap_err().to_string(), "ben is granted views twice");
    }
}
