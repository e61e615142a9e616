//! Says which services have gone silent, by their calls or else by their logs.

use std::collections::BTreeMap;

use evaluation_run::{RunDirectory, message::Severity, unusual::Unusual};
use loadgen_calls::Access;
use loadgen_record::calls::CallCount;
use loadgen_scenario::fault::CLIENTS;

/// A silence counts if this many calls or lines were to be expected in it, and it has lasted this long, s.
const MIN_SILENCE: (f64, f64) = (6.0, 1.0);
/// How many calls of a service are named.
const MAX_NAMED: usize = 4;

/// A sentence for each such service, after a fault at `fault_s`.
pub(super) fn remarks(run: &RunDirectory, logs: &[Unusual], fault_s: f64) -> Vec<String> {
    // Without load, silence is normal.
    let loaded_s = run.rows().last().map_or(run.end_s(), |last| last.due_s());
    let has_stopped = |count: u64, last_s: f64| {
        let (silent_s, per_second) = (loaded_s - last_s, count as f64 / last_s.max(fault_s));
        count > 2 && silent_s >= MIN_SILENCE.1 && silent_s * per_second >= MIN_SILENCE.0
    };
    let mut callers = BTreeMap::<&str, Vec<&CallCount>>::new();
    for kind in run.calls.counts.iter().filter(|kind| kind.caller != CLIENTS) {
        callers.entry(&kind.caller).or_default().push(kind);
    }
    let by_calls = callers.iter().filter_map(|(caller, kinds)| {
        let last = kinds.iter().max_by(|a, b| a.last_s.total_cmp(&b.last_s))?;
        let called_s = run
            .calls
            .counts
            .iter()
            .filter(|kind| kind.callee == *caller)
            .map(|kind| kind.last_s)
            .reduce(f64::max);
        // Nobody has asked it for anything.
        if called_s.is_some_and(|called_s| loaded_s - called_s >= MIN_SILENCE.1) {
            return None;
        }
        if has_stopped(kinds.iter().map(|kind| kind.count).sum(), last.last_s) {
            let CallCount { callee, name, last_s, .. } = last;
            return Some(format!(
                "`{caller}` has gone silent. Its last call was `{name}` to `{callee}`, at {last_s:.1} s."
            ));
        }
        let stopped = kinds.iter().filter(|kind| {
            let last_s = kinds
                .iter()
                .filter(|other| other.name == kind.name)
                .map(|other| other.last_s)
                .fold(0.0, f64::max);
            kind.access > Access::Session
                && has_stopped(kind.count.saturating_sub(kind.during_faults), last_s)
        });
        let mut names = Vec::from_iter(stopped.map(|kind| &*kind.name).take(MAX_NAMED));
        names.dedup();
        (!names.is_empty()).then(|| format!("`{caller}` no longer calls `{}`.", names.join("`, `")))
    });
    let is_observed = |service: &String| {
        run.calls.counts.iter().any(|kind| [&kind.caller, &kind.callee].contains(&service))
    };
    let by_logs = logs.iter().filter(|log| !is_observed(&log.service)).filter_map(
        |Unusual { service, earlier, last, .. }| match (*last)? {
            (at_s, _) if has_stopped(*earlier, at_s) => {
                Some(format!("`{service}` has gone silent: its log ends at {at_s:.1} s."))
            }
            (at_s, severity)
                if at_s >= fault_s && severity > Severity::Routine && loaded_s - at_s >= MIN_SILENCE.1 =>
            {
                Some(format!("The log of `{service}` has been silent since its error at {at_s:.1} s."))
            }
            _ => None,
        },
    );
    by_calls.chain(by_logs).collect()
}
