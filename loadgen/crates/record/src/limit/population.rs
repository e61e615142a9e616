//! The operations to which limits apply, counted and sorted once for all limits.

use std::{collections::BTreeMap, time::Duration};

use loadgen_scenario::{
    Limit, Metric, OperationId, OutcomeKind, Scenario, client::OperationNames, workload::ModelSpec,
};

use super::{Measured, Range, Stalls};
use crate::{
    Operation,
    quantity::{thousands, time},
    statistics::{Latencies, LatencyRecorder, Precision, milliseconds, nearest_rank},
};

/// The figures of a set of operations that limits can refer to.
#[derive(Debug, Default)]
pub struct Population {
    names: OperationNames,
    /// How many operations were left out because of stalls.
    stalled: u64,
    /// For each kind of operation, and for all (`None`).
    asked: BTreeMap<Option<OperationId>, Asked>,
}

/// The operations of one kind.
#[derive(Debug, Default)]
struct Asked {
    counts: Counts,
    /// The latencies of those that were answered, and the waits of those that timed out.
    waits: Latencies,
    /// The latencies alone, if some timed out.
    answered: Option<Latencies>,
    /// The maximum delay with which one of them was sent, ms.
    latest_ms: f64,
    /// The waits, each without the delay with which it was sent.
    since_sent: Latencies,
    /// The waits, and those that ended in an error with an unknown outcome; `None` if none did.
    with_errors: Option<Latencies>,
}

impl Asked {
    /// The operations of several kinds.
    fn together<'a>(kinds: impl Iterator<Item = &'a Self> + Clone) -> Self {
        let mut counts = Counts::default();
        for kind in kinds.clone() {
            counts.ended.iter_mut().zip(kind.counts.ended).for_each(|(sum, count)| *sum += count);
            counts.errors += kind.counts.errors;
        }
        let or_waits = |of: fn(&Self) -> Option<&Latencies>| {
            let sets = kinds.clone().map(|kind| of(kind).unwrap_or(&kind.waits));
            kinds.clone().any(|kind| of(kind).is_some()).then(|| Latencies::together(sets))
        };
        Self {
            counts,
            waits: Latencies::together(kinds.clone().map(|kind| &kind.waits)),
            answered: or_waits(|kind| kind.answered.as_ref()),
            latest_ms: kinds.clone().map(|kind| kind.latest_ms).fold(0.0, f64::max),
            since_sent: Latencies::together(kinds.clone().map(|kind| &kind.since_sent)),
            with_errors: or_waits(|kind| kind.with_errors.as_ref()),
        }
    }
}

/// How operations have ended.
#[derive(Debug, Default)]
struct Counts {
    /// In the order of [`OutcomeKind::ALL`].
    ended: [u64; OutcomeKind::ALL.len()],
    /// Those with an unknown outcome that a limit on `failed` counts, too.
    errors: u64,
}

/// An [`Asked`] while it is collected.
struct Waits {
    counts: Counts,
    errors: LatencyRecorder,
    latencies: LatencyRecorder,
    timeouts: LatencyRecorder,
    since_sent: LatencyRecorder,
    latest_ns: u64,
}

impl Waits {
    fn new(precision: Precision) -> Self {
        let [errors, latencies, timeouts, since_sent] =
            std::array::from_fn(|_| LatencyRecorder::new(precision));
        Self { counts: Counts::default(), errors, latencies, timeouts, since_sent, latest_ns: 0 }
    }

    fn finish(self) -> Asked {
        let mut waits = self.latencies.finish();
        let with = |waits: &Latencies, more: LatencyRecorder| {
            (more.count() > 0).then(|| Latencies::together([waits, &more.finish()].into_iter()))
        };
        let answered = with(&waits, self.timeouts).map(|all| std::mem::replace(&mut waits, all));
        Asked {
            counts: self.counts,
            with_errors: with(&waits, self.errors),
            waits,
            answered,
            latest_ms: milliseconds(self.latest_ns),
            since_sent: self.since_sent.finish(),
        }
    }
}

/// How long an operation counts as having waited, ns, if it timed out. A client gives up a little early if there is no time
/// for another attempt.
fn timed_out_ns(operation: &Operation, timeout: Duration) -> Option<u64> {
    let wait_ns = operation.wait_ns()?;
    let timeout_ns = timeout.as_nanos() as u64;
    let is_timeout = match operation.outcome {
        OutcomeKind::Unknown => true,
        OutcomeKind::Failed => wait_ns >= timeout_ns / 10 * 9,
        OutcomeKind::Ok | OutcomeKind::Shed => false,
    };
    is_timeout.then(|| wait_ns.max(timeout_ns))
}

impl Population {
    /// Counts operations of this scenario, without those that `stalls` have disturbed.
    pub fn of_scenario(
        operations: impl IntoIterator<Item = Operation>,
        scenario: &Scenario,
        stalls: &Stalls,
        precision: Precision,
    ) -> Self {
        let timeout = scenario.load.timeout;
        let workload = scenario.cluster.convergence().zip(scenario.cluster.workload());
        // An unknown outcome after a shorter wait is an error, and no timeout. Veil's clients retry until the timeout. After
        // the last stage, the time to converge limits the wait.
        let error_below =
            workload.map_or(Duration::ZERO, |(convergence, _)| timeout.min(convergence) / 10 * 9);
        // In a load test, no checker asks for the effect of a timeout, so it is an error too.
        let timeouts_fail = workload.is_some_and(|(_, workload)| !ModelSpec::of(workload.model).is_checked());
        let mut population = Self { names: scenario.operation_names(), ..Self::default() };
        let mut kinds: BTreeMap<OperationId, Waits> = BTreeMap::new();
        for operation in operations {
            let is_unknown = operation.outcome == OutcomeKind::Unknown;
            let is_error =
                is_unknown && operation.wait_ns().is_some_and(|ns| Duration::from_nanos(ns) < error_below);
            if stalls.disturbs(&operation) {
                population.stalled += 1;
                continue;
            }
            let late_ns = operation.send_error_ns().unwrap_or(0);
            let timed_out_ns = timed_out_ns(&operation, timeout).filter(|_| !is_error);
            let wait_ns = operation.latency_ns().or(timed_out_ns);
            let waits = kinds.entry(operation.kind).or_insert_with(|| Waits::new(precision));
            waits.counts.ended[operation.outcome as usize] += 1;
            waits.counts.errors +=
                u64::from(is_error || (is_unknown && timeouts_fail && operation.wait_ns().is_some()));
            waits.errors.add(operation.wait_ns().filter(|_| is_error));
            waits.latencies.add(operation.latency_ns());
            waits.timeouts.add(timed_out_ns);
            waits.since_sent.add(wait_ns.map(|wait_ns| wait_ns.saturating_sub(late_ns)));
            waits.latest_ns = waits.latest_ns.max(late_ns);
        }
        population.asked = kinds.into_iter().map(|(kind, waits)| (Some(kind), waits.finish())).collect();
        if !population.asked.is_empty() {
            let all = Asked::together(population.asked.values());
            population.asked.insert(None, all);
        }
        population
    }

    /// The value to which a limit on operations applies.
    pub fn measure(&self, limit: &Limit) -> Measured {
        let operation = limit.operation;
        let name = operation.map_or("operation", |kind| self.names.of(kind));
        let Some(asked) = self.asked.get(&operation) else {
            let name = if self.asked.is_empty() { "operation" } else { name };
            return Measured::Nothing(format!("no {name} was due in this window"));
        };
        let Counts { ended, errors } = asked.counts;
        let offered: u64 = ended.iter().sum();
        match limit.metric {
            Metric::SuccessRate => {
                let ok = ended[OutcomeKind::Ok as usize];
                let value = ok as f64 / offered as f64;
                // Round down, so that the ratio never seems to reach a limit that it misses.
                let shown = format!("{:.5} ({ok} of {offered})", (value * 1e5).floor() / 1e5);
                Measured::value(value, shown, offered)
            }
            Metric::Count(outcome) => {
                let errors = if outcome == OutcomeKind::Failed { errors } else { 0 };
                let count = ended[outcome as usize] + errors;
                // Without stalls, those that were left out might have been answered.
                let most = count + if outcome == OutcomeKind::Ok { self.stalled } else { 0 };
                let value = Range::between(count as f64, most as f64);
                let unknown = if errors > 0 {
                    format!(", {errors} of them with an unknown outcome")
                } else {
                    String::new()
                };
                Measured::Between { value, shown: format!("{count} of {offered}{unknown}"), samples: offered }
            }
            Metric::Latency { quantile } => {
                let bounds_ms = |of: &Latencies| {
                    of.quantile_bounds_ns(quantile)
                        .map(|(lower, upper)| (milliseconds(lower), milliseconds(upper)))
                };
                // They only differ for a histogram.
                let Some((lower, upper)) = bounds_ms(&asked.waits) else {
                    return Measured::Nothing(format!("no {name} succeeded in this window"));
                };
                let samples = asked.waits.count();
                // The latency of an operation that timed out has no upper bound.
                let answered = asked.answered.as_ref().unwrap_or(&asked.waits);
                let most = nearest_rank(samples, quantile).and_then(|rank| answered.bounds_ns(rank));
                let most = most.map_or(f64::INFINITY, |(_, ns)| milliseconds(ns));
                let timeouts = thousands((samples - answered.count()) as u64);
                let late_ms = bounds_ms(&asked.since_sent).map_or(asked.latest_ms, |(own, _)| lower - own);
                // A client that gives up by itself must not hide a wait, and quick errors must not improve a latency.
                let with_errors = asked.with_errors.as_ref().and_then(bounds_ms).unwrap_or((lower, upper));
                let least = lower.max(with_errors.0);
                let shown = match (most > upper, least > upper) {
                    (true, _) => format!("at least {}: {timeouts} timed out", time(least)),
                    (false, true) => format!("{}, with the requests that ended in an error", time(least)),
                    (false, false) => time(upper),
                };
                let value = Range::between(least, most.max(upper).max(with_errors.1)).sent_late(late_ms);
                Measured::Between { value, shown, samples: samples as u64 }
            }
            Metric::Fault { .. }
            | Metric::Faults { .. }
            | Metric::Elections
            | Metric::Distinguishable
            | Metric::Resource(_) => Measured::Nothing("it is not a request metric".to_owned()),
        }
    }
}
