//! Limits on flows, and those that a lack of users or memory in the load generator has broken.

use loadgen_scenario::{Implied, Limit, Metric, OutcomeKind, Scenario};

use super::{LimitReport, Measured, Population, Range, Stalls};
use crate::{
    Operation,
    quantity::counted,
    statistics::Precision,
    table::Rows,
    traffic::{Traffic, is_cut_off},
};

/// Measures a limit on the flows that are due, if it is about a flow. Those that were cut off might have ended in any way.
pub fn measure(
    limit: &Limit,
    flows: Rows<'_, Operation>,
    is_due: impl Fn(&Operation) -> bool,
    scenario: &Scenario,
    stalls: &Stalls,
    precision: Precision,
) -> Option<Measured> {
    let kind = limit.operation.filter(|kind| scenario.load.flows.contains_key(kind))?;
    let own = || flows.iter().filter(|flow| flow.kind == kind && is_due(flow));
    let assuming = |end: Option<(OutcomeKind, i64)>| {
        let ended = own().filter_map(|flow| match is_cut_off(&flow) {
            true => end.map(|(outcome, wait_ns)| {
                Operation::new(kind, outcome, flow.due_ns, Some(flow.due_ns), Some(flow.due_ns + wait_ns))
            }),
            false => Some(flow),
        });
        Population::of_scenario(ended, scenario, stalls, precision).measure(limit)
    };
    let (finished, cut_off) = (assuming(None), own().filter(is_cut_off).count() as u64);
    if cut_off == 0 {
        return Some(finished);
    }
    let note = format!("the end of the run cut off {}", counted(cut_off, "flow"));
    let Measured::Between { mut value, shown, samples } = finished else {
        return Some(Measured::Undecided(note));
    };
    for end in [
        (OutcomeKind::Ok, 0),
        (OutcomeKind::Failed, 0),
        (OutcomeKind::Unknown, scenario.load.timeout.as_nanos() as i64),
    ] {
        if let Measured::Between { value: Range { least, most, own }, .. } = assuming(Some(end)) {
            value =
                Range { least: value.least.min(least), most: value.most.max(most), own: value.own.min(own) };
        }
    }
    Some(Measured::Between { value, shown: format!("{shown}, and {note}"), samples })
}

/// Leaves undecided what shed flows may have broken, if the users were too few even for the system at its quickest.
pub fn excuse_lack_of_users(reports: &mut [LimitReport], flows: Rows<'_, Operation>, scenario: &Scenario) {
    let per_request_s = flows.iter().filter_map(|flow| {
        Some(flow.latency_ns()? as f64 / 1e9 / scenario.load.flows.get(&flow.kind)?.steps.len() as f64)
    });
    let count = |outcome| flows.iter().filter(|flow| flow.outcome == outcome && !is_cut_off(flow)).count();
    // A step that repeats occupies its user for longer than its requests show.
    let varies = scenario.load.flows.values().any(|flow| flow.varies);
    // If the system has failed more flows than were shed, that is the main cause.
    if count(OutcomeKind::Shed) <= count(OutcomeKind::Failed) + count(OutcomeKind::Unknown)
        || !per_request_s
            .reduce(f64::min)
            .is_some_and(|quickest| varies || scenario.load.is_short_of_users(quickest))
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
