//! Measures how long each stage of a write takes on the leader.
//!
//! Entries pass most stages in batches. Each stage therefore records one time for a range of log indexes in a
//! ring buffer. When a proposal is answered, the times of its entry are read from there.

use std::{
    fmt::Debug,
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use hdrhistogram::Histogram;
use parking_lot::Mutex;
use tokio::time::Instant;
use veil_wire::client::StageTimes;

use crate::PROPOSAL_LIMIT;

/// A stage of a write. Each stage begins when the previous one ends, except [`Replicate`](Self::Replicate),
/// which runs while the leader's own disk writes, and [`Sync`](Self::Sync), which is a part of others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteStage {
    /// From the decoded request to the proposal: identifying the principal and checking the permission.
    Frame,
    /// Until Raft hands the entry to the log.
    Propose,
    /// Until the log writer takes the entry.
    Append,
    /// Until the entry is on the leader's disk.
    Fsync,
    /// From sending a batch of entries to a follower until its answer.
    Replicate,
    /// Until a majority has the entry and it is its turn to be applied.
    Commit,
    /// Until the whole batch is applied to the directory.
    Apply,
    /// Until the task that proposed the entry continues.
    Answer,
    /// One sync of the log, on any node.
    Sync,
}

impl WriteStage {
    /// All stages in order.
    pub const ALL: [Self; 9] = [
        Self::Frame,
        Self::Propose,
        Self::Append,
        Self::Fsync,
        Self::Replicate,
        Self::Commit,
        Self::Apply,
        Self::Answer,
        Self::Sync,
    ];

    /// The name in metrics and files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Frame => "frame",
            Self::Propose => "propose",
            Self::Append => "append",
            Self::Fsync => "fsync",
            Self::Replicate => "replicate",
            Self::Commit => "commit",
            Self::Apply => "apply",
            Self::Answer => "answer",
            Self::Sync => "sync",
        }
    }
}

/// A point in time that the leader records for each entry.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Moment {
    /// Raft handed the entry to the log.
    Appended,
    /// The log writer took the entry.
    Writing,
    /// The entry is on disk.
    Flushed,
    /// The entry is about to be applied.
    Applying,
    /// The entry is applied.
    Applied,
}

const MOMENTS: usize = 5;
/// Number of entries whose times are remembered: enough for all that may wait for their commit.
const RING: usize = 2 * PROPOSAL_LIMIT;

/// Longer durations are counted as this, microseconds.
const LONGEST_US: u64 = 60_000_000;

/// The times of one entry, nanoseconds since `began`.
#[derive(Default)]
struct Slot {
    index: AtomicU64,
    at: [AtomicU64; MOMENTS],
}

struct Inner {
    began: Instant,
    ring: Box<[Slot]>,
    /// Indexed by [`WriteStage`].
    durations: [Durations; WriteStage::ALL.len()],
}

/// Durations of one stage, microseconds.
struct Durations {
    counts: Mutex<Histogram<u64>>,
    sum_ns: AtomicU64,
}

impl Default for Durations {
    fn default() -> Self {
        #[expect(clippy::unwrap_used, reason = "the bounds and two significant digits are within the limits")]
        let counts = Histogram::new_with_bounds(1, LONGEST_US, 2).unwrap();
        Self { counts: Mutex::new(counts), sum_ns: AtomicU64::new(0) }
    }
}

/// The durations of one stage as a histogram for Prometheus.
#[derive(Debug, Clone, PartialEq)]
pub struct StageHistogram {
    /// The stage that was measured.
    pub stage: WriteStage,
    /// Number of measurements.
    pub count: u64,
    /// Sum of all durations, seconds.
    pub sum: f64,
    /// For each bucket, its upper bound in seconds and the number of durations in it.
    pub buckets: Vec<(f64, u64)>,
}

/// Measures the stages of writes. Clones share state.
#[derive(Clone)]
pub struct Stages(Arc<Inner>);

impl Debug for Stages {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Stages").finish_non_exhaustive()
    }
}

impl Default for Stages {
    fn default() -> Self {
        let ring = (0..RING).map(|_| Slot::default()).collect();
        Self(Arc::new(Inner { began: Instant::now(), ring, durations: Default::default() }))
    }
}

impl Stages {
    fn slot(&self, index: u64) -> &Slot {
        &self.0.ring[index as usize % RING]
    }

    /// Records that these entries have reached this point.
    pub(crate) fn mark(&self, moment: Moment, indexes: RangeInclusive<u64>) {
        let now = self.0.began.elapsed().as_nanos() as u64;
        for index in indexes {
            let slot = self.slot(index);
            if let Moment::Appended = moment {
                slot.index.store(index, Ordering::Relaxed);
            }
            slot.at[moment as usize].store(now, Ordering::Relaxed);
        }
    }

    /// Records the duration of a stage.
    pub fn record(&self, stage: WriteStage, took: Duration) {
        let durations = &self.0.durations[stage as usize];
        durations.sum_ns.fetch_add(took.as_nanos() as u64, Ordering::Relaxed);
        durations.counts.lock().saturating_record(took.as_micros() as u64);
    }

    /// Records the stages of an entry that was proposed at `proposed` and is answered now.
    pub(crate) fn finish(&self, proposed: Instant, index: u64) {
        let now = self.0.began.elapsed();
        let slot = self.slot(index);
        if slot.index.load(Ordering::Relaxed) != index {
            return;
        }
        let mut last = proposed.saturating_duration_since(self.0.began);
        let between = [
            WriteStage::Propose,
            WriteStage::Append,
            WriteStage::Fsync,
            WriteStage::Commit,
            WriteStage::Apply,
        ];
        for (stage, at) in between.into_iter().zip(&slot.at) {
            let at = Duration::from_nanos(at.load(Ordering::Relaxed));
            // A majority may have had the entry before the leader's own disk.
            self.record(stage, at.saturating_sub(last));
            last = last.max(at);
        }
        self.record(WriteStage::Answer, now.saturating_sub(last));
    }

    /// A summary of all measurements.
    pub fn times(&self) -> Vec<StageTimes> {
        let times = |stage: WriteStage| {
            let counts = self.0.durations[stage as usize].counts.lock();
            StageTimes {
                stage: stage.name().to_owned(),
                count: counts.len(),
                p50_us: counts.value_at_quantile(0.5),
                p99_us: counts.value_at_quantile(0.99),
                max_us: counts.max(),
            }
        };
        WriteStage::ALL.into_iter().map(times).collect()
    }

    /// All measurements in buckets with these upper bounds: seconds, ascending.
    pub fn histograms(&self, bounds: &[f64]) -> Vec<StageHistogram> {
        let histogram = |stage: WriteStage| {
            let durations = &self.0.durations[stage as usize];
            let counts = durations.counts.lock();
            let mut buckets: Vec<(f64, u64)> = bounds.iter().map(|bound| (*bound, 0)).collect();
            buckets.push((f64::INFINITY, 0));
            for recorded in counts.iter_recorded() {
                let seconds = recorded.value_iterated_to() as f64 / 1e6;
                let bucket = bounds.partition_point(|bound| *bound < seconds);
                buckets[bucket].1 += recorded.count_at_value();
            }
            let sum = durations.sum_ns.load(Ordering::Relaxed) as f64 / 1e9;
            StageHistogram { stage, count: counts.len(), sum, buckets }
        };
        WriteStage::ALL.into_iter().map(histogram).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(stages: &Stages, stage: WriteStage) -> u64 {
        stages.times()[stage as usize].count
    }

    #[test]
    fn every_entry_is_counted_once_in_every_stage_but_those_measured_elsewhere() {
        let stages = Stages::default();
        let proposed = Instant::now();
        for moment in [Moment::Appended, Moment::Writing, Moment::Flushed, Moment::Applying, Moment::Applied]
        {
            stages.mark(moment, 7..=8);
        }
        stages.finish(proposed, 7);
        stages.finish(proposed, 8);
        // Nothing is known about this entry.
        stages.finish(proposed, 9);
        let measured_elsewhere = [WriteStage::Frame, WriteStage::Replicate, WriteStage::Sync];
        for stage in WriteStage::ALL {
            assert_eq!(
                count(&stages, stage),
                if measured_elsewhere.contains(&stage) { 0 } else { 2 },
                "{stage:?}"
            );
        }
    }

    #[test]
    fn an_entry_that_the_ring_has_forgotten_is_not_counted() {
        let stages = Stages::default();
        stages.mark(Moment::Appended, 1..=1);
        stages.mark(Moment::Appended, 1 + RING as u64..=1 + RING as u64);
        stages.finish(Instant::now(), 1);
        assert_eq!(count(&stages, WriteStage::Propose), 0);
    }

    #[test]
    fn what_takes_long_is_not_cut_short() {
        let stages = Stages::default();
        stages.record(WriteStage::Commit, Duration::from_millis(1_500));
        let commit = &stages.times()[WriteStage::Commit as usize];
        assert!((1_480_000..=1_520_000).contains(&commit.max_us), "{commit:?}");
    }

    #[test]
    fn buckets_hold_every_duration_once() {
        let stages = Stages::default();
        for us in [5, 50, 500, 5_000_000] {
            stages.record(WriteStage::Fsync, Duration::from_micros(us));
        }
        let fsync = &stages.histograms(&[1e-5, 1e-4, 1e-3])[WriteStage::Fsync as usize];
        assert_eq!(fsync.buckets.iter().map(|(_, within)| *within).collect::<Vec<_>>(), [1, 1, 1, 1]);
        assert_eq!(fsync.count, 4);
        assert!((fsync.sum - 5.000_555).abs() < 1e-9, "{}", fsync.sum);
    }
}
