//! Counts what happened in each tenth of a second.

use loadgen_record::{
    read::{Operation, RunDirectory},
    statistics::{milliseconds, nearest_rank},
};
use loadgen_scenario::OutcomeKind;

/// The length of a bucket, s. Longer ones hide outages: a gap of 2 s is invisible in 10 s.
pub const BUCKET_S: f64 = 0.1;

/// The median, the p99 and the maximum.
const QUANTILES: [f64; 3] = [0.5, 0.99, 1.0];

/// One tenth of a second.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Bucket {
    /// When it begins, s.
    pub from_s: f64,
    /// Operations that were due in it.
    pub offered: u64,
    /// Operations that were answered in it.
    pub ok: u64,
    /// Operations whose failure was seen in it.
    pub failed: u64,
    /// Operations that were given up in it or, without a recorded end, that were due in it.
    pub unknown: u64,
    /// Operations that were due in it and not sent.
    pub shed: u64,
    /// The median, the p99 and the longest latency of the operations that were *due* in it, whenever they were
    /// answered, ms: how long a
    /// user waited who sent a request at that time. `None` if none was answered.
    pub latency_ms: [Option<f64>; 3],
}

impl Bucket {
    /// A number of operations in this bucket, as a rate per second.
    pub fn rate(count: u64) -> f64 {
        count as f64 / BUCKET_S
    }
}

/// Puts operations into buckets, from 0 s until `end_s` and the last completion. They must come in order of their due
/// times.
pub fn buckets(operations: impl Iterator<Item = Operation> + Clone, end_s: f64) -> Vec<Bucket> {
    let last_s = operations.clone().filter_map(|operation| operation.done_s()).fold(end_s, f64::max);
    buckets_until(operations, last_s)
}

/// The same for the load of a run.
pub(crate) fn of_run(run: &RunDirectory) -> Vec<Bucket> {
    let last_done_s = run.totals().last_done_ns.unwrap_or(0) as f64 / 1e9;
    buckets_until(run.rows().iter(), run.end_s().max(last_done_s))
}

fn buckets_until(operations: impl Iterator<Item = Operation>, last_s: f64) -> Vec<Bucket> {
    let count = (last_s / BUCKET_S - 1e-9).ceil().max(1.0) as usize;
    let mut buckets: Vec<Bucket> =
        (0..count).map(|i| Bucket { from_s: i as f64 * BUCKET_S, ..Bucket::default() }).collect();
    let latency_ms = |mut latencies_ns: Vec<u64>| {
        QUANTILES.map(|q| {
            nearest_rank(latencies_ns.len(), q)
                .map(|rank| milliseconds(*latencies_ns.select_nth_unstable(rank).1))
        })
    };
    let (mut filling, mut latencies_ns) = (0, Vec::new());
    let place = |at_ns: i64| {
        let index = at_ns / (BUCKET_S * 1e9) as i64;
        usize::try_from(index).unwrap_or(0).min(count - 1)
    };
    for operation in operations {
        let due = place(operation.due_ns);
        if due != filling {
            buckets[filling].latency_ms = latency_ms(std::mem::take(&mut latencies_ns));
            filling = due;
        }
        let done = operation.done_ns().map_or(due, place);
        buckets[due].offered += 1;
        match operation.outcome {
            OutcomeKind::Ok => buckets[done].ok += 1,
            OutcomeKind::Failed => buckets[done].failed += 1,
            OutcomeKind::Unknown => buckets[done].unknown += 1,
            OutcomeKind::Shed => buckets[due].shed += 1,
        }
        latencies_ns.extend(operation.latency_ns());
    }
    buckets[filling].latency_ms = latency_ms(latencies_ns);
    buckets
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::OperationKind;

    use super::*;

    #[test]
    fn completions_count_when_they_come_and_latency_where_it_was_due() {
        let operation = |due_ms: i64, done_ms: Option<i64>, outcome| {
            let done_ns = done_ms.map(|ms| ms * 1_000_000);
            Operation::new(OperationKind::View, outcome, due_ms * 1_000_000, None, done_ns)
        };
        let operations = [
            operation(0, Some(250), OutcomeKind::Ok),
            operation(110, Some(120), OutcomeKind::Failed),
            operation(199, None, OutcomeKind::Unknown),
            operation(200, None, OutcomeKind::Shed),
        ];
        let buckets = buckets(operations.into_iter(), 0.4);
        assert_eq!(buckets.len(), 4);
        let counts: Vec<_> = buckets.iter().map(|b| (b.offered, b.ok, b.failed, b.unknown, b.shed)).collect();
        assert_eq!(counts, [(1, 0, 0, 0, 0), (2, 0, 1, 1, 0), (1, 1, 0, 0, 1), (0, 0, 0, 0, 0)]);
        assert_eq!(buckets[0].latency_ms, [Some(250.0); 3]);
        assert_eq!(buckets[2].latency_ms, [None; 3]);
    }
}
