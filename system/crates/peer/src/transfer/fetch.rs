//! Fetches a sealed file from the peers that have it.

use std::{
    collections::VecDeque,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep};
use veil_crypto::identity::PublicKey;
use veil_types::ImageId;

use super::{
    PartialError, SignedManifest, Source, SourceError, TransferRefusal,
    download::{Download, Ended, Wanted, blocking},
    partial::PartialFile,
    protocol::MAX_PERMIT,
};

/// How long to wait for a partial file that is in use.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);
/// Time between attempts to open it.
const PAUSE: Duration = Duration::from_millis(5);

/// How files are fetched.
#[derive(Debug, Clone)]
pub struct Fetching {
    /// How long a source may take to connect.
    pub timeout: Duration,
    /// A further source is asked at the same time if those that are asked deliver less than [`Self::enough`] within
    /// this time.
    pub next_source_after: Duration,
    /// Number of bytes.
    pub enough: u64,
    /// Maximum number of sources that are asked at the same time.
    pub sources: usize,
    /// Where to write the owner's manifest. It is there before the file has its name, so that a file that was fetched can
    /// be served, whenever this ends.
    pub manifest: Option<PathBuf>,
}

impl Default for Fetching {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(10),
            next_source_after: Duration::from_secs(2),
            enough: 1 << 20,
            sources: 3,
            manifest: None,
        }
    }
}

/// How much of a file is there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchProgress {
    /// Number of bytes that were verified and written, those of earlier attempts included.
    pub verified: u64,
    /// Length of the file, bytes. [`Self::verified`] reaches it when the file has its name, and not earlier.
    pub total: u64,
}

/// What went wrong with a source.
#[derive(Debug)]
pub struct Failure {
    /// The number of the source.
    pub source: usize,
    /// Why it failed. If this [is misbehaviour](SourceError::is_misbehaviour), do not ask it again for a while.
    pub error: SourceError,
}

/// A file that was fetched.
#[derive(Debug)]
pub struct Fetched {
    /// The owner's manifest. Others need it if they get the file from here.
    pub manifest: SignedManifest,
    /// How many bytes each source has delivered.
    pub delivered: Vec<u64>,
    /// The failures of sources during the transfer.
    pub failures: Vec<Failure>,
}

/// Why a file was not fetched. A later attempt continues from the same state.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// It cannot be written.
    #[error(transparent)]
    File(#[from] PartialError),
    /// No source has delivered the rest.
    #[error("no peer has sent the whole file{}", last(.failures))]
    NoSource {
        /// What went wrong with each source.
        failures: Vec<Failure>,
        /// How much is there, if the length is known.
        progress: Option<FetchProgress>,
    },
    /// The permission block belongs to another image.
    #[error("the permission block is of image {found}, expected {expected}")]
    OtherBlock {
        /// The image of the block.
        found: ImageId,
        /// The image that is wanted.
        expected: ImageId,
    },
    /// The permit is too long.
    #[error("the permit has {bytes} bytes, the limit is {MAX_PERMIT}")]
    Permit {
        /// Its length, bytes.
        bytes: usize,
    },
}

fn last(failures: &[Failure]) -> String {
    failures.last().map(|failure| format!(": {}", failure.error)).unwrap_or_default()
}

/// Fetches a file to `path`, whose name should come from [`file_name`](super::file_name).
///
/// The sources are asked one after the other, and several at once if they are slow. Whatever happens, all verified
/// pieces stay in a partial file beside `path`, and the next call continues from there. Dropping the future is safe.
///
/// # Errors
/// If no source has the whole file, or it cannot be written. An existing file is never overwritten.
pub async fn fetch(
    wanted: &Wanted,
    path: &Path,
    sources: &[Arc<dyn Source>],
    options: &Fetching,
    on_progress: &mut (dyn FnMut(FetchProgress) + Send),
) -> Result<Fetched, FetchError> {
    fetch_signed_by(Some(wanted.owner), wanted, path, sources, options, on_progress).await
}

/// The same with another signer of the manifest. Without one, only the complete file can be verified, by the hash of its body in
/// the permission block.
pub(crate) async fn fetch_signed_by(
    signer: Option<PublicKey>,
    wanted: &Wanted,
    path: &Path,
    sources: &[Arc<dyn Source>],
    options: &Fetching,
    on_progress: &mut (dyn FnMut(FetchProgress) + Send),
) -> Result<Fetched, FetchError> {
    check(wanted)?;
    let partial = Arc::new(open(wanted.image, signer, path, sources.len()).await?);

    let on_progress = Mutex::new(on_progress);
    let report = || {
        // The file is not complete before it has its name.
        if let Some((verified, total)) = partial.progress().filter(|(verified, total)| verified < total) {
            (on_progress.lock())(FetchProgress { verified, total });
        }
    };
    report();
    let failures = ask_all(wanted, &partial, sources, options, &report).await?;

    let (finished, block, manifest) = (partial.clone(), wanted.block.clone(), options.manifest.clone());
    let known = on_disk(move || finished.finish(&block, manifest.as_deref())).await?;
    let total = known.hashes.length();
    (on_progress.lock())(FetchProgress { verified: total, total });
    Ok(Fetched { manifest: known.manifest, delivered: partial.delivered(), failures })
}

/// Opens the partial file. An abandoned fetch may still be writing to it.
async fn open(
    image: ImageId,
    signer: Option<PublicKey>,
    path: &Path,
    sources: usize,
) -> Result<PartialFile, FetchError> {
    let deadline = Instant::now() + LOCK_TIMEOUT;
    loop {
        let path = path.to_owned();
        match on_disk(move || PartialFile::open(&path, image, signer.as_ref(), sources)).await {
            Err(FetchError::File(PartialError::InUse)) if Instant::now() < deadline => sleep(PAUSE).await,
            opened => return opened,
        }
    }
}

fn check(wanted: &Wanted) -> Result<(), FetchError> {
    let (found, expected) = (wanted.block.unverified().image, wanted.image);
    if found != expected {
        return Err(FetchError::OtherBlock { found, expected });
    }
    match wanted.permit.len() {
        bytes if bytes > MAX_PERMIT => Err(FetchError::Permit { bytes }),
        _ => Ok(()),
    }
}

/// Asks sources until all pieces are there. Returns what went wrong.
async fn ask_all(
    wanted: &Wanted,
    partial: &Arc<PartialFile>,
    sources: &[Arc<dyn Source>],
    options: &Fetching,
    report: &(dyn Fn() + Sync),
) -> Result<Vec<Failure>, FetchError> {
    let verified = || partial.progress().map_or(0, |(verified, _)| verified);
    let run = move |number: usize, turn: usize| async move {
        let before = partial.delivered()[number];
        let (source, timeout) = (&*sources[number], options.timeout);
        let download = Download { wanted, partial, source, number, turn, timeout, on_progress: report };
        (number, before, download.run().await)
    };
    let mut failures: Vec<Failure> = Vec::new();
    let mut waiting: VecDeque<usize> = (0..sources.len()).collect();
    let mut running = FuturesUnordered::new();
    let mut seen = verified();
    let mut checks = interval_at(Instant::now() + options.next_source_after, options.next_source_after);
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // Whether the file was started again because no source has the version that was begun.
    let mut restarted = false;
    // Whether several sources were asked at the same time.
    let mut several = false;

    while partial.order(0, 1).is_some() {
        if running.is_empty() {
            let Some(next) = waiting.pop_front() else {
                let other = |failure: &&Failure| {
                    matches!(failure.error, SourceError::Refused(TransferRefusal::OtherVersion))
                };
                waiting.extend(failures.iter().filter(other).map(|failure| failure.source));
                if restarted || waiting.is_empty() {
                    return Err(give_up(partial, failures).await);
                }
                restarted = true;
                let partial = partial.clone();
                on_disk(move || partial.forget()).await?;
                continue;
            };
            running.push(run(next, 0));
        }
        tokio::select! {
            Some((source, before, ended)) = running.next() => match ended {
                Ok(()) => {}
                Err(Ended::File(error)) => {
                    // A file that was refused leaves nothing behind.
                    drop(running);
                    give_up(partial, failures).await;
                    return Err(error.into());
                }
                Err(Ended::Source(error)) => {
                    // A source that delivers something each time will eventually have delivered everything.
                    if error.is_break() && partial.delivered()[source] > before {
                        waiting.push_back(source);
                    }
                    sources[source].failed(&error);
                    failures.push(Failure { source, error });
                }
            },
            _ = checks.tick() => {
                let now = verified();
                if now - seen.min(now) < options.enough && running.len() < options.sources {
                    running.extend(waiting.pop_front().map(|next| run(next, running.len())));
                    several |= running.len() > 1;
                }
                seen = now;
            }
            // Otherwise, each source would continue with pieces that another one has sent in the meantime. A single
            // source ends by itself, and its connection can be reused.
            () = partial.whole(), if several => {}
        }
    }
    Ok(failures)
}

/// Deletes the partial file if nothing has arrived.
async fn give_up(partial: &Arc<PartialFile>, failures: Vec<Failure>) -> FetchError {
    let progress = partial.progress().map(|(verified, total)| FetchProgress { verified, total });
    let partial = partial.clone();
    match on_disk(move || partial.discard_if_useless()).await {
        Ok(()) => FetchError::NoSource { failures, progress },
        Err(error) => error,
    }
}

/// Runs work on files, which blocks.
async fn on_disk<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, PartialError> + Send + 'static,
) -> Result<T, FetchError> {
    match blocking(work).await {
        Ok(done) => Ok(done?),
        Err(Ended::File(error)) => Err(error.into()),
        Err(Ended::Source(error)) => Err(PartialError::Io(std::io::Error::other(error)).into()),
    }
}
