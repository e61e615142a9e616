//! The operations to which limits apply, counted and sorted once for all limits.

use std::{collections::BTreeMap, time::Duration};

use loadgen_scenario::{
    Limit, Metric, OperationKind, OutcomeKind, Scenario,
    custom::{Model, OperationNames},
};

use super::{Measured, Range, Stalls};
use crate::{
    Operation,
    quantity::{thousands, time},
    statistics::{Latencies, milliseconds, nearest_rank},
};

/// The figures of a set of operations that limits can refer to.
#[derive(Debug, Default)]
pub struct Population {
    names: OperationNames,
    /// How many operations were left out because of stalls.
    stalled: u64,
    /// For each kind of operation, and for all (`None`).
    asked: BTreeMap<Option<OperationKind>, Asked>,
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
    /// The waits, each without the delay with which it was sent. Empty by the rules of earlier releases.
    since_sent: Latencies,
    /// The waits, and those that ended in an error with an unknown outcome; `None` if none did.
    with_errors: Option<Latencies>,
}

/// How operations have ended.
#[derive(Debug, Default)]
struct Counts {
    /// In the order of [`OutcomeKind::ALL`].
    ended: [u64; OutcomeKind::ALL.len()],
    /// Those with an unknown outcome that a limit on `failed` counts, too.
    errors: u64,
}

/// How operations that did not succeed are counted.
#[derive(Debug, Clone, Copy, Default)]
struct Rules {
    timeout: Option<Duration>,
    /// An unknown outcome after a shorter wait is an error, and no timeout. Veil's clients retry until the timeout.
    error_below: Duration,
    /// Whether a timeout is an error too. So it is in a load test, where no checker asks for its effect.
    timeouts_fail: bool,
}

/// The same while it is collected, ns.
#[derive(Default)]
struct Waits {
    counts: Counts,
    errors: Vec<u64>,
    latencies: Vec<u64>,
    timeouts: Vec<u64>,
    since_sent: Vec<u64>,
    latest_ns: u64,
}

impl FromIterator<Operation> for Population {
    fn from_iter<I: IntoIterator<Item = Operation>>(operations: I) -> Self {
        Self::of(operations, None, &Stalls::default())
    }
}

/// How long an operation counts as having waited, ns, if it timed out. A client gives up a little early if there is no time
/// for another attempt.
fn timed_out_ns(operation: &Operation, timeout: Option<Duration>) -> Option<u64> {
    let wait_ns = operation.wait_ns()?;
    let timeout_ns = timeout.map(|timeout| timeout.as_nanos() as u64);
    let is_timeout = match operation.outcome {
        OutcomeKind::Unknown => true,
        OutcomeKind::Failed => timeout_ns.is_some_and(|timeout_ns| wait_ns >= timeout_ns / 10 * 9),
        OutcomeKind::Ok | OutcomeKind::Shed => false,
    };
    is_timeout.then(|| wait_ns.max(timeout_ns.unwrap_or(0)))
}

impl Population {
    /// Counts operations that had this timeout, without the time that they spent in `stalls`.
    pub fn of(
        operations: impl IntoIterator<Item = Operation>,
        timeout: Option<Duration>,
        stalls: &Stalls,
    ) -> Self {
        Self::by_rules(operations, Rules { timeout, ..Rules::default() }, stalls)
    }

    /// Counts operations of this scenario, without the time that they spent in `stalls`.
    #[doc(hidden)]
    pub fn of_scenario(
        operations: impl IntoIterator<Item = Operation>,
        scenario: &Scenario,
        stalls: &Stalls,
    ) -> Self {
        let timeout = scenario.load.timeout;
        let mut rules = Rules { timeout: Some(timeout), ..Rules::default() };
        if let Some(custom) = scenario.cluster.custom.as_ref().filter(|_| stalls.is_strict()) {
            // After the last stage, the second one limits the wait.
            rules.error_below = timeout.min(custom.client.timeouts.convergence) / 10 * 9;
            rules.timeouts_fail = custom.workload.model == Model::Load;
        }
        Self { names: scenario.operation_names(), ..Self::by_rules(operations, rules, stalls) }
    }

    fn by_rules(operations: impl IntoIterator<Item = Operation>, rules: Rules, stalls: &Stalls) -> Self {
        let mut population = Self::default();
        let mut asked: BTreeMap<Option<OperationKind>, Waits> = BTreeMap::new();
        for operation in operations {
            let is_unknown = operation.outcome == OutcomeKind::Unknown;
            let is_error = is_unknown
                && operation.wait_ns().is_some_and(|ns| Duration::from_nanos(ns) < rules.error_below);
            let Some(operation) = stalls.discount(&operation) else {
                population.stalled += 1;
                continue;
            };
            let late_ns = operation.send_error_ns().unwrap_or(0);
            let timed_out_ns = timed_out_ns(&operation, rules.timeout).filter(|_| !is_error);
            let wait_ns = operation.latency_ns().or(timed_out_ns).filter(|_| stalls.is_strict());
            for which in [None, Some(operation.kind)] {
                let waits = asked.entry(which).or_default();
                waits.counts.ended[operation.outcome as usize] += 1;
                waits.counts.errors += u64::from(
                    is_error || (is_unknown && rules.timeouts_fail && operation.wait_ns().is_some()),
                );
                waits.errors.extend(operation.wait_ns().filter(|_| is_error));
                waits.latencies.extend(operation.latency_ns());
                waits.timeouts.extend(timed_out_ns);
                waits.since_sent.extend(wait_ns.map(|wait_ns| wait_ns.saturating_sub(late_ns)));
                waits.latest_ns = waits.latest_ns.max(late_ns);
            }
        }
        let sorted = asked.into_iter().map(|(which, collected)| {
            let Waits { counts, errors, latencies: mut waits, timeouts, since_sent, latest_ns } = collected;
            let answered = (!timeouts.is_empty()).then(|| waits.clone().into());
            waits.extend(timeouts);
            (
                which,
                Asked {
                    counts,
                    with_errors: (!errors.is_empty()).then(|| [&waits[..], &errors].concat().into()),
                    waits: waits.into(),
                    answered,
                    latest_ms: milliseconds(latest_ns),
                    since_sent: since_sent.into(),
                },
            )
        });
        Self { asked: sorted.collect(), ..population }
    }

    /// The value to which a limit on operations applies.
    pub fn measure(&self, limit: &Limit) -> Measured {
        let operation = limit.operation(self.names);
        let name = operation.map_or("operation", |kind| self.names.of(kind));
        let Some(asked) = self.asked.get(&operation) else {
            let name = if self.asked.is_empty() { "operation" } else { name };
            return Measured::Nothing(format!("no {name} was due in this window"));
        };
        let Counts { ended, errors } = asked.counts;
        let offered: u64 = ended.iter().sum();
        match limit.metric {
            Metric::OkRatio => {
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
            Metric::Latency { quantile, .. } => {
                let Some(value) = asked.waits.quantile_ms(quantile) else {
                    return Measured::Nothing(format!("no {name} was answered in this window"));
                };
                let samples = asked.waits.count();
                // The latency of an operation that timed out has no upper bound.
                let answered = asked.answered.as_ref().unwrap_or(&asked.waits).sorted_ns();
                let most = nearest_rank(samples, quantile).and_then(|rank| answered.get(rank));
                let most = most.map_or(f64::INFINITY, |ns| milliseconds(*ns));
                let timeouts = thousands((samples - answered.len()) as u64);
                let late_ms =
                    asked.since_sent.quantile_ms(quantile).map_or(asked.latest_ms, |own| value - own);
                // A client that gives up by itself must not hide a wait, and quick errors must not improve a latency.
                let least = asked
                    .with_errors
                    .as_ref()
                    .and_then(|all| all.quantile_ms(quantile))
                    .map_or(value, |all| all.max(value));
                let shown = match (most > value, least > value) {
                    (true, _) => format!("at least {}: {timeouts} timed out", time(least)),
                    (false, true) => format!("{}, with the requests that ended in an error", time(least)),
                    (false, false) => time(value),
                };
                let value = Range::between(least, most.max(least)).sent_late(late_ms);
                Measured::Between { value, shown, samples: samples as u64 }
            }
            Metric::Fault { .. } | Metric::Faults { .. } | Metric::Elections | Metric::Distinguishable => {
                Measured::Nothing("it is not a figure of operations".to_owned())
            }
        }
    }
}
