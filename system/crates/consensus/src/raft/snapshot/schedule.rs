//! Decides when a snapshot is made: after a number of entries that is in proportion to the last one, when the log takes
//! too many bytes, and when the snapshot on disk turns out to be damaged.
//!
//! openraft only learns of a snapshot once it is on disk, because it would stop if making one failed. Until
//! then, the log is kept.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use veil_wire::alarm::Alarm;

use crate::raft::Consensus;

/// The pause after a failed snapshot.
const RETRY: Duration = Duration::from_secs(5);
/// A smaller snapshot is cheap enough to make whenever it is due, bytes.
const LARGE: u64 = 1 << 20;

impl Consensus {
    /// Makes snapshots when they are due, until Raft stops.
    pub(in crate::raft) async fn make_snapshots(&self) {
        let mut ending = self.raft.server_metrics();
        tokio::select! {
            () = async { while ending.changed().await.is_ok() {} } => {}
            () = self.make_each_snapshot() => {}
        }
    }

    /// Whether the log since the last snapshot is less than half as large as that. So the cost of snapshots for each
    /// entry does not depend on the size of the state.
    fn is_premature(&self) -> bool {
        let snapshots = self.machine.snapshots();
        let size = snapshots.newest().map_or(0, |newest| newest.size);
        let log = &self.housekeeping.log;
        // The log is measured in whole segments.
        let grown =
            log.bytes_from(snapshots.covers() + 1).saturating_sub(log.bytes_from(self.progress().applied));
        !snapshots.is_wanted() && size > LARGE && grown < size / 2
    }

    async fn make_each_snapshot(&self) {
        let mut entries = self.snapshot_every;
        loop {
            self.machine.snapshot_due(entries).await;
            if self.is_premature() {
                entries += self.snapshot_every.div_ceil(16);
                continue;
            }
            entries = self.snapshot_every;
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
