//! The limits of release facbc0a. They are today's, but for all kinds of operations together.

use evaluation_run::{History, Operation, RunDirectory};
use loadgen_scenario::{Comparison, Implied, Limit, Metric, OperationKind, OutcomeKind, Window};

use crate::{
    failover::analyse_until_good,
    limit::{AT_THE_END, LimitReport, measure_all},
};

pub(super) const RULES: &str = "facbc0a. Not checked: each kind of operation alone, outages after the first good \
     second, the end of the load, timeouts in latencies, and whether required checks examined anything";

pub(super) fn limits(run: &RunDirectory) -> Vec<LimitReport> {
    let pooled = changed(run, |operation| operation.kind = OperationKind::View.into());
    let failovers = analyse_until_good(&pooled);
    let mut reports = measure_all(&pooled, &failovers);
    let latencies = measure_all(&changed(run, without_timeout), &failovers);
    let written = &run.scenario.pass.limits;
    for ((limit, report), latency) in written.iter().zip(&mut reports).zip(latencies) {
        if matches!(limit.metric, Metric::Latency { .. }) {
            *report = latency;
        }
    }
    let is_replaced = written.iter().any(demands_half);
    reports.retain(|report| {
        report.text != AT_THE_END && !(is_replaced && report.implied == Some(Implied::HalfAnswered))
    });
    // A generator that was late may have broken any limit.
    if reports.iter().any(|report| report.implied == Some(Implied::InTime) && !report.holds) {
        for report in reports.iter_mut().filter(|report| !report.holds && !report.undecided) {
            report.undecided = true;
            report.shown.push_str(", but the load generator was late");
        }
    }
    reports
}

/// Keeps an operation that was not answered out of latencies.
pub(super) fn without_timeout(operation: &mut Operation) {
    if operation.outcome != OutcomeKind::Ok {
        operation.outcome = OutcomeKind::Shed;
    }
}

/// What limits need of a run, with changed operations.
fn changed(run: &RunDirectory, change: impl Fn(&mut Operation)) -> RunDirectory {
    let mut history = History { operations: run.history.operations.clone(), ..History::default() };
    history.operations.iter_mut().for_each(change);
    let (scenario, manifest) = (run.scenario.clone(), run.manifest.clone());
    let mut changed = RunDirectory {
        history_flaw: run.history_flaw.clone(),
        ..RunDirectory::from_parts(scenario, manifest, history, run.events.clone(), Vec::new(), None)
    };
    changed.has_earlier_rules = true;
    changed
}

fn demands_half(limit: &Limit) -> bool {
    let is_lower = !matches!(limit.comparison, Comparison::Less | Comparison::AtMost);
    limit.metric == Metric::OkRatio && limit.window == Window::Measured && is_lower && limit.value >= 0.5
}
