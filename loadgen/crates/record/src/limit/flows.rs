//! Limits on flows, and those that a lack of users or memory in the load generator has broken.

use loadgen_scenario::{Implied, Limit, Metric, OutcomeKind, Scenario};

use super::{LimitReport, Measured, Population, Stalls};
use crate::{Operation, quantity::counted, statistics::Precision, table::Rows, traffic::Traffic};

/// Measures a limit on these flows, if it is about a flow.
pub fn measure(
    limit: &Limit,
    flows: impl Iterator<Item = Operation>,
    scenario: &Scenario,
    stalls: &Stalls,
    precision: Precision,
) -> Option<Measured> {
    let kind = limit.operation.filter(|kind| scenario.load.flows.contains_key(kind))?;
    let own = flows.filter(|flow| flow.kind == kind);
    Some(Population::of_scenario(own, scenario, stalls, precision).measure(limit))
}

/// Leaves undecided what shed flows may have broken, if the users were too few even for the system at its quickest.
pub fn excuse_lack_of_users(reports: &mut [LimitReport], flows: Rows<'_, Operation>, scenario: &Scenario) {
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

/// Leaves undecided the limits that the load generator may have broken by not reading responses in time.
pub fn excuse_unread(reports: &mut [LimitReport], traffic: &Traffic, scenario: &Scenario) {
    let unread: u64 = traffic.timings.iter().map(|one| one.unread).sum();
    for report in reports.iter_mut().filter(|report| unread > 0 && !report.holds && !report.undecided) {
        let limit = scenario.pass.limits.iter().find(|limit| limit.text == report.text);
        let is_excused = limit.zip(report.value).is_none_or(|(limit, value)| {
            // The figure if all of them had succeeded.
            let best = match limit.metric {
                Metric::OkRatio => (((value * report.samples as f64).round() + unread as f64)
                    / report.samples as f64)
                    .min(1.0),
                Metric::Count(OutcomeKind::Ok) => value + unread as f64,
                Metric::Count(OutcomeKind::Unknown) => (value - unread as f64).max(0.0),
                Metric::Count(OutcomeKind::Failed) | Metric::Elections | Metric::Resource(_) => return false,
                _ => return true,
            };
            limit.comparison.holds(best, limit.value)
        });
        if is_excused {
            report.undecided = true;
            report.shown += &format!(
                ", but the load generator lacked the memory to read {} in time",
                counted(unread, "response")
            );
        }
    }
}
