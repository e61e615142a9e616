//! Evaluates the limits that a scenario sets, and those that it implies.

mod answered;
mod faults;
mod implied;
mod starved;
mod windows;

use std::cell::OnceCell;

use evaluation_run::{Operation, RunDirectory};
use loadgen_record::interruption::Cause;
pub use loadgen_record::limit::LimitReport;
use loadgen_record::limit::{Exclusions, LATEST_MS, Population, Stalls, flows, unstalled_elections};
use loadgen_scenario::OutcomeKind;
use loadgen_scenario::{Comparison, Implied, Limit, Metric, Window};

// Public because a release had it.
pub(crate) use self::implied::AT_THE_END;
pub use self::windows::Windows;
use self::{
    faults::{Delays, distinguishable, fault_figure, quantile_of_faults},
    windows::Lateness,
};
use crate::failover::Failover;

/// Evaluates the scenario's limits, followed by those that it implies.
pub fn evaluate(run: &RunDirectory, failovers: &[Failover]) -> Vec<LimitReport> {
    let mut reports = evaluate_ignoring_starvation(run, failovers);
    starved::excuse(&mut reports, run);
    reports
}

/// The limits of a run whose nodes other programs starved of CPU time, without that excuse. `None` for any other run.
pub fn unexcused_if_starved(run: &RunDirectory, failovers: &[Failover]) -> Option<Vec<LimitReport>> {
    starved::starvation(run).map(|_| evaluate_ignoring_starvation(run, failovers))
}

fn evaluate_ignoring_starvation(run: &RunDirectory, failovers: &[Failover]) -> Vec<LimitReport> {
    let mut reports = evaluate_as_recorded(run, failovers);
    let is_broken = |report: &LimitReport| !report.holds && !report.undecided;
    let is_in_flight = |operation: &Operation| operation.sent_ns().is_some() && operation.done_ns().is_none();
    if !reports.iter().any(is_broken) {
        return reports;
    }
    let in_flight = run.all_rows().iter().filter(is_in_flight).count();
    if in_flight == 0 {
        return reports;
    }
    // The recording has ended early. A limit is only broken if it would be even if all of these had been answered
    // at its end.
    let end_ns =
        run.all_rows().iter().filter_map(|operation| operation.done_ns().or(operation.sent_ns())).max();
    let at_best = run.with_operations(|operation| match is_in_flight(&operation) {
        true => {
            Operation::new(operation.kind, OutcomeKind::Ok, operation.due_ns, operation.sent_ns(), end_ns)
        }
        false => operation,
    });
    for (report, at_best) in reports.iter_mut().zip(evaluate_as_recorded(&at_best, failovers)) {
        if is_broken(report) && !is_broken(&at_best) {
            report.undecided = true;
            report
                .shown
                .push_str(&format!(", but {in_flight} were still in flight when the recording ended"));
        }
    }
    reports
}

/// Measures every limit, without regard to an early end or a late load generator.
pub(crate) fn measure_all(run: &RunDirectory, failovers: &[Failover]) -> Vec<LimitReport> {
    let (windows, stalls) = (Windows::of(run, failovers), run.stalls());
    let exclusions = Exclusions::of(&stalls);
    // For each window.
    let populations: [[OnceCell<Population>; Exclusions::COUNT]; 2] = Default::default();
    let lateness = OnceCell::new();
    let measure = |limit: &Limit, place: usize, stalls: &Stalls| {
        let is_due = |flow: &Operation| windows.contains(flow, limit.window);
        if let Some(measured) =
            flows::measure(limit, run.flows.rows(), is_due, &run.scenario, stalls, run.precision())
        {
            return measured;
        }
        let delays = || Delays { run, generator: lateness.get_or_init(|| Lateness::of(run)), stalls };
        match limit.metric {
            Metric::Fault { index, figure } => fault_figure(limit, delays(), failovers, index, figure),
            Metric::Faults { figure, quantile } => quantile_of_faults(delays(), failovers, figure, quantile),
            Metric::Elections => unstalled_elections(&run.events, stalls),
            Metric::Distinguishable => distinguishable(failovers, stalls),
            Metric::OkRatio | Metric::Count(_) | Metric::Latency { .. } | Metric::Resource(_) => {
                let operations = || windows.select(run, limit.window);
                let count = || Population::of_scenario(operations(), &run.scenario, stalls, run.precision());
                let population = &populations[usize::from(limit.window == Window::Steady)][place];
                population.get_or_init(count).measure(limit)
            }
        }
    };
    let ended_early = run.manifest.interrupted.is_some();
    let written = run.scenario.pass.limits.iter();
    let written = written.map(|limit| {
        let of_load = || exclusions.judge(limit, ended_early, |place, stalls| measure(limit, place, stalls));
        run.resources().judge(limit).unwrap_or_else(of_load)
    });
    // A long pause of the load generator may also break an implied limit.
    let stalls = if stalls.locates(LATEST_MS) { stalls.with_doubts() } else { stalls };
    written.chain(implied::evaluate(run, failovers, &stalls)).collect()
}

fn evaluate_as_recorded(run: &RunDirectory, failovers: &[Failover]) -> Vec<LimitReport> {
    let mut reports = measure_all(run, failovers);
    flows::excuse_lack_of_users(&mut reports, run.flows.rows(), &run.scenario);
    flows::excuse_unread(&mut reports, &run.traffic, &run.scenario);
    // The requests that a mistake in the scenario has failed say nothing about the service.
    let is_defect = |cause| matches!(cause, Cause::GeneratorFailed | Cause::ClientFailed);
    let has_own_requests = run.scenario.operation_names().own().len() > 0;
    if has_own_requests && run.interruptions().first().is_some_and(|first| is_defect(first.cause)) {
        for report in &mut reports {
            report.undecided |= !report.holds;
        }
    }
    // A count that is too low might have been reached later, unless the run was aborted because it could not.
    if run.interruptions().first().is_some_and(|first| first.cause != Cause::Aborted) {
        for (limit, report) in run.scenario.pass.limits.iter().zip(&mut reports) {
            let is_count =
                matches!(limit.metric, Metric::Count(_) | Metric::Elections | Metric::Distinguishable);
            let can_grow = report.value.is_some_and(|count| count <= limit.value)
                && limit.comparison != Comparison::Less;
            report.undecided |= is_count && can_grow && !report.holds;
        }
    }
    let late = reports.iter().find(|report| report.implied == Some(Implied::InTime) && !report.holds);
    let is_subtracted =
        late.and_then(|report| report.value).is_none_or(|late_ms| run.stalls().locates(late_ms));
    if is_subtracted { reports } else { doubt_if_late(reports) }
}

/// A generator that was late at an unknown time may have broken any limit.
pub(crate) fn doubt_if_late(mut reports: Vec<LimitReport>) -> Vec<LimitReport> {
    if reports.iter().any(|report| report.implied == Some(Implied::InTime) && !report.holds) {
        for report in reports.iter_mut().filter(|report| !report.holds && !report.undecided) {
            report.undecided = true;
            report.shown.push_str(", but the load generator was late");
        }
    }
    reports
}

#[cfg(test)]
mod tests;
