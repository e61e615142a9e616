//! Conditions that every run must meet to pass, so that a run without evidence does not pass.

use loadgen_judge::limits::Condition;
use loadgen_record::{
    limit::{LATEST_MS, Stalls},
    quantity::time,
    read::{RunDirectory, Unrecorded, totals::Totals},
    statistics::milliseconds,
};
use loadgen_scenario::Implied;

use super::{
    LimitReport,
    answered::{at_the_end, every_stage, expects_few_errors, few_errors, half_answered},
};
use crate::failover::{Again, Failover, Recover};

/// The text of the limit on the end of the load.
const AT_THE_END: &str = "every kind of operation was answered at the end";

/// Evaluates the implied limits of a run, in the order of reports, except those that the scenario disables.
pub(super) fn evaluate(run: &RunDirectory, failovers: &[Failover], stalls: &Stalls) -> Vec<LimitReport> {
    let mut reports = Vec::new();
    // They are all about requests.
    if run.scenario.runs_commands() {
        return reports;
    }
    for implied in Implied::ALL.into_iter().filter(|implied| run.scenario.pass.implied.contains(implied)) {
        let mut add = |text: &str, found: Condition| reports.push(found.report(implied, text));
        match implied {
            Implied::EveryStage => add(
                "every stage answered something",
                Condition::beside_stalls(stalls, |stalls| every_stage(run, stalls)),
            ),
            Implied::Recovered => {
                if !run.scenario.faults.is_empty() {
                    add("service answered again after every healed fault", recovered(run, failovers));
                }
                add(
                    AT_THE_END,
                    Condition::beside_stalls(stalls, |stalls| at_the_end(run, failovers, stalls)),
                );
            }
            Implied::HalfAnswered => {
                add(
                    "success_rate >= 0.5",
                    Condition::beside_stalls(stalls, |stalls| half_answered(run, failovers, stalls)),
                );
            }
            Implied::FewErrors if expects_few_errors(&run.scenario) => {
                add(
                    "the error rate is not clearly above 1 %",
                    Condition::beside_stalls(stalls, |stalls| few_errors(run, stalls)),
                );
            }
            Implied::FewErrors => {}
            Implied::WholeHistory => add("no part of the history is missing", whole_history(run)),
            Implied::InTime => add("the load generator was in time", in_time(run)),
        }
    }
    reports
}

/// Operations were answered again after every healed fault, as far as there was time to observe it. Faults that lasted
/// until the end of the load, or after which there were no operations, are ignored. How long it took does not matter
/// here: that is the subject of *recover* and of explicit limits, and other processes of the machine also slow down a
/// cluster.
fn recovered(run: &RunDirectory, failovers: &[Failover]) -> Condition {
    let end_s = run.end_s();
    let counts = |fault: &&Failover| {
        fault.healed_s.is_some_and(|healed_s| healed_s < end_s || fault.recover.ms().is_none())
    };
    let is_answered = |fault: &&Failover| fault.again == Again::Answered;
    let healed: Vec<&Failover> = failovers.iter().filter(counts).collect();
    if healed.is_empty() {
        let shown = "no fault was healed during the load".to_owned();
        return Condition { holds: true, unseen: false, value: None, shown, samples: 0 };
    }
    // Good service before the heal says nothing about the heal.
    let is_after = |fault: &&Failover| fault.settle.ms().is_some() || is_answered(fault);
    let (unasked, asked): (Vec<&Failover>, Vec<&Failover>) =
        healed.into_iter().partition(|fault| fault.again == Again::NobodyAsked && !is_after(fault));
    let never: Vec<&&Failover> =
        asked.iter().filter(|fault| fault.settle == Recover::Never && !is_answered(fault)).collect();
    let after = asked.iter().filter(|fault| is_after(fault)).count();
    let slower = asked.iter().filter(|fault| fault.settle == Recover::Never).count() - never.len();
    let open = asked.len() - never.len() - after;
    let mut shown = format!("{after} of {}", asked.len());
    if slower > 0 {
        shown.push_str(&format!(", {slower} of them slower than before"));
    }
    if open > 0 {
        shown.push_str(&format!(", {open} not seen for long enough"));
    }
    if !unasked.is_empty() {
        shown.push_str(&format!(", and no requests followed {} more", unasked.len()));
    }
    if let Some(first) = never.first() {
        let name = format!("fault {}: {} of {}", first.index, first.kind, first.victim());
        shown.push_str(&format!("; not after {name}"));
    }
    Condition {
        holds: never.is_empty() && (after > 0 || asked.is_empty()),
        // There was no time for any of them.
        unseen: never.is_empty(),
        value: Some(after as f64),
        shown,
        samples: asked.len() as u64,
    }
}

/// The history is as complete as when it was recorded. Missing parts prove nothing against the cluster.
fn whole_history(run: &RunDirectory) -> Condition {
    let records = run.manifest.history.as_ref().map_or(0, |history| history.whole.records);
    let unrecorded = run.lacks(Unrecorded::HistorySize).then(|| "its size was not recorded".to_owned());
    let doubt = run.history_flaw.clone().or(unrecorded);
    Condition {
        holds: doubt.is_none(),
        unseen: true,
        value: None,
        shown: doubt.unwrap_or_else(|| format!("{records} records, all intact")),
        samples: records,
    }
}

/// The load generator was on time. If it was late, it has measured itself, which proves nothing against the cluster.
pub(super) fn in_time(run: &RunDirectory) -> Condition {
    let Totals { sent: samples, max_send_error_ns, .. } = run.totals();
    let sent = milliseconds(max_send_error_ns);
    // The run connects generators, faults and nodes, so its own stalls count too.
    let stood_still = run.manifest.stood_still_s.unwrap_or(0.0) * 1e3;
    let latest = sent.max(stood_still);
    let mut shown = format!("max lag {}", time(sent));
    if stood_still > LATEST_MS {
        shown.push_str(&format!(", and the test runner stalled for {}", time(stood_still)));
    }
    Condition { holds: latest <= LATEST_MS, unseen: true, value: Some(latest), shown, samples }
}
