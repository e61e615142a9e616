//! `veil seal`: hides photos in cover pictures.

mod batch;
mod options;

use std::{
    cell::Cell,
    collections::BTreeMap,
    fmt::Display,
    path::{Path, PathBuf},
    str::FromStr,
};

use anyhow::Context;
use clap::Args;
use serde_json::{Value, json};

pub(crate) use self::options::{SealOptions, removal};
use veil_client::Sealed;
use veil_crypto::seal::{MAX_ORIGINAL_BYTES, SealedFile};
use veil_directory::{MAX_VIEWS, check_title};
use veil_env::{files::Readers, os_error::with_causes};
use veil_peer::{Batch, BatchError, Library, Locations};
use veil_types::{GroupName, ImageId, UserName};
use veil_user::{LoggedIn, Photo, PhotoError, Sealer, UserOrGroup};

use crate::cli::{
    args::session::UserArgs,
    complain, ensure_apart,
    hiding::{Carrying, capacity::read_cover},
    read_file,
    terminal::{
        escape::{in_json, shown},
        output::{Output, STANDARD},
        print::{Form, Stream},
    },
};

/// Seal photos and grant views of them.
///
/// This device encrypts each photo and hides it in a cover picture. The cluster gets the key, but not the photo, unless
/// it requires sealing on its nodes. The result is a PNG that you can pass to viewers. If you have ever run `veil
/// peer`, it is also put into your library, and your peer sends it to them. Users who are granted views are notified
/// (`veil inbox`). If there was no answer, or the file could not be saved, repeat the command within five minutes: the
/// retry creates no second image.
///
/// Of several files, or a folder with its subfolders, those that are not photos are skipped. If a photo cannot be sealed, the
/// others are, and the command exits with 1. It can be repeated at any time: a photo is not sealed twice, and only
/// grants that it never had are added.
#[derive(Debug, Args)]
pub(crate) struct SealArgs {
    /// Photos of up to 50 MiB (JPEG, HEIC, PNG, AVIF, WebP, GIF or TIFF), or folders; - for standard input.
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

/// Tells the owner of images that were sealed with their location what a grant gives away.
pub(crate) fn tell_locations(locations: &Locations) {
    if !locations.is_empty() {
        complain(format_args!(
            "{locations}: to avoid that, `veil withdraw` the image, and seal the photo again"
        ));
    }
}

pub(crate) async fn run(args: SealArgs) -> anyhow::Result<()> {
    let SealArgs { photos, options, who } = args;
    options.check(&photos)?;
    let sealing = Sealing::new(options, Form::json_if(who.cluster.json))?;
    if is_batch(&photos) {
        return batch::run(&sealing, &photos, &who).await;
    }
    // Report problems with the photo before the user has to log in.
    let prepared = sealing.prepare(&photos[0])?;
    let done = prepared.seal(&who.caught_up().await?).await?;
    done.tell(&sealing).map(drop)
}

/// Whether several files are meant.
pub(crate) fn is_batch(paths: &[impl AsRef<Path>]) -> bool {
    !matches!(paths, [one] if !one.as_ref().is_dir())
}

/// Seals photos, all in the same way.
pub(crate) struct Sealing {
    options: SealOptions,
    batch: Batch,
    form: Form,
    /// When the last photo was [queued](Photo::queued_at).
    queued_ms: Cell<u64>,
}

/// A photo that can be sealed, and a place for the result.
pub(crate) struct Prepared<'a> {
    sealing: &'a Sealing,
    path: &'a Path,
    photo: Photo,
    title: String,
    output: Output,
}

/// A photo that is sealed. The user has not been told yet.
pub(crate) struct Done {
    path: PathBuf,
    image: ImageId,
    is_new: bool,
    has_location: bool,
    report: (Stream, String, Value),
    /// Why it has no thumbnail, or what else is not in the library.
    stored: Result<Option<String>, BatchError>,
    /// The viewers who were named, and get no views.
    pub(crate) withheld: Vec<UserOrGroup>,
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
        Ok(Self {
            batch: Batch::new(grants, group_grants, sealer, options.extras()),
            options,
            form,
            queued_ms: Cell::new(0),
        })
    }

    /// The title of a photo's image.
    fn title(&self, path: &Path, photo: &Photo) -> anyhow::Result<String> {
        let name = path.file_name().filter(|_| path.as_os_str() != STANDARD).unwrap_or_default();
        let name = name.to_string_lossy();
        let default = || photo.title_keeping(&name, self.options.kept_names());
        let title = self.options.title.clone().unwrap_or_else(default);
        check_title(&title)?;
        Ok(self.options.album.as_ref().map_or_else(|| title.clone(), |album| album.fitting_title(&title)))
    }

    /// Reads a single photo, and prepares the file for the result.
    pub(crate) fn prepare<'a>(&'a self, path: &'a Path) -> anyhow::Result<Prepared<'a>> {
        let output = match &self.options.output {
            Some(output) => output.clone(),
            None if path.as_os_str() == STANDARD => {
                anyhow::bail!(
                    "-: a photo from standard input has no name: say with --output where to write the sealed image"
                )
            }
            None => sealed_name(path),
        };
        let file = read_file(path, MAX_ORIGINAL_BYTES)?;
        let photo =
            Photo::chosen(file.into(), self.options.removal()).map_err(|error| refused(path, error))?;
        self.prepare_output(path, photo, &output)
    }

    fn prepare_output<'a>(
        &'a self,
        path: &'a Path,
        photo: Photo,
        output: &Path,
    ) -> anyhow::Result<Prepared<'a>> {
        let SealOptions { cover, force, .. } = &self.options;
        let title = self.title(path, &photo)?;
        for input in [Some(path), cover.as_deref()].into_iter().flatten() {
            ensure_apart(input, output)?;
        }
        // The sealed file is longer than this.
        let output = Output::prepare(output, force.existing(), Readers::Usual, photo.bytes().len() as u64)?;
        Ok(Prepared { sealing: self, path, photo, title, output })
    }
}

/// Why a photo is not sealed, with the way around a location that cannot be removed.
fn refused(path: &Path, error: PhotoError) -> anyhow::Error {
    match error {
        PhotoError::Location(error) => {
            anyhow::anyhow!("{}: {error}. Save it as a JPEG, or share it with --keep-location", shown(path))
        }
        error => anyhow::Error::new(error).context(shown(path)),
    }
}

impl Prepared<'_> {
    /// Seals the photo, writes its file, and puts it into the library.
    pub(crate) async fn seal(self, me: &LoggedIn) -> anyhow::Result<Done> {
        let batch = &self.sealing.batch;
        self.seal_as(me, batch).await
    }

    async fn seal_as(self, me: &LoggedIn, batch: &Batch) -> anyhow::Result<Done> {
        let Self { path, photo, title, output, .. } = self;
        // Viewers would be notified of an image that they never get.
        let (library, file) = (Library::of(&me.home, &me.user)?, output.path().to_owned());
        let _space = library.room_to_seal(photo.bytes())?;
        let request = me.begin_photo(batch.new_image(me, &title), &photo).await;
        // This program may have waited for another one, which may have written the same file.
        let request = request.with_context(|| shown(path))?.unless(output.ensure_free())?;
        let sealed = request.seal(batch.sealer()).await.with_context(|| shown(path))?;
        let report = report(&sealed.answer, &title, output.path(), true, &photo)?;
        output.write(&sealed.answer.png)?;
        let stored = batch.store(me, &sealed.answer, &photo, &title).await;
        if !library.exists() && file.as_os_str() != STANDARD {
            me.note_output(sealed.answer.image, &file);
        }
        let (image, has_location) = (sealed.settle()?.image, photo.has_location());
        Ok(Done {
            path: path.to_owned(),
            image,
            is_new: true,
            has_location,
            report,
            stored,
            withheld: Vec::new(),
        })
    }
}

/// Describes a sealed file in words and in JSON. Fails if it cannot be read.
fn report(
    Sealed { image, png }: &Sealed,
    title: &str,
    path: &Path,
    is_new: bool,
    photo: &Photo,
) -> anyhow::Result<(Stream, String, Value)> {
    let file = SealedFile::read(png).context("the sealed image")?;
    let picture = Carrying::expected(file.geometry, file.header.density, file.header.body_len as usize);
    let mut report = picture.json();
    report["image"] = json!(image.to_string());
    report["title"] = json!(title);
    report["file"] = in_json(path);
    report["bytes"] = json!(png.len());
    report["new"] = json!(is_new);
    report["location"] = json!(photo.has_location());
    let without = photo.located_file().map_or("", |_| ", without its location and other metadata");
    let (on, name) = match path.as_os_str() == STANDARD {
        true => (Stream::Error, "standard output".to_owned()),
        false => (Stream::Output, shown(path)),
    };
    let text = match is_new {
        true => format!("image {image} sealed in {name} ({} bytes: {}){without}", png.len(), picture.text()),
        false => format!("image {image} was sealed before, and is in {name}"),
    };
    Ok((on, text, report))
}

impl Done {
    /// Prints what was done. Fails if something is not in the library.
    pub(crate) fn tell(self, sealing: &Sealing) -> anyhow::Result<ImageId> {
        let Self { path, image, report: (on, text, json), stored, .. } = self;
        sealing.form.say_done(on, text, &json)?;
        let no_thumbnail =
            stored.map_err(|error| anyhow::anyhow!("{}: {}", shown(&path), with_causes(&error)))?;
        if let Some(reason) = no_thumbnail {
            complain(format_args!("{}: {reason}", shown(&path)));
        }
        Ok(image)
    }
}
