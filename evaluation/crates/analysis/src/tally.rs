//! Counts operations by their outcome, and collects their latencies.

use std::collections::BTreeMap;

use loadgen_record::{
    read::Operation,
    statistics::{Latencies, LatencyRecorder, Precision},
};
use loadgen_scenario::{OperationId, OutcomeKind};

/// How operations ended, and how long the answered ones took.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Tally {
    /// Operations that were due.
    pub offered: u64,
    /// Operations that were answered.
    pub ok: u64,
    /// Operations that certainly had no effect.
    pub failed: u64,
    /// Operations that got no answer in time and may have taken effect.
    pub unknown: u64,
    /// Operations that were never sent, because too many were in flight.
    pub shed: u64,
    /// Latencies of the answered operations, from when they were due.
    pub latencies: Latencies,
    /// How late each operation was sent: the load generator's own error.
    pub send_errors: Latencies,
}

impl Tally {
    /// Counts operations.
    pub fn count(operations: impl Iterator<Item = Operation>, precision: Precision) -> Self {
        let mut count = Count::new(precision);
        operations.for_each(|operation| count.add(&operation));
        count.finish()
    }

    /// Counts the operations of each kind.
    pub fn by_kind(
        operations: impl Iterator<Item = Operation>,
        precision: Precision,
    ) -> BTreeMap<OperationId, Self> {
        let mut counts = BTreeMap::new();
        for operation in operations {
            counts.entry(operation.kind).or_insert_with(|| Count::new(precision)).add(&operation);
        }
        counts.into_iter().map(|(kind, count)| (kind, count.finish())).collect()
    }

    /// The share of the operations that succeeded, however late; `None` if none was due.
    pub fn success_rate(&self) -> Option<f64> {
        (self.offered > 0).then(|| self.ok as f64 / self.offered as f64)
    }

    /// The sum of several tallies.
    pub(crate) fn sum<'a>(tallies: impl Iterator<Item = &'a Self> + Clone) -> Self {
        let count = |of: fn(&Self) -> u64| tallies.clone().map(of).sum::<u64>();
        Self {
            offered: count(|tally| tally.offered),
            ok: count(|tally| tally.ok),
            failed: count(|tally| tally.failed),
            unknown: count(|tally| tally.unknown),
            shed: count(|tally| tally.shed),
            latencies: Latencies::together(tallies.clone().map(|tally| &tally.latencies)),
            send_errors: Latencies::together(tallies.map(|tally| &tally.send_errors)),
        }
    }
}

/// A tally in progress.
#[derive(Debug)]
struct Count {
    /// In the order of [`OutcomeKind::ALL`].
    ended: [u64; OutcomeKind::ALL.len()],
    latencies_ns: LatencyRecorder,
    send_errors_ns: LatencyRecorder,
}

impl Count {
    fn new(precision: Precision) -> Self {
        Self {
            ended: Default::default(),
            latencies_ns: LatencyRecorder::new(precision),
            send_errors_ns: LatencyRecorder::new(precision),
        }
    }

    fn add(&mut self, operation: &Operation) {
        self.ended[operation.outcome as usize] += 1;
        self.latencies_ns.add(operation.latency_ns());
        self.send_errors_ns.add(operation.send_error_ns());
    }

    fn finish(self) -> Tally {
        let [ok, failed, unknown, shed] = self.ended;
        Tally {
            offered: ok + failed + unknown + shed,
            ok,
            failed,
            unknown,
            shed,
            latencies: self.latencies_ns.finish(),
            send_errors: self.send_errors_ns.finish(),
        }
    }
}
