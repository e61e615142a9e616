//! Conditions that every run must meet to pass, so that a run without evidence does not pass.

use loadgen_judge::service::recorded::{self, Condition};
use loadgen_record::{
    limit::{LATEST_MS, Stalls},
    quantity::time,
    read::{RunDirectory, Unrecorded, totals::Totals},
    statistics::milliseconds,
};
use loadgen_scenario::{Implied, Scenario};

use super::LimitReport;

/// Evaluates the implied limits of a run, in the order of reports, except those that the scenario disables.
pub(super) fn evaluate(run: &RunDirectory, stalls: &Stalls) -> Vec<LimitReport> {
    let Scenario { pass, faults, .. } = &run.scenario;
    let has_tolerance = pass.error_tolerance.or(pass.latency_tolerance).is_some() && !faults.is_empty();
    let applies = |implied: &Implied| match implied {
        // They are all about requests.
        _ if run.scenario.runs_commands() => false,
        // Trials wait for each recovery themselves.
        Implied::Recovered => run.trials.is_empty() && (has_tolerance || pass.implied.contains(implied)),
        Implied::FewErrors => recorded::expects_few_errors(&run.scenario) && pass.implied.contains(implied),
        _ => pass.implied.contains(implied),
    };
    let serves = |test: fn(&RunDirectory, &Stalls) -> Condition| {
        Condition::beside_stalls(stalls, |stalls| test(run, stalls))
    };
    let reports = Implied::ALL.into_iter().filter(applies).map(|implied| {
        let (text, condition) = match implied {
            Implied::EveryStage => ("every stage answered something", serves(recorded::every_stage)),
            Implied::Recovered if faults.is_empty() => {
                ("every kind of operation was answered at the end", serves(recorded::recovered))
            }
            Implied::Recovered => (
                "service answered again after every healed fault, and at the end",
                serves(recorded::recovered),
            ),
            Implied::HalfAnswered => ("success_rate >= 0.5", serves(recorded::half_answered)),
            Implied::FewErrors => ("the error rate is not clearly above 1 %", serves(recorded::few_errors)),
            Implied::WholeHistory => ("no part of the history is missing", whole_history(run)),
            Implied::InTime => ("the load generator was in time", in_time(run)),
        };
        condition.report(implied, text)
    });
    reports.collect()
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
