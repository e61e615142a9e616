//! Decides when a snapshot is made: after a number of entries, when the log takes too many bytes, and when
//! the snapshot on disk turns out to be damaged.
//!
//! openraft only learns of a snapshot once it is on disk, because it would stop if making one failed. Until
//! then, the log is kept.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use veil_wire::alarm::Alarm;

use crate::raft::Consensus;

/// The pause after a failed snapshot.
const RETRY: Duration = Duration::from_secs(5);

impl Consensus {
    /// Makes snapshots when they are due, until Raft stops.
    pub(in crate::raft) async fn make_snapshots(&self) {
        let mut ending = self.raft.server_metrics();
        tokio::select! {
            () = async { while ending.changed().await.is_ok() {} } => {}
            () = self.make_each_snapshot() => {}
        }
    }

    async fn make_each_snapshot(&self) {
        loop {
            self.machine.snapshot_due(self.snapshot_every).await;
            match self.machine.make_snapshot().await {
                Ok(()) => {
                    self.alarms.clear(Alarm::Snapshot);
                    if self.machine.announce_snapshot(&self.raft).await.is_err() {
                        return;
                    }
                }
                Err(error) => {
                    let kept = "The log grows until it succeeds; the node tries again every few seconds";
                    self.alarms
                        .raise(Alarm::Snapshot, format!("a snapshot could not be made: {error}. {kept}"));
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
    }
}
