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

/// How often something has happened, and when it last did, s.
#[derive(Clone, Copy, Default)]
struct Activity(u64, f64);

impl Activity {
    fn add(&mut self, kind: &CallCount) {
        *self = Self(self.0 + kind.count.saturating_sub(kind.during_faults), self.1.max(kind.last_s));
    }

    fn has_stopped(self, fault_s: f64, until_s: f64) -> bool {
        let (silent_s, per_second) = (until_s - self.1, self.0 as f64 / self.1.max(fault_s));
        self.0 > 1 && silent_s >= MIN_SILENCE.1 && silent_s * per_second >= MIN_SILENCE.0
    }
}

/// A sentence for each such service, after a fault at `fault_s`.
pub(super) fn remarks(run: &RunDirectory, logs: &[Unusual], fault_s: f64) -> Vec<String> {
    // The load pauses while a check waits. Silence is normal then, unless a service has work of its own.
    let loaded_s = run.rows().last().map_or(run.end_s(), |last| last.due_s());
    let (mut made, mut received) =
        (BTreeMap::<&str, Vec<&CallCount>>::new(), BTreeMap::<&str, Activity>::new());
    for kind in &run.calls.counts {
        made.entry(&kind.caller).or_default().push(kind);
        received.entry(&kind.callee).or_default().add(kind);
    }
    let by_calls = made.iter().filter(|(caller, _)| **caller != CLIENTS).filter_map(|(caller, kinds)| {
        let asked_s = received.get(caller).map(|calls| calls.1);
        let (mut all, mut by_name) = (Activity::default(), BTreeMap::<&str, Activity>::new());
        for kind in kinds {
            all.add(kind);
            if kind.access > Access::Session {
                by_name.entry(&kind.name).or_default().add(kind);
            }
        }
        let is_idle_under_load = all.1 + MIN_SILENCE.1 / 2.0 < loaded_s;
        if all
            .has_stopped(fault_s, asked_s.unwrap_or(if is_idle_under_load { run.end_s() } else { loaded_s }))
        {
            let CallCount { callee, name, last_s, .. } = kinds.iter().find(|kind| kind.last_s == all.1)?;
            return Some(format!(
                "`{caller}` has gone silent. Its last call was `{name}` to `{callee}`, at {last_s:.1} s."
            ));
        }
        by_name.retain(|_, calls| calls.has_stopped(fault_s, asked_s.unwrap_or(loaded_s).min(loaded_s)));
        let names = Vec::from_iter(by_name.into_keys().take(MAX_NAMED)).join("`, `");
        (!names.is_empty()).then(|| format!("`{caller}` no longer calls `{names}`."))
    });
    let unobserved =
        logs.iter().filter(|log| !made.contains_key(&*log.service) && !received.contains_key(&*log.service));
    let by_logs = unobserved.filter_map(|Unusual { service, earlier, last, .. }| match (*last)? {
        (at_s, _) if Activity(*earlier, at_s).has_stopped(fault_s, loaded_s) => {
            Some(format!("`{service}` has gone silent: its log ends at {at_s:.1} s."))
        }
        (at_s, severity)
            if at_s >= fault_s && severity > Severity::Routine && loaded_s - at_s >= MIN_SILENCE.1 =>
        {
            Some(format!("The log of `{service}` has been silent since its error at {at_s:.1} s."))
        }
        _ => None,
    });
    by_calls.chain(by_logs).collect()
}
