//! Orders the faults of a container and the starts of its commands. The runtime starts a command from inside the
//! container, while the engine holds a lock. If a fault stops it there, all requests about that container block.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock},
    time::timeout,
};

/// How long a fault other than a pause waits. A start may hang in a faulty disk until the container is killed.
const FAULT_WAIT: Duration = Duration::from_secs(5);

/// Turns are given in the order of arrival, so frequent commands do not starve a fault.
#[derive(Debug, Default)]
pub(crate) struct Order(Arc<RwLock<()>>);

impl Order {
    /// The turn of a command, which holds it until its process runs. Commands share it.
    pub(crate) async fn command(&self) -> OwnedRwLockReadGuard<()> {
        self.0.clone().read_owned().await
    }

    /// A turn in which no command starts.
    pub(crate) async fn exclusive(&self) -> OwnedRwLockWriteGuard<()> {
        self.0.clone().write_owned().await
    }

    /// The same, unless a start hangs.
    pub(crate) async fn fault(&self) -> Option<OwnedRwLockWriteGuard<()>> {
        timeout(FAULT_WAIT, self.exclusive()).await.ok()
    }
}
