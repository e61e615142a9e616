//! Limits on flows.

use loadgen_scenario::{Implied, Limit, Metric, OutcomeKind, Scenario};

use super::{LimitReport, Measured, Population, Stalls};
use crate::{Operation, statistics::Precision};

/// Measures a limit on these flows, if it is about a flow.
pub fn measure<'a>(
    limit: &Limit,
    flows: impl Iterator<Item = &'a Operation>,
    scenario: &Scenario,
    stalls: &Stalls,
) -> Option<Measured> {
    let kind = limit.operation.filter(|kind| scenario.load.flows.contains_key(kind))?;
    let own = flows.filter(|flow| flow.kind == kind).copied();
    Some(Population::of_scenario(own, scenario, stalls, Precision::Exact).measure(limit))
}

/// Leaves undecided what shed flows may have broken, if the users were too few even for the system at its quickest.
pub fn excuse_lack_of_users(reports: &mut [LimitReport], flows: &[Operation], scenario: &Scenario) {
    let per_request_s = flows.iter().filter_map(|flow| {
        Some(flow.latency_ns()? as f64 / 1e9 / scenario.load.flows.get(&flow.kind)?.steps.len() as f64)
    });
    let count = |outcome| flows.iter().filter(|flow| flow.outcome == outcome).count();
    // If the system has failed more flows than were shed, that is the main cause.
    if count(OutcomeKind::Shed) <= count(OutcomeKind::Failed) + count(OutcomeKind::Unknown)
        || !per_request_s.reduce(f64::min).is_some_and(|quickest| scenario.load.is_short_of_users(quickest))
    {
        return;
    }
    for report in reports.iter_mut().filter(|report| !report.holds && !report.undecided) {
        let metric =
            scenario.pass.limits.iter().find(|limit| limit.text == report.text).map(|limit| limit.metric);
        if matches!(metric, Some(Metric::OkRatio | Metric::Count(OutcomeKind::Ok)))
            || matches!(report.implied, Some(Implied::HalfAnswered | Implied::Recovered))
        {
            report.undecided = true;
            report.shown.push_str(", but there were too few users for this rate");
        }
    }
}
