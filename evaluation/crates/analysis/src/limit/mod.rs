//! Evaluates the limits that a scenario sets, and those that it implies.

mod faults;
mod implied;

mod windows;

use std::cell::OnceCell;

pub use loadgen_judge::limits::MAX_STALLED_SHARE;
use loadgen_judge::{
    excuses::{self, Circumstances},
    limits::{Exclusions, compare},
};
pub use loadgen_record::limit::LimitReport;
use loadgen_record::{
    limit::{LATEST_MS, Population, Stalls, flows, unstalled_elections},
    read::{Operation, RunDirectory},
};
use loadgen_scenario::{Limit, Metric, OutcomeKind, Window};

pub use self::windows::Windows;
use self::{
    faults::{Delays, distinguishable, fault_figure, quantile_of_faults},
    windows::Lateness,
};
use crate::failover::Failover;

/// Evaluates the scenario's limits, followed by those that it implies.
pub fn evaluate(run: &RunDirectory, failovers: &[Failover]) -> Vec<LimitReport> {
    evaluate_with(run, failovers, starvation(run))
}

/// The limits of a run whose nodes other programs starved of CPU time, without that excuse. `None` for any other run.
pub fn unexcused_if_starved(run: &RunDirectory, failovers: &[Failover]) -> Option<Vec<LimitReport>> {
    starvation(run).map(|_| evaluate_with(run, failovers, None))
}

fn starvation(run: &RunDirectory) -> Option<f64> {
    excuses::starvation(&run.recordings(), run.rows())
}

fn evaluate_with(run: &RunDirectory, failovers: &[Failover], starvation: Option<f64>) -> Vec<LimitReport> {
    let mut reports = measure_all(run, failovers);
    if reports.iter().all(|report| report.holds || report.undecided) {
        return reports;
    }
    let is_in_flight = |operation: &Operation| operation.sent_ns().is_some() && operation.done_ns().is_none();
    let in_flight = run.all_rows().iter().filter(is_in_flight).count();
    let mut at_best = (in_flight > 0).then(|| {
        let end_ns = run.all_rows().iter().filter_map(|one| one.done_ns().or(one.sent_ns())).max();
        let answered =
            |one: Operation| Operation::new(one.kind, OutcomeKind::Ok, one.due_ns, one.sent_ns(), end_ns);
        measure_all(
            &run.with_operations(|one| if is_in_flight(&one) { answered(one) } else { one }),
            failovers,
        )
    });
    let circumstances = Circumstances {
        scenario: &run.scenario,
        interruption: run.manifest.interruptions.first().map(|first| first.cause),
        flows: run.flows.rows(),
        traffic: &run.traffic,
        stalls: &run.stalls(),
        latest_ms: implied::in_time(run).value.unwrap_or_default(),
        in_flight,
        at_best: &[],
        starvation: None,
    };
    let at_best = at_best.get_or_insert_default();
    excuses::doubt_limits(&circumstances, at_best);
    excuses::doubt_limits(&Circumstances { at_best, starvation, ..circumstances }, &mut reports);
    reports
}

/// Measures every limit, without regard to an early end or a late load generator.
fn measure_all(run: &RunDirectory, failovers: &[Failover]) -> Vec<LimitReport> {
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
            Metric::SuccessRate | Metric::Count(_) | Metric::Latency { .. } | Metric::Resource(_) => {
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
        run.resources().measure(limit).map_or_else(of_load, |measured| compare(limit, measured, false))
    });
    // A long pause of the load generator may also break an implied limit.
    let stalls = if stalls.locates(LATEST_MS) { stalls.with_pauses() } else { stalls };
    written.chain(implied::evaluate(run, &stalls)).collect()
}

#[cfg(test)]
mod tests;
