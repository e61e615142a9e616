//! Finds outages that no fault explains.

use loadgen_record::quantity::{thousands, time};
use loadgen_scenario::Implied;

use crate::{Finding, Kind, Observations, Rule, Silence, excuses::unexplained_outage, service::DECIDING_S};

/// An outage is this many times as long as a usual request. A system that is always slow has none.
const TIMES_LATENCY: f64 = 4.0;
/// Fewer requests do not show an outage.
const MIN_REQUESTS: usize = 5;
/// How many errors are quoted.
const MAX_ERRORS: usize = 2;

/// The longest outage of all operations, or else of one kind.
pub(super) fn longest(run: &Observations) -> Option<Finding> {
    // A scenario that overloads or breaks the system on purpose turns this off.
    if !run.scenario.pass.implied.contains(&Implied::Recovered) {
        return None;
    }
    let outages = run.silences.iter().filter_map(|silence| outage(run, silence));
    let length_s = |one: &Silence| one.span_s.1 - one.span_s.0;
    let longest = outages.max_by(|a, b| {
        a.operation.is_none().cmp(&b.operation.is_none()).then(length_s(a).total_cmp(&length_s(b)))
    })?;
    Some(finding(run, &longest))
}

/// The part of a silence that neither the start, nor a fault, nor the test itself explains, if that is long enough.
fn outage(run: &Observations, &Silence { operation, span_s, usual_s }: &Silence) -> Option<Silence> {
    // A run with trials waits for the system to start.
    let began_s = run.trials.first().map_or(span_s.0, |start| start.ended_s.max(span_s.0));
    let (from_s, to_s) = unexplained_outage((began_s, span_s.1), &run.faults)?;
    let due = run.operations.due_between(from_s - Silence::SLOT_S, to_s);
    let lag_s = due.iter().filter_map(|one| one.send_error_ns()).max().unwrap_or(0) as f64 / 1e9;
    let stalled_s = run.stalls.with_pauses().overlap_s(from_s, to_s).max(lag_s).max(run.stood_still_s);
    let asked = due.iter().filter(|one| operation.is_none_or(|kind| one.kind == kind)).count();
    (asked >= MIN_REQUESTS && to_s - from_s - stalled_s >= DECIDING_S.max(TIMES_LATENCY * usual_s))
        .then_some(Silence { operation, span_s: (from_s, to_s), usual_s })
}

/// The errors of that time are its evidence.
fn finding(run: &Observations, &Silence { operation, span_s: (from_s, to_s), .. }: &Silence) -> Finding {
    let until_s = to_s + run.scenario.load.timeout.as_secs_f64();
    let mut errors: Vec<(&str, &str, u64)> = Vec::new();
    for error in run.errors.iter().filter(|error| error.span_s.0 <= until_s && error.span_s.1 >= from_s) {
        match errors.iter_mut().find(|(message, ..)| *message == error.message) {
            _ if operation.is_some_and(|kind| kind != error.operation) => {}
            Some((.., count)) => *count += error.count,
            None => errors.push((error.message, error.example, error.count)),
        }
    }
    let quoted = errors.iter().take(MAX_ERRORS);
    let quoted = Vec::from_iter(
        quoted.map(|(_, example, count)| format!("{example} ({} in the run)", thousands(*count))),
    );
    let text = format!(
        "outage without a fault: almost no {} succeeded for {}, from {from_s:.1} s on; errors: {}",
        operation.map_or("operation", |kind| run.scenario.operation_name(kind)),
        time((to_s - from_s) * 1e3),
        if quoted.is_empty() { "none, requests waited".to_owned() } else { quoted.join(", ") }
    );
    Finding {
        span_s: Some((from_s, to_s)),
        fault: run.fault_before(from_s),
        evidence: quoted,
        ..Finding::new(Kind::Outage, Rule::NoOutage, text)
    }
}
