//! Remembers requests whose result the user has not received yet, one file per request.
//!
//! For [`REQUEST_WINDOW_MS`], the directory answers a known request id with its first answer. So a request
//! that must take effect once is written to a file before it is sent, and the file is deleted when its result
//! has been saved. If there is no answer, the program ends, or a picture cannot be written, the same command
//! later repeats the same request, and gets the same view.
//!
//! If two such commands run at the same time, the second one waits for the first. So an impatient user who
//! repeats a command does not use two views. Two commands in sequence do.
//!
//! This is only used for requests that would otherwise have a second effect: viewing, sealing, and creating a
//! group. Commands that set a value, such as a grant, always use a new request id, because the first answer
//! may be outdated by later changes. If the cluster does not answer, these wait in the [queue](crate::Queue).

use std::{
    fs::{self, DirBuilder, File, TryLockError},
    io::{self, ErrorKind, Read as _, Seek as _, Write as _},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_directory::{REQUEST_WINDOW_MS, Refusal};
use veil_env::{
    files::{FileError, LockFile, folder_of},
    system_clock,
};
use veil_types::{ImageId, RequestId, UserName};

use crate::{OnProgress, Progress, UserError};

/// Time between attempts to lock a file.
const PAUSE: Duration = Duration::from_millis(20);
/// Files older than this are deleted, milliseconds.
const KEPT_MS: u64 = 24 * 3600 * 1000;
/// Maximum number of bytes that are read of such a file.
const LIMIT: u64 = 1024;

/// Identifies a request. Only one request with the same intent is in flight at a time.
#[derive(Debug, Clone, Copy)]
pub struct Intent<'a> {
    /// The user who makes the request.
    pub user: &'a UserName,
    /// The kind of the request, such as `view`.
    pub kind: &'static str,
    /// Everything that is requested. Different content makes a different request.
    pub content: &'a [u8],
}

impl Intent<'_> {
    fn file_name(&self) -> String {
        let mut hash = blake3::Hasher::new();
        for part in [self.kind.as_bytes(), b"\0", self.user.as_str().as_bytes(), b"\0", self.content] {
            hash.update(part);
        }
        hash.finalize().to_hex()[..32].to_owned()
    }
}

/// A request that was written to its file.
#[derive(Debug)]
pub struct Pending {
    path: PathBuf,
    /// Locked while this program works on the request.
    file: LockFile,
    kind: &'static str,
    request: RequestId,
    /// Whether an earlier attempt may have taken effect.
    earlier: bool,
    on_progress: OnProgress,
}

/// One attempt at a pending request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Turn {
    pub request: RequestId,
    /// Whether the request may have taken effect already.
    pub again: bool,
}

impl Turn {
    /// The client to use. If there was an earlier attempt, only an answer that the directory remembers tells
    /// its outcome.
    pub fn client(self, client: &Client) -> Client {
        if self.again { client.again() } else { client.clone() }
    }
}

impl Pending {
    /// Writes a request to a file in `folder`, or finds an earlier one with the same intent. Waits for up to
    /// `timeout` while another program works on it.
    pub async fn note(
        folder: &Path,
        new_id: impl FnOnce() -> RequestId,
        intent: Intent<'_>,
        timeout: Duration,
        on_progress: &OnProgress,
    ) -> Result<Self, UserError> {
        let failed = |reason| UserError::NotNoted { folder: folder.to_owned(), reason };
        DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(failed)?;
        forget_old(folder);
        let path = folder.join(intent.file_name());
        let file = lock(&path, timeout).await.map_err(failed)?;
        let file = file.ok_or_else(|| {
            let (user, kind) = (intent.user.clone(), intent.kind);
            UserError::Busy { user, kind, waited: timeout }
        })?;
        let (request, on_progress) = (new_id(), on_progress.clone());
        let mut pending = Self { path, file, kind: intent.kind, request, earlier: false, on_progress };
        if let Some(request) = pending.read().map_err(failed)? {
            if !is_out_of_time(request) {
                (pending.request, pending.earlier) = (request, true);
                let (kind, at_ms) = (intent.kind, request.unix_ms());
                pending.on_progress.call(Progress::AskedAgain { kind, at_ms });
                return Ok(pending);
            }
            pending.tell_forgotten(request);
        }
        pending.write().map_err(failed)?;
        Ok(pending)
    }

    fn tell_forgotten(&self, request: RequestId) {
        self.on_progress.call(Progress::Forgotten { kind: self.kind, at_ms: request.unix_ms() });
    }

    /// Continues if `checked` is `Ok`. Otherwise nothing is requested, and a new file is deleted.
    ///
    /// # Errors
    /// The error in `checked`.
    pub fn unless<E: From<UserError>>(self, checked: Result<(), E>) -> Result<Self, E> {
        match checked {
            Ok(()) => Ok(self),
            Err(refused) => {
                if !self.earlier {
                    self.cross_out()?;
                }
                Err(refused)
            }
        }
    }

    /// Requests nothing. If a new file stays, the next request only repeats an id that was never sent.
    pub fn cancel(self) {
        if !self.earlier {
            let _ = self.cross_out();
        }
    }

    /// Sends the request, and deletes the file if the request certainly had no effect. Uses the id of an
    /// earlier attempt first. If that had no effect, or its outcome can no longer be determined, uses a new
    /// id.
    pub async fn ask<T>(
        mut self,
        client: &Client,
        mut ask: impl AsyncFnMut(Turn) -> Result<T, ClientError>,
    ) -> Result<Answered<T>, UserError> {
        loop {
            let asked = ask(Turn { request: self.request, again: self.earlier }).await;
            let error = match asked {
                Ok(answer) => return Ok(Answered { answer, pending: self }),
                Err(error) => error,
            };
            match outcome(&error, self.earlier.then_some(self.request)) {
                Outcome::Open => return Err(error.into()),
                Outcome::None => {
                    self.cross_out()?;
                    return Err(error.into());
                }
                Outcome::OutOfReach => self.tell_forgotten(self.request),
                Outcome::Outdated => {}
            }
            (self.request, self.earlier) = (client.request_id(), false);
            self.write().map_err(FileError::at(&self.path))?;
        }
    }

    fn cross_out(self) -> Result<(), UserError> {
        // Delete it while it is locked, so that a waiting program notices.
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(FileError::at(&self.path)(error).into()),
            _ => Ok(()),
        }
    }

    /// The request id in the file. An incomplete file means that the request was never sent.
    fn read(&self) -> io::Result<Option<RequestId>> {
        let mut bytes = Vec::new();
        let mut file: &File = &self.file;
        file.rewind()?;
        file.take(LIMIT).read_to_end(&mut bytes)?;
        Ok(String::from_utf8(bytes).ok().and_then(|text| text.strip_suffix('\n')?.parse().ok()))
    }

    fn write(&self) -> io::Result<()> {
        let mut file: &File = &self.file;
        file.rewind()?;
        file.set_len(0)?;
        writeln!(file, "{}", self.request)?;
        file.sync_all()?;
        File::open(folder_of(&self.path))?.sync_all()
    }
}

/// An answer whose result was not saved yet.
#[derive(Debug)]
pub struct Answered<T> {
    /// The answer of the cluster.
    pub answer: T,
    pending: Pending,
}

impl<T> Answered<T> {
    /// Records that the result was saved, by deleting the file.
    ///
    /// # Errors
    /// If the file cannot be deleted.
    pub fn settle(self) -> Result<T, UserError> {
        self.pending.cross_out()?;
        Ok(self.answer)
    }
}

/// Deletes the file of a completed request whose effect was undone.
pub fn forget(folder: &Path, intent: Intent<'_>) {
    remove_unless_locked(&folder.join(intent.file_name()));
}

/// Deletes the file of the request that created an image.
pub fn forget_image(folder: &Path, image: ImageId) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        // The image has the id of that request.
        if fs::read_to_string(entry.path()).is_ok_and(|text| text.trim_end() == image.to_string()) {
            remove_unless_locked(&entry.path());
        }
    }
}

fn remove_unless_locked(path: &Path) {
    let Ok(file) = File::open(path).map(LockFile::from) else { return };
    if file.try_lock().is_ok() {
        // Another program may have deleted it already.
        let _ = fs::remove_file(path);
    }
}

/// What an error says about the outcome of a request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// It may have taken effect.
    Open,
    /// It had no effect.
    None,
    /// It had no effect when it was first sent, which says little about now.
    Outdated,
    /// The outcome can no longer be determined.
    OutOfReach,
}

/// Classifies an error. `earlier` is the request id of an earlier attempt.
pub(crate) fn outcome(error: &ClientError, earlier: Option<RequestId>) -> Outcome {
    let Some(earlier) = earlier else {
        return match error {
            ClientError::Refused(Refusal::NoSession) => Outcome::Open,
            ClientError::Refused(_)
            | ClientError::BadOriginal(_)
            | ClientError::TooLarge { .. }
            | ClientError::NotEncoded { .. }
            | ClientError::TimedOut { .. }
            | ClientError::Unreachable { .. } => Outcome::None,
            _ => Outcome::Open,
        };
    };
    match error {
        // This does not tell the outcome of an earlier attempt.
        ClientError::Refused(Refusal::NoSession) => Outcome::Open,
        ClientError::Refused(Refusal::RequestOutOfTime { .. } | Refusal::RequestForgotten { .. }) => {
            Outcome::OutOfReach
        }
        ClientError::Refused(_) => Outcome::Outdated,
        // Without a remembered answer, the outcome stays open. If the request is too old, it can never be
        // determined.
        ClientError::OutcomeUnknown { .. } if is_out_of_time(earlier) => Outcome::OutOfReach,
        _ => Outcome::Open,
    }
}

/// Whether the directory no longer remembers requests of that time.
pub(crate) fn is_out_of_time(request: RequestId) -> bool {
    request.unix_ms().abs_diff(system_clock()()) > REQUEST_WINDOW_MS
}

/// Opens and locks the file of a request. `None` if another program holds it until the timeout.
pub(crate) async fn lock(path: &Path, timeout: Duration) -> io::Result<Option<LockFile>> {
    let deadline = Instant::now() + timeout;
    loop {
        let mut options = File::options();
        let file = options.read(true).write(true).create(true).truncate(false).mode(0o600).open(path)?;
        let file = LockFile::from(file);
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) if Instant::now() < deadline => {
                tokio::time::sleep(PAUSE).await;
                continue;
            }
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        // The previous holder may have deleted the file.
        let held = file.metadata()?;
        if fs::metadata(path).is_ok_and(|named| (named.dev(), named.ino()) == (held.dev(), held.ino())) {
            return Ok(Some(file));
        }
    }
}

/// Deletes old files, except those that another program has locked.
fn forget_old(folder: &Path) {
    let now_ms = system_clock()();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let modified = entry.metadata().and_then(|data| data.modified());
        let age = modified.ok().and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
        let old = age.is_some_and(|at| now_ms.saturating_sub(at.as_millis() as u64) > KEPT_MS);
        if old {
            remove_unless_locked(&entry.path());
        }
    }
}

#[cfg(test)]
mod tests;
