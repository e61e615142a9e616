//! Decides when the files of a library are checked. That takes a system call for each, so an idle peer does it rarely.

use std::{fs, future::pending, time::Duration};

use tokio::time::{Instant, sleep, sleep_until};
use veil_env::os_error::with_causes;

use super::{LiveLibrary, off_thread, rested};
use crate::{PeerError, library::Stamp, notices::Notices};

/// How often the folder itself is checked, and the files that could not be read.
const GLANCE: Duration = Duration::from_secs(2);
/// How often all files are checked without a sign of a change. Network drives give none for a file that is overwritten.
const LOOK: Duration = Duration::from_secs(120);
/// The longest pause after a look, for each file.
const REST_PER_FILE: Duration = Duration::from_micros(100);

impl LiveLibrary {
    /// Checks the files when the bell rings, when something seems to have changed, and from time to time. Returns if the
    /// library's drive is gone: its lock, its bell and its databases are gone, too.
    pub async fn keep_looking(&self) -> PeerError {
        let library = self.library();
        let bell = library.bell().map_err(|error| {
            tracing::warn!("new files are noticed after {GLANCE:?}, not at once: {error}");
        });
        let mut notices = Notices::of(library.folder());
        // The folder at the last look, unless that has failed.
        let (mut seen, mut looked) = (None, Instant::now());
        let mut told = None;
        loop {
            let rung = async {
                match &bell {
                    Ok(bell) if bell.rung().await.is_ok() => {}
                    _ => pending().await,
                }
            };
            let is_rung = tokio::select! {
                () = rung => true,
                () = sleep(GLANCE) => false,
            };
            let (folder, can_read_more) = match self.glance().await {
                Ok(glance) => glance,
                Err(error) => return error,
            };
            let has_changed = notices.take() || seen.is_none() || folder != seen;
            if !(is_rung || has_changed || can_read_more || looked.elapsed() >= LOOK) {
                continue;
            }
            notices.renew();
            let begun = Instant::now();
            let problem = self.look().await.err().map(|error| with_causes(&error));
            if let Some(problem) = problem.as_ref().filter(|_| problem != told) {
                tracing::warn!("the library cannot be read: {problem}");
            }
            (seen, looked, told) = (folder.filter(|_| problem.is_none()), Instant::now(), problem);
            // In a small library, the time is that of a sync, and viewers wait for a file that was just sealed.
            sleep_until(rested(begun).min(looked + REST_PER_FILE * self.len() as u32)).await;
        }
    }

    /// The state of the folder, and whether a file can be read that could not before.
    async fn glance(&self) -> Result<(Option<Stamp>, bool), PeerError> {
        let inner = self.0.clone();
        off_thread(move || {
            inner.library.check_present()?;
            inner.save();
            let folder = fs::metadata(inner.library.folder()).ok().map(|found| Stamp::of(&found));
            let unread = inner.scan.lock().unread();
            Ok((folder, unread.iter().any(|path| inner.library.read_item(path).is_ok())))
        })
        .await?
    }
}
