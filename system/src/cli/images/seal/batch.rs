//! `veil seal` with several files, or folders.

use std::{
    cell::Cell,
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use anyhow::Context;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use indicatif::{ProgressBar, ProgressStyle};
use tokio::task::spawn_blocking;
use veil_client::{ClientError, Sealed};
use veil_crypto::seal::{MAX_ORIGINAL_BYTES, SealedFile};
use veil_directory::Refusal;
use veil_env::{files::Existing, stderr::is_quiet, system_clock};
use veil_peer::{
    Batch, Counts, Library,
    choice::{NotChosen, Tree},
};
use veil_types::{ImageId, count_of};
use veil_user::{AlbumName, LoggedIn, Photo, PhotoError, UserError, split_title};

use super::{Done, Sealing, refused, report, sealed_name};
use crate::cli::{
    args::session::UserArgs,
    complain, read_file, read_sealed, tell,
    terminal::{
        escape::shown,
        print::{Form, Unprinted},
    },
};

/// How many photos are sealed at a time.
const AT_ONCE: usize = 4;

/// A file is left out for this reason. That is no failure.
#[derive(Debug, thiserror::Error)]
#[error("{} is skipped: {reason}", shown(path))]
struct Skipped {
    path: PathBuf,
    reason: String,
}

fn skipped(path: &Path, reason: impl ToString) -> anyhow::Error {
    Skipped { path: path.to_owned(), reason: reason.to_string() }.into()
}

/// A file that looks like a photo, and the names for its sealed file.
struct Job {
    path: PathBuf,
    /// The first one is left out if another photo of the batch has it, as `IMG_1.HEIC` and `IMG_1.JPG` would.
    outputs: Vec<PathBuf>,
}

/// Sorts out what is no photo. Sealed images are left out without a word, because each run adds some.
fn jobs(named: &[PathBuf], into: Option<&Path>) -> Vec<anyhow::Result<Job>> {
    let (mut seen, mut taken) = (BTreeSet::new(), BTreeSet::new());
    let mut job = |path: PathBuf| {
        if !seen.insert(path.canonicalize().with_context(|| shown(&path))?) {
            return Ok(None);
        }
        // Reading a pipe would block.
        match path.is_file().then(|| Photo::rule_out(&path)).transpose().with_context(|| shown(&path))? {
            None => return Err(skipped(&path, "it is not a regular file")),
            Some(Some(PhotoError::Sealed)) => return Ok(None),
            Some(Some(reason)) if reason.is_skipped(&path) => return Err(skipped(&path, reason)),
            Some(Some(reason)) => return Err(reason).context(shown(&path)),
            Some(None) => {}
        }
        let near =
            into.zip(path.file_name()).map_or_else(|| path.clone(), |(folder, name)| folder.join(name));
        let usual = Some(sealed_name(&near)).filter(|name| taken.insert(name.clone()));
        let endings =
            ["sealed.png".to_owned()].into_iter().chain((2_u32..).map(|n| format!("{n}.sealed.png")));
        let longer =
            endings.map(|ending| near.with_added_extension(ending)).find(|name| taken.insert(name.clone()));
        let outputs = usual.into_iter().chain(longer).collect();
        Ok(Some(Job { path, outputs }))
    };
    let files = Tree::Disk.choose(named).into_iter().map(|(path, chosen)| match chosen {
        Ok(()) => Ok(path),
        Err(reason @ NotChosen::Ignored) => Err(skipped(&path, reason)),
        Err(NotChosen::Unreadable(error)) => Err(error).context(shown(&path)),
    });
    files.filter_map(|path| path.and_then(&mut job).transpose()).collect()
}

/// Seals all photos, and ends with a line of counts.
pub(super) async fn run(sealing: &Sealing, named: &[PathBuf], who: &UserArgs) -> anyhow::Result<()> {
    let mut jobs = jobs(named, sealing.options.output.as_deref());
    let me = who.caught_up().await?;
    Library::of(&me.home, &me.user)?;
    if let Some(folder) = sealing.options.output.as_ref().filter(|_| jobs.iter().any(Result::is_ok)) {
        std::fs::create_dir_all(folder).with_context(|| shown(folder))?;
    }
    let is_hidden = sealing.form == Form::Json || is_quiet();
    let bar = if is_hidden { ProgressBar::hidden() } else { ProgressBar::new(jobs.len() as u64) };
    bar.set_style(ProgressStyle::with_template("{bar:32} {pos} of {len} files, {eta} left")?);
    let (mut counts, is_hopeless) = (Counts::default(), Cell::new(false));
    let mut images = BTreeSet::new();
    // One photo goes first. If the cluster is away, or nothing can be printed, that shows it.
    let first = jobs.iter().position(Result::is_ok).map_or(jobs.len(), |at| at + 1);
    let rest = jobs.split_off(first);
    for jobs in [jobs, rest] {
        let seal = async |job: anyhow::Result<Job>| match job {
            Ok(_) if is_hopeless.get() => None,
            Ok(Job { path, outputs }) => Some(sealing.seal_once(&me, &path, &outputs).await),
            Err(error) => Some(Err(error)),
        };
        let mut results = stream::iter(jobs).map(seal).buffered(AT_ONCE);
        while let Some(result) = results.next().await {
            match result {
                Some(result) => {
                    is_hopeless.set(is_hopeless.get() || result.as_ref().is_err_and(holds_for_all));
                    images.extend(result.iter().map(|done| done.image));
                    bar.suspend(|| count(sealing, result, &mut counts))?;
                }
                None => counts.failed += 1,
            }
            bar.inc(1);
        }
    }
    bar.finish_and_clear();
    if let Some(album) = sealing.options.album.as_ref().filter(|_| !is_hopeless.get()) {
        tell_if_joined(&me, album, &images).await;
    }
    let photos = counts.sealed + counts.sealed_before + counts.failed;
    anyhow::ensure!(photos > 0, "there is no photo to seal: {counts}");
    let more = counts.sealed_before + counts.skipped + counts.with_location > 0;
    let more = if more { format!(": {counts}") } else { String::new() };
    anyhow::ensure!(counts.failed == 0, "{} of {photos} failed{more}", counts.failed);
    complain(counts);
    Ok(())
}

/// Warns if a batch shares its album with other photos. Many folders have the same name, such as `DCIM`.
async fn tell_if_joined(me: &LoggedIn, album: &AlbumName, batch: &BTreeSet<ImageId>) {
    let mut all = me.own_images().await.unwrap_or_default();
    all.retain(|line| split_title(&line.title).0 == Some(album.as_str()));
    let others = all.iter().filter(|line| !batch.contains(&line.image)).count();
    if (1..all.len()).contains(&others) {
        complain(format_args!(
            "the album \"{album}\" already had {}, and sharing it or taking it back now covers all {}: \
             `veil album add` moves photos to another one",
            count_of(others as u32, "other photo"),
            all.len()
        ));
    }
}

/// Whether the other photos would fail in the same way, each after a timeout.
fn holds_for_all(error: &anyhow::Error) -> bool {
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<ClientError>());
    causes.any(|error| error.is_unanswered() || *error == ClientError::Refused(Refusal::NoSession))
}

/// Tells what has become of a file. Fails if that cannot be printed, because nobody would learn about the others.
fn count(sealing: &Sealing, result: anyhow::Result<Done>, counts: &mut Counts) -> anyhow::Result<()> {
    let told = result.and_then(|done| {
        let is_new = done.is_new;
        counts.with_location += usize::from(done.has_location);
        done.tell(sealing).map(|_| is_new)
    });
    match told {
        Ok(true) => counts.sealed += 1,
        Ok(false) => counts.sealed_before += 1,
        Err(error) if error.is::<Unprinted>() => return Err(error),
        Err(error) if error.is::<Skipped>() => {
            complain(error);
            counts.skipped += 1;
        }
        Err(error) => {
            tell(&error);
            counts.failed += 1;
        }
    }
    Ok(())
}

impl Sealing {
    /// Seals a photo into the first of `outputs` that does not hold the image of another one, unless it was sealed before.
    pub(crate) async fn seal_once(
        &self,
        me: &LoggedIn,
        path: &Path,
        outputs: &[PathBuf],
    ) -> anyhow::Result<Done> {
        let queued_ms = system_clock()().max(self.queued_ms.get() + 1);
        self.queued_ms.set(queued_ms);
        let _room = Batch::room(path.metadata().with_context(|| shown(path))?.len()).await;
        let (file, removal) = (read_file(path, MAX_ORIGINAL_BYTES)?, self.options.removal());
        let photo = match spawn_blocking(move || Photo::new(file.into(), removal)).await? {
            Err(reason) if reason.is_skipped(path) => return Err(skipped(path, reason)),
            photo => photo.map_err(|error| refused(path, error))?.queued_at(Some(queued_ms)),
        };
        let is_forced = matches!(self.options.force.existing(), Existing::Replaced);
        let (title, mut output) = (self.title(path, &photo)?, outputs.first().context("no output")?);
        if is_forced {
            return self.prepare_output(path, photo, output)?.seal(me).await;
        }
        let plan = self.batch.plan(me, &photo, &title).await.context(shown(path))?;
        for whom in &plan.withheld {
            complain(format_args!(
                "{}: {whom} gets no new views, because that could undo a revocation: `veil grant` shares it again",
                shown(path)
            ));
        }
        let finish = |done: Done| Done { withheld: plan.withheld.clone(), ..done };
        let before = &plan.sealed_before;
        for candidate in outputs {
            output = candidate;
            let bytes =
                output.is_file().then(|| read_sealed(output, me.timeout)).transpose()?.map(Bytes::from);
            let Some((Ok(file), bytes)) = bytes.map(|bytes| (SealedFile::read(&bytes), bytes)) else { break };
            let image = file.block.unverified().image;
            let completed = match me.is_sealed_from(file, before).await {
                Ok(false) => continue,
                Err(UserError::Client(ClientError::Refused(Refusal::UnknownImage { .. }))) => None,
                Err(error) => return Err(error).context(shown(path)),
                Ok(true)
                    if self.is_elsewhere(me, image).await.context(shown(path))?
                        && !plan.batch.may_reuse(me, image, &title).await.context(shown(path))? =>
                {
                    continue;
                }
                Ok(true) => plan.batch.complete(me, image, before, Some(bytes)).await.context(shown(path))?,
            };
            let withdrawn = || skipped(path, "its image was withdrawn, and --force makes a new one");
            let sealed = completed.ok_or_else(withdrawn)?;
            self.move_to_album(me, image).await.context(shown(path))?;
            return done_before(path, before, &sealed, &title, output).map(finish);
        }
        let prepared = self.prepare_output(path, photo.clone(), output)?;
        // Its sealed file may have been moved or deleted, or be on another device.
        if let Some(sealed) = plan.reuse(me, &title).await.context(shown(path))? {
            let image = sealed.image;
            prepared.output.write(&sealed.png)?;
            self.move_to_album(me, image).await.context(shown(path))?;
            return done_before(path, before, &sealed, &title, output).map(finish);
        }
        prepared.seal_as(me, &plan.batch).await.map(finish)
    }

    /// Whether an album is named, and the image is in another one.
    async fn is_elsewhere(&self, me: &LoggedIn, image: ImageId) -> Result<bool, ClientError> {
        let Some(album) = &self.options.album else { return Ok(false) };
        let found = me.sharing(&[image]).await?;
        Ok(found
            .iter()
            .filter_map(|photo| split_title(&photo.details.title).0)
            .any(|now| now != album.as_str()))
    }

    /// Moves an image that was sealed before into the album, if one is named. It does not leave another album, because
    /// taking that back would miss it.
    async fn move_to_album(&self, me: &LoggedIn, image: ImageId) -> Result<(), ClientError> {
        if self.is_elsewhere(me, image).await? {
            complain(format_args!("image {image} stays in another album: `veil album add` moves it"));
        } else if let Some(album) = &self.options.album {
            me.move_to_album(&[image], Some(album)).await?;
        }
        Ok(())
    }
}

fn done_before(
    path: &Path,
    photo: &Photo,
    sealed: &Sealed,
    title: &str,
    output: &Path,
) -> anyhow::Result<Done> {
    let (image, has_location) = (sealed.image, photo.has_location());
    let report = report(sealed, title, output, false, photo)?;
    Ok(Done {
        path: path.to_owned(),
        image,
        is_new: false,
        has_location,
        report,
        stored: Ok(None),
        withheld: Vec::new(),
    })
}
