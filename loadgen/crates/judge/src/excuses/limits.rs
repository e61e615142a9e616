//! The evidence that the test itself may have broken a limit. Each function returns what to add to the measured value.

use loadgen_record::{
    Operation,
    interruption::Cause,
    limit::{LimitReport, Stalls},
    quantity::counted,
    table::Rows,
    traffic::{Traffic, is_cut_off},
};
use loadgen_scenario::{Comparison, Implied, Limit, Metric, OutcomeKind, Scenario};

/// What else may have broken the limits of a run.
pub struct Circumstances<'a> {
    /// What was to happen.
    pub scenario: &'a Scenario,
    /// Why the run ended early, or strayed from that.
    pub interruption: Option<Cause>,
    /// The flows of the load.
    pub flows: Rows<'a, Operation>,
    /// What the load generators have measured of their requests.
    pub traffic: &'a Traffic,
    /// The stalls of the machine.
    pub stalls: &'a Stalls,
    /// The longest delay of a load generator or the run.
    pub latest_ms: f64,
    /// How many requests were in flight when the recording ended.
    pub in_flight: usize,
    /// If there were any, the limits if those had succeeded.
    pub at_best: &'a [LimitReport],
    /// See [`starvation`](super::starvation).
    pub starvation: Option<f64>,
}

/// A limit that is not met, in its run.
pub(super) struct Broken<'a> {
    pub(super) run: &'a Circumstances<'a>,
    /// `None` if it is implied.
    pub(super) limit: Option<&'a Limit>,
    pub(super) report: &'a LimitReport,
    pub(super) at_best: Option<&'a LimitReport>,
}

/// Delays cause neither too many successes nor too few failures, although leaving out operations may satisfy such a limit.
pub(super) fn delays_can_break(limit: &Limit, value: Option<f64>) -> bool {
    let more_is_better = matches!(limit.metric, Metric::Count(OutcomeKind::Ok) | Metric::SuccessRate);
    match limit.comparison {
        Comparison::Less | Comparison::AtMost => !more_is_better,
        Comparison::AtLeast | Comparison::Greater => more_is_better,
        Comparison::Equal => {
            value.is_none_or(|value| value == limit.value || (value < limit.value) == more_is_better)
        }
    }
}

pub(super) fn too_few_users(Broken { run, limit, report, .. }: &Broken) -> Option<String> {
    let Circumstances { flows, scenario: Scenario { load, .. }, .. } = run;
    let counts_successes =
        matches!(limit.map(|limit| limit.metric), Some(Metric::SuccessRate | Metric::Count(OutcomeKind::Ok)))
            || matches!(
                report.implied,
                Some(Implied::HalfAnswered | Implied::FewErrors | Implied::Recovered)
            );
    let per_request_s = flows.iter().filter_map(|flow| {
        Some(flow.latency_ns()? as f64 / 1e9 / load.flows.get(&flow.kind)?.steps.len() as f64)
    });
    let count = |outcome| flows.iter().filter(|flow| flow.outcome == outcome && !is_cut_off(flow)).count();
    // A step that repeats occupies its user for longer than its requests show.
    let varies = load.flows.values().any(|flow| flow.varies);
    // If the system has failed more flows than were shed, that is the main cause.
    (counts_successes
        && count(OutcomeKind::Shed) > count(OutcomeKind::Failed) + count(OutcomeKind::Unknown)
        && per_request_s.reduce(f64::min).is_some_and(|quickest| varies || load.is_short_of_users(quickest)))
    .then(|| ", but there were too few users for this rate".to_owned())
}

fn unread_responses(Broken { run, limit, report, .. }: &Broken) -> Option<String> {
    let unread: u64 = run.traffic.timings.iter().map(|one| one.unread).sum();
    let holds_if_read = limit.zip(report.value).is_none_or(|(limit, value)| {
        let (samples, unread) = (report.samples as f64, unread as f64);
        let best = match limit.metric {
            Metric::SuccessRate => (((value * samples).round() + unread) / samples).min(1.0),
            Metric::Count(OutcomeKind::Ok) => value + unread,
            Metric::Count(OutcomeKind::Unknown) => (value - unread).max(0.0),
            Metric::Count(OutcomeKind::Failed) | Metric::Elections | Metric::Resource(_) => return false,
            _ => return true,
        };
        limit.comparison.holds(best, limit.value)
    });
    (unread > 0 && holds_if_read).then(|| {
        format!(", but the load generator lacked the memory to read {} in time", counted(unread, "response"))
    })
}

fn defective_client(Broken { run, .. }: &Broken) -> Option<String> {
    let is_defect = matches!(run.interruption?, Cause::GeneratorFailed | Cause::ClientFailed);
    (is_defect && run.scenario.operation_names().own().len() > 0).then(String::new)
}

/// A run is only aborted once the count can no longer be reached.
fn ended_early(Broken { run, limit, report, .. }: &Broken) -> Option<String> {
    let Limit { metric, comparison, value, .. } = (*limit)?;
    let is_count = matches!(metric, Metric::Count(_) | Metric::Elections | Metric::Distinguishable);
    let can_grow = report.value? <= *value && *comparison != Comparison::Less;
    (run.interruption? != Cause::Aborted && is_count && can_grow).then(String::new)
}

fn still_in_flight(Broken { run, at_best, .. }: &Broken) -> Option<String> {
    at_best
        .is_some_and(|best| best.holds || best.undecided)
        .then(|| format!(", but {} were still in flight when the recording ended", run.in_flight))
}

pub(super) fn not_measured(case: &Broken) -> Option<String> {
    [unread_responses, defective_client, ended_early, still_in_flight]
        .iter()
        .find_map(|grounds| grounds(case))
}
