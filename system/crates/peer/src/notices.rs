//! Tells when something happens in a folder.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use futures_util::FutureExt as _;
use notify::{Config, Event, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher as _};
use tokio::sync::Notify;

/// The notices of the system about a folder. Some may get lost, and some file systems send none.
pub struct Notices {
    folder: PathBuf,
    /// `None` if the system does not support it.
    watcher: Option<RecommendedWatcher>,
    arrived: Arc<Notify>,
}

impl Notices {
    /// Asks the system for notices about a folder.
    pub fn of(folder: &Path) -> Self {
        let arrived = Arc::new(Notify::new());
        let notice = arrived.clone();
        // Without notices about reading, because this program reads the files itself.
        let kinds = EventKindMask::CREATE
            | EventKindMask::REMOVE
            | EventKindMask::MODIFY_DATA
            | EventKindMask::MODIFY_NAME;
        let config = Config::default().with_event_kinds(kinds);
        let watcher = RecommendedWatcher::new(move |_: notify::Result<Event>| notice.notify_one(), config);
        let watcher = watcher.map_err(|error| tracing::debug!("new files are noticed later: {error}"));
        let mut notices = Self { folder: folder.to_owned(), watcher: watcher.ok(), arrived };
        notices.renew();
        notices
    }

    /// Asks again. The folder may have been replaced by another one of the same name.
    pub fn renew(&mut self) {
        if let Some(watcher) = &mut self.watcher
            && let Err(error) = watcher.watch(&self.folder, RecursiveMode::NonRecursive)
        {
            tracing::debug!("new files are noticed later: {error}");
        }
    }

    /// Whether a notice has come since the last one.
    pub fn take(&self) -> bool {
        self.next().now_or_never().is_some()
    }

    /// Waits for a notice. Those that came since the last one count as one.
    pub async fn next(&self) {
        self.arrived.notified().await;
    }
}
