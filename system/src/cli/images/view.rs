//! `veil view`: opens a sealed image, which uses a view.

use std::{
    collections::BTreeMap,
    convert::identity,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context;
use clap::Args;
use serde_json::{Value, json};
use veil_client::ClientError;
use veil_crypto::seal::{PermissionBlock, SealedFile};
use veil_env::{
    files::{Existing, Readers},
    os_error::with_causes,
};
use veil_peer::{Library, Named, newest_to_view, transfer::file_name};
use veil_types::{ImageId, count_of};
use veil_user::{Album, LoggedIn, Sight, UserError};

use super::{
    export::{self, Exported},
    show::Show,
};
use crate::cli::{
    args::{
        image::{behind_path, find_named, is_file, may_be_title},
        session::UserArgs,
    },
    complain, ensure_apart, read_sealed,
    terminal::{
        escape::{in_json, one_line, shown},
        output::{ForceArgs, Output, STANDARD, Taken},
        print::{Form, Stream, Unprinted},
    },
};

/// Open a sealed image. Uses one view.
///
/// Writes the original photo beside the sealed file, or into the current folder if the sealed file is in your library.
/// Updates the permissions in the sealed file. No view is used if the cluster did not sign the file's permissions, if
/// the photo cannot be written, or if its file already exists. If there was no answer, or the photo could not be saved,
/// repeat the command within five minutes: the retry uses no second view.
///
/// Your own images open without the cluster if you have sealed or opened them on this device before.
///
/// If no view is left, writes the cover instead, as NAME.cover.png in the same place, and exits with 1.
#[derive(Debug, Args)]
pub(crate) struct ViewArgs {
    /// The sealed file; - for standard input. Or the id or title of an image in your library. The default is the
    /// newest image there that you were granted views of. If that image is from a stranger and you also have images
    /// from other users, you must name the one to open.
    sealed: Option<PathBuf>,
    /// Where to write the photo; only you can read the file. - for standard output. The default is
    /// NAME.opened.EXT, with the usual extension of its format.
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    #[command(flatten)]
    force: ForceArgs,
    /// Show the photo in a viewer, from a file that is removed afterwards. VEIL_VIEWER can contain the viewer
    /// with its arguments; it must run until the photo is closed. The default is the viewer of this desktop.
    #[arg(long, conflicts_with_all = ["output", "force"])]
    show: bool,
    #[command(flatten)]
    who: UserArgs,
}

/// The destination of the picture.
enum Target {
    File(Output),
    Viewer(Show),
}

impl Target {
    /// Prepares the destination, before a view is used.
    fn prepare(args: &ViewArgs, place: &SealedPath, file: &SealedFile) -> anyhow::Result<Self> {
        let media = file.block.unverified().media;
        let extension = media.extension();
        // The original cannot be longer than the hidden data, whatever the file claims.
        let room = u64::from(file.header.body_len);
        if args.show {
            return Show::prepare(media, room).map(Self::Viewer);
        }
        let output = match &args.output {
            Some(output) => output.clone(),
            None if place.sealed.as_os_str() == STANDARD => {
                anyhow::bail!(
                    "-: a picture from standard input has no name: give one with --output, or --show it"
                )
            }
            None => place.near.with_extension(format!("opened.{extension}")),
        };
        ensure_apart(&place.sealed, &output)?;
        Output::prepare(&output, args.force.existing(), Readers::Owner, room).map(Self::File)
    }

    fn ensure_free(&self) -> anyhow::Result<()> {
        match self {
            Self::File(output) => output.ensure_free(),
            Self::Viewer(_) => Ok(()),
        }
    }
}

/// Where the sealed file is.
struct SealedPath {
    sealed: PathBuf,
    /// From this path, the names of new files are derived.
    near: PathBuf,
}

impl SealedPath {
    async fn of(args: &ViewArgs) -> anyhow::Result<Self> {
        let Some(named) = &args.sealed else {
            let me = args.who.session().await?;
            let newest = newest_to_view(&me).await?;
            let newest = newest.context(
                "you have no views left of any image of others in your library; name one that is elsewhere",
            )?;
            return Self::in_library(&me, newest);
        };
        if is_file(named) {
            if may_be_title(named)
                && let Ok(me) = args.who.session().await
                && let Some(found) = behind_path(&me, named, None).await?
            {
                return Self::in_library(&me, found);
            }
            return Ok(Self { sealed: named.clone(), near: named.clone() });
        }
        let no_file = || format!("{}: there is no such file", shown(named));
        let me = args.who.session().await.with_context(no_file)?;
        Self::in_library(&me, find_named(&me, named.as_os_str(), None).await?)
    }

    fn in_library(me: &LoggedIn, Named { image, title }: Named) -> anyhow::Result<Self> {
        let sealed = sealed_files(me)?.remove(&image).with_context(|| not_in_library(image))?;
        // Without the id, which file names only need in a library.
        let stem = Path::new(&title).file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let name = file_name(image, &stem);
        let plain = name.strip_suffix(&format!(" {image}.png")).map(|name| format!("{name}.png"));
        let near = PathBuf::from(plain.unwrap_or(name));
        Ok(Self { sealed, near })
    }
}

/// The files of the user's library. Without one, those of the current folder, where `veil fetch` puts them.
fn sealed_files(me: &LoggedIn) -> anyhow::Result<BTreeMap<ImageId, PathBuf>> {
    let library = Some(Library::of(&me.home, &me.user)?).filter(Library::exists);
    let items = library.unwrap_or_else(|| Library::at(".")).items()?;
    // Of several copies, the first.
    Ok(items.into_iter().rev().map(|item| (item.image, item.path)).collect())
}

fn not_in_library(image: ImageId) -> String {
    format!("image {image} is not in your library: `veil fetch {image}`")
}

pub(crate) async fn run(args: ViewArgs) -> anyhow::Result<()> {
    open(&args, &SealedPath::of(&args).await?, None).await
}

/// Opens each photo of an album into a folder, except those that are there already.
pub(super) async fn album(me: &LoggedIn, album: &Album, folder: &Path, who: UserArgs) -> anyhow::Result<()> {
    let args = ViewArgs { sealed: None, output: None, force: ForceArgs::default(), show: false, who };
    anyhow::ensure!(folder.as_os_str() != STANDARD, "-: an album needs a folder, not standard output");
    let files = sealed_files(me)?;
    fs::create_dir_all(folder).with_context(|| format!("{} cannot be made a folder", shown(folder)))?;
    let (mut present, mut failed) = (0, 0);
    let known = album.photos.iter().map(|line| line.image).chain(files.keys().copied());
    let exported = Exported::read(folder, known).with_context(|| shown(folder))?;
    for (line, name) in export::names(album) {
        if exported.has(line.image, line.length) {
            present += 1;
            continue;
        }
        let opening = async {
            let sealed = files.get(&line.image).with_context(|| not_in_library(line.image))?.clone();
            open(&args, &SealedPath { sealed, near: folder.join(name) }, Some(me)).await
        };
        let Err(error) = opening.await else { continue };
        let is_unanswered = matches!(
            error.downcast_ref(),
            Some(UserError::Client(ClientError::TimedOut { .. } | ClientError::Unreachable { .. }))
        );
        if is_unanswered || error.is::<Unprinted>() {
            return Err(error);
        } else if error.is::<Taken>() {
            present += 1;
        } else {
            complain(format_args!("{}: {}", one_line(&line.title), with_causes(error.as_ref())));
            failed += 1;
        }
    }
    if present > 0 {
        complain(format_args!("{} skipped: already in {}", count_of(present, "photo"), shown(folder)));
    }
    anyhow::ensure!(failed == 0, "{} could not be opened", count_of(failed, "photo"));
    Ok(())
}

/// Opens one sealed file. Without a session, logs in once the output is prepared.
async fn open(args: &ViewArgs, place: &SealedPath, me: Option<&LoggedIn>) -> anyhow::Result<()> {
    let sealed = &place.sealed;
    let in_file = |error: UserError| {
        match error {
        UserError::Seal(_) => anyhow::Error::new(error).context(shown(sealed)),
        UserError::Client(ClientError::TimedOut { .. } | ClientError::Unreachable { .. }) => {
            anyhow::Error::new(error).context(format!(
                "{}: only the cluster can open this image, and it does not answer. This attempt used no view; \
                 repeat the command when it answers again",
                shown(sealed)
            ))
        }
        other => other.into(),
    }
    };
    let bytes = read_sealed(sealed, args.who.cluster.timeout)?;
    let file = SealedFile::read(&bytes).with_context(|| shown(sealed))?;
    let target = Target::prepare(args, place, &file)?;
    let ViewArgs { who, .. } = args;
    let me = match me {
        Some(me) => me,
        None => &who.logged_in().await?,
    };
    let block = file.block.unverified();
    // This program may have to wait for another one, which may write the same picture.
    let sight = me.view(&file, || target.ensure_free()).await;
    let viewed = match sight.map_err(|error| error.downcast().map_or_else(identity, in_file))? {
        Sight::Original(viewed) => viewed,
        Sight::Cover(refusal) => {
            anyhow::bail!("{}{}", me.explain(&refusal).await, cover(&place.near, &bytes, block))
        }
    };
    let (to, output, on, looked_at) = match target {
        Target::File(output) => {
            let (name, path, on) = (output.name(), in_json(output.path()), output.beside());
            output.write(&viewed.original)?;
            (format!("opened in {name}"), path, on, None)
        }
        Target::Viewer(show) => {
            let looked_at = show.start(&viewed.original).map_err(|error| {
                anyhow::anyhow!(
                    "{}. To get the same view, repeat the command within five minutes, with another VEIL_VIEWER or without --show",
                    with_causes(error.as_ref())
                )
            })?;
            ("shown".to_owned(), Value::Null, Stream::Output, Some(looked_at))
        }
    };
    let (views_left, key) = (viewed.views_left, viewed.key_source());
    viewed.settle()?;
    if sealed.as_os_str() != STANDARD
        && let Err(error) = me.refresh_after_view(sealed, block, key).await
    {
        // The photo was saved. Only the permissions in the sealed file are not updated.
        tracing::warn!("{}: cannot write the new permission block: {}", shown(sealed), with_causes(&error));
    }
    let left = views_left.map_or("you are the owner: not counted".to_owned(), |left| match left {
        1 => "1 view left".to_owned(),
        left => format!("{left} views left"),
    });
    let json = json!({ "image": block.image.to_string(), "file": output, "views_left": views_left });
    let printed = Form::json_if(who.cluster.json).say_done(on, format_args!("{to} ({left})"), &json);
    // Wait even if the message could not be printed.
    looked_at.map_or(Ok(()), |looked_at| looked_at.wait())?;
    Ok(printed?)
}

/// Writes the cover beside the sealed file and returns a message. Existing files are not replaced.
fn cover(sealed: &Path, bytes: &[u8], block: &PermissionBlock) -> String {
    if sealed.as_os_str() == STANDARD {
        return String::new();
    }
    let path = sealed.with_extension("cover.png");
    let name = shown(&path);
    // Reading a FIFO would block.
    let same = fs::symlink_metadata(&path).is_ok_and(|present| present.is_file())
        && read_sealed(&path, Duration::ZERO).is_ok_and(|bytes| {
            SealedFile::read(&bytes).is_ok_and(|file| file.block.unverified().image == block.image)
        });
    if same {
        return format!("; the cover is in {name} already");
    }
    let written = Output::prepare(&path, Existing::Kept, Readers::Usual, bytes.len() as u64)
        .and_then(|output| output.write(bytes));
    match written {
        Ok(()) => format!("; the cover is in {name}"),
        Err(error) => {
            // Neither --output nor --force applies to the cover.
            let why = match error.downcast_ref() {
                Some(Taken { name }) => format!("{name} already exists"),
                None => with_causes(error.as_ref()),
            };
            format!("; the cover was not written ({why}): the sealed file shows it")
        }
    }
}
