//! Says which services have gone silent, by their calls or else by their logs.

use std::collections::BTreeMap;

use loadgen_calls::Access;
use loadgen_record::{
    calls::CallCount,
    read::{RunDirectory, message::Severity, unusual::Unusual},
};
use loadgen_scenario::fault::CLIENTS;

/// A silence counts if this many calls or lines were to be expected in it, and it has lasted this long, s.
const MIN_EXPECTED: f64 = 6.0;
const MIN_SILENCE_S: f64 = 1.0;
/// How many calls of a service are named.
const MAX_NAMED: usize = 4;

/// How often something has happened, and when it last did, s.
#[derive(Clone, Copy, Default)]
struct Activity {
    count: u64,
    last_s: f64,
}

impl Activity {
    fn add(&mut self, kind: &CallCount) {
        self.count += kind.count.saturating_sub(kind.during_faults);
        self.last_s = self.last_s.max(kind.last_s);
    }

    fn has_stopped(self, run: &RunDirectory, fault_s: f64, until_s: f64) -> bool {
        // Work comes with requests, so the time in which Veil has paused the load does not count.
        let work = |from_s: f64, to_s: f64| match run.rows() {
            rows if rows.last().is_none() => to_s - from_s,
            rows => rows.due_between(from_s, to_s).iter().count() as f64,
        };
        let expected = self.count as f64 * work(self.last_s, until_s.max(self.last_s))
            / work(0.0, self.last_s.max(fault_s)).max(1.0);
        self.count > 1 && until_s - self.last_s >= MIN_SILENCE_S && expected >= MIN_EXPECTED
    }
}

/// A sentence for each such service, after a fault at `fault_s`.
pub(super) fn remarks(run: &RunDirectory, logs: &[Unusual], fault_s: f64) -> Vec<String> {
    let loaded_s = run.rows().last().map_or(run.end_s(), |last| last.due_s());
    let (mut made, mut received) =
        (BTreeMap::<&str, Vec<&CallCount>>::new(), BTreeMap::<&str, Activity>::new());
    for kind in &run.calls.counts {
        made.entry(&kind.caller).or_default().push(kind);
        received.entry(&kind.callee).or_default().add(kind);
    }
    let by_calls = made.iter().filter(|(caller, _)| **caller != CLIENTS).filter_map(|(caller, kinds)| {
        let asked_s = received.get(caller).map(|calls| calls.last_s);
        let (mut all, mut by_name) = (Activity::default(), BTreeMap::<&str, Activity>::new());
        for kind in kinds {
            all.add(kind);
            if kind.access > Access::Session {
                by_name.entry(&kind.name).or_default().add(kind);
            }
        }
        if all.has_stopped(run, fault_s, asked_s.unwrap_or(run.end_s())) {
            let CallCount { callee, name, last_s, .. } =
                kinds.iter().find(|kind| kind.last_s == all.last_s)?;
            return Some(format!(
                "`{caller}` has gone silent. Its last call was `{name}` to `{callee}`, at {last_s:.1} s."
            ));
        }
        by_name.retain(|_, calls| calls.has_stopped(run, fault_s, asked_s.unwrap_or(loaded_s).min(loaded_s)));
        let names = Vec::from_iter(by_name.into_keys().take(MAX_NAMED)).join("`, `");
        (!names.is_empty()).then(|| format!("`{caller}` no longer calls `{names}`."))
    });
    let unobserved =
        logs.iter().filter(|log| !made.contains_key(&*log.service) && !received.contains_key(&*log.service));
    let by_logs = unobserved.filter_map(|Unusual { service, earlier, last, .. }| match (*last)? {
        (at_s, _) if (Activity { count: *earlier, last_s: at_s }).has_stopped(run, fault_s, loaded_s) => {
            Some(format!("`{service}` has gone silent: its log ends at {at_s:.1} s."))
        }
        (at_s, severity)
            if at_s >= fault_s && severity > Severity::Routine && loaded_s - at_s >= MIN_SILENCE_S =>
        {
            Some(format!("The log of `{service}` has been silent since its error at {at_s:.1} s."))
        }
        _ => None,
    });
    by_calls.chain(by_logs).collect()
}
