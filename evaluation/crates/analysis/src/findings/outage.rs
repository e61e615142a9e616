//! Finds outages that no fault explains.

use std::cell::LazyCell;

use evaluation_run::{Operation, RunDirectory};
use loadgen_judge::excuses::unexplained_outage;
use loadgen_record::{
    quantity::{thousands, time},
    statistics::LatencyRecorder,
};
use loadgen_scenario::OperationId;

use super::{Finding, Kind, Rule};
use crate::{
    downtime::smoothed::{self, SLOT_S},
    failover::{DECIDING_S, Failover},
};

/// An outage is this many times as long as a usual request. A system that is always slow has none.
const TIMES_LATENCY: f64 = 4.0;
/// Fewer requests do not show an outage.
const MIN_REQUESTS: usize = 5;
/// How many errors are quoted.
const MAX_ERRORS: usize = 2;

/// A time in which almost nothing was answered.
struct Outage {
    from_s: f64,
    to_s: f64,
    /// `None` if it concerns all operations.
    kind: Option<OperationId>,
}

impl Outage {
    /// The errors of that time are its evidence.
    fn finding(&self, run: &RunDirectory, failovers: &[Failover]) -> Finding {
        let until_s = self.to_s + run.scenario.load.timeout.as_secs_f64();
        let mut errors: Vec<(&str, &str, u64)> = Vec::new();
        for error in
            run.history.errors.iter().filter(|error| error.first_s <= until_s && error.last_s >= self.from_s)
        {
            match errors.iter_mut().find(|(message, ..)| *message == error.message) {
                _ if self.kind.is_some_and(|kind| kind != error.operation) => {}
                Some((.., count)) => *count += error.count,
                None => errors.push((&error.message, &error.example, error.count)),
            }
        }
        let quoted = errors.iter().take(MAX_ERRORS);
        let quoted: Vec<_> = quoted
            .map(|(_, example, count)| format!("{example} ({} in the run)", thousands(*count)))
            .collect();
        let text = format!(
            "outage without a fault: almost no {} succeeded for {}, from {:.1} s on; errors: {}",
            self.kind.map_or("operation", |kind| run.scenario.operation_name(kind)),
            time((self.to_s - self.from_s) * 1e3),
            self.from_s,
            if quoted.is_empty() { "none, requests waited".to_owned() } else { quoted.join(", ") }
        );
        Finding {
            span_s: Some((self.from_s, self.to_s)),
            fault: failovers.iter().rfind(|fault| fault.asked_s <= self.from_s).map(|fault| fault.index),
            evidence: quoted,
            ..Finding::new(Kind::Outage, Rule::NoOutage, text)
        }
    }
}

/// The longest outage of all operations, or else of one kind.
pub(super) fn longest(run: &RunDirectory, failovers: &[Failover]) -> Option<Finding> {
    let stalls = LazyCell::new(|| run.stalls().with_doubts());
    let slots = smoothed::slots(run.rows_after_warmup(), &run.scenario.load.main_operations(), run.end_s());
    let of_kind = |kind: Option<OperationId>| {
        let is_of_kind = move |operation: &Operation| kind.is_none_or(|kind| operation.kind == kind);
        let mut spans = smoothed::downtime(slots.get(&kind)?);
        spans.retain(|span| span.1 - span.0 >= DECIDING_S);
        if spans.is_empty() {
            return None;
        }
        let latencies = run.rows_after_warmup().filter(is_of_kind).filter_map(|o| o.latency_ns());
        // What never worked is left to the limits on answers.
        let quartile_ns = LatencyRecorder::collect(run.precision(), latencies).quantile_ns(0.25)?;
        let min_s = DECIDING_S.max(TIMES_LATENCY * quartile_ns as f64 / 1e9);
        let is_proven = |&(from_s, to_s): &(f64, f64)| {
            let due = run.rows().due_between(from_s - SLOT_S, to_s);
            let lag_s = due.iter().filter_map(|o| o.send_error_ns()).max().unwrap_or(0) as f64 / 1e9;
            let stalled_s =
                stalls.overlap_s(from_s, to_s).max(lag_s).max(run.manifest.stood_still_s.unwrap_or(0.0));
            due.iter().filter(is_of_kind).count() >= MIN_REQUESTS && to_s - from_s - stalled_s >= min_s
        };
        // A run with trials waits for the system to start.
        let ready_s = run.trials.first().map_or(f64::MIN, |start| start.ended_s);
        let spans = spans
            .into_iter()
            .map(|span| (span.0.max(ready_s), span.1))
            .filter(|span| span.1 - span.0 >= min_s);
        let faults = || failovers.iter().map(|fault| (fault.asked_s, fault.healed_s));
        let spans = spans.filter_map(|span| unexplained_outage(span, faults(), DECIDING_S)).filter(is_proven);
        spans.map(|(from_s, to_s)| Outage { from_s, to_s, kind }).max_by(by_length)
    };
    let kinds = slots.keys().flatten().copied();
    let outage = of_kind(None).or_else(|| kinds.filter_map(|kind| of_kind(Some(kind))).max_by(by_length))?;
    Some(outage.finding(run, failovers))
}

fn by_length(a: &Outage, b: &Outage) -> std::cmp::Ordering {
    (a.to_s - a.from_s).total_cmp(&(b.to_s - b.from_s))
}
