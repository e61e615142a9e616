//! Purges the log by the rules of [`retention`](super::retention), requests a snapshot when the log takes too
//! many bytes, and raises alarms about a slow or hanging disk.

use std::time::Duration;

use openraft::{async_runtime::watch::WatchReceiver, errors::Fatal};
use tokio::time::{Instant, sleep};
use veil_wire::alarm::Alarm;

use super::{
    Extent,
    retention::{FirstKept, Kept, Retention, Transfers},
};
use crate::raft::{
    Consensus,
    types::{LogId, TypeConfig},
};

/// Time between two checks.
const LOOK: Duration = Duration::from_millis(100);

/// A disk becomes slow when a sync takes 1/`SLOW` of the lease, and stops being slow below 1/`NOT_SLOW` of
/// it.
const SLOW: u32 = 2;
const NOT_SLOW: u32 = 3;

/// What housekeeping works on. Clones share state.
#[derive(Clone)]
pub(crate) struct Housekeeping {
    pub log: Extent,
    pub retention: Retention,
    pub first_kept: FirstKept,
    pub transfers: Transfers,
}

impl Consensus {
    /// Keeps the log within its limits until Raft stops.
    pub(crate) async fn run_housekeeping(&self) {
        // This channel closes when Raft stops.
        let mut ending = self.raft.server_metrics();
        loop {
            tokio::select! {
                () = sleep(LOOK) => {}
                changed = ending.changed() => if changed.is_err() { return },
            }
            self.judge_disk();
            if self.tidy().await.is_err() {
                return;
            }
        }
    }

    /// Raises alarms when the disk hangs, or is so slow that elections take longer.
    fn judge_disk(&self) {
        let now = Instant::now();
        let (waited, median) = {
            let pace = self.pace.lock();
            (pace.waited(now), pace.median())
        };
        match waited > self.disk_timeout {
            true => self.alarms.raise(
                Alarm::Disk,
                format!(
                    "the disk has not finished a write for {} ms: this node does not lead until it has. Look at the \
                     disk of the data folder",
                    waited.as_millis()
                ),
            ),
            false => self.alarms.clear(Alarm::Disk),
        }
        if median >= self.lease / SLOW {
            self.alarms.raise(
                Alarm::DiskSlow,
                format!(
                    "a disk sync usually takes {} ms, and followers wait {} ms for a leader: elections take longer \
                     than necessary. Use a faster disk, or raise raft.lease",
                    median.as_millis(),
                    self.lease.as_millis()
                ),
            );
        } else if median < self.lease / NOT_SLOW {
            self.alarms.clear(Alarm::DiskSlow);
        }
    }

    async fn tidy(&self) -> Result<(), Fatal<TypeConfig>> {
        let Housekeeping { log, retention, first_kept, transfers } = &self.housekeeping;
        let metrics = self.raft.metrics().borrow_watched().clone();
        let Some(last) = metrics.last_log_index else { return Ok(()) };
        let next = |log_id: Option<LogId>| log_id.map_or(0, |log_id| log_id.index + 1);
        let (first, uncovered) = (next(metrics.purged), next(metrics.snapshot));
        // Raft learns of a snapshot shortly after it is complete.
        let uncovered = uncovered.max(self.machine.snapshots().covers() + 1);
        let applied = log.bytes_from(uncovered).saturating_sub(log.bytes_from(next(metrics.last_applied)));
        if retention.is_due(applied) {
            self.machine.snapshots().ask_for_another();
        }
        let Some(snapshot) = metrics.snapshot else { return Ok(()) };
        // A member that lacks purged entries gets a snapshot, and then needs all entries after it.
        let lacking = metrics.replication.iter().flatten().map(|(_, matched)| next(*matched));
        let lacking = lacking.filter(|index| *index >= first);
        let needed = lacking.chain(transfers.oldest().map(|index| index + 1));
        let kept = Kept { snapshot: snapshot.index, last, first_within: log.first_within(retention.bytes) };
        let keep_from = retention.first_kept(kept, needed);
        if retention.is_worthwhile(first, keep_from, log.bytes_from(first)) {
            first_kept.set(keep_from);
            self.raft.trigger().purge_log(keep_from - 1).await?;
        }
        Ok(())
    }
}
