//! The findings of limits, written and implied.

use loadgen_record::limit::LimitReport;
use loadgen_scenario::{Implied, Metric, fault::DropConnections};

use crate::{Finding, Kind, Observations, Rule, Variant};

/// The kind of finding that a limit is; `None` if it is met.
fn kind_of_limit(report: &LimitReport) -> Option<Kind> {
    Some(match report.implied {
        _ if report.holds => return None,
        Some(Implied::WholeHistory) => Kind::HistoryMissing,
        Some(Implied::InTime) => Kind::GeneratorLate,
        _ if report.undecided => Kind::Undecided,
        Some(Implied::EveryStage | Implied::HalfAnswered | Implied::FewErrors) => Kind::Unavailable,
        Some(Implied::Recovered) => Kind::NotRecovered,
        None => Kind::Limit,
    })
}

pub(super) fn not_met(run: &Observations) -> Vec<Finding> {
    run.limits.iter().filter_map(|report| finding(run, report)).collect()
}

fn finding(run: &Observations, report: &LimitReport) -> Option<Finding> {
    let LimitReport { text, implied, shown, .. } = report;
    let kind = kind_of_limit(report)?;
    let what = match kind {
        Kind::HistoryMissing if !run.has_history_size => "the history may be incomplete".to_owned(),
        Kind::HistoryMissing => "the history is incomplete".to_owned(),
        Kind::GeneratorLate => "the load generator fell behind".to_owned(),
        Kind::Undecided => format!("limit {text:?} could not be decided"),
        _ => format!("limit {text:?} is not met"),
    };
    let rule = Rule::Limit { text: text.clone(), implied: *implied };
    let mut finding =
        Finding { evidence: vec![shown.clone()], ..Finding::new(kind, rule, format!("{what}: {shown}")) };
    let unrecovered = run
        .unrecovered
        .filter(|_| kind == Kind::NotRecovered)
        .and_then(|(index, at_s)| Some((run.faults.iter().find(|fault| fault.index == index)?, at_s)));
    // The user has set no such limit.
    finding.title = match (kind, unrecovered) {
        (Kind::Unavailable, _) if *implied == Some(Implied::HalfAnswered) => {
            Some(format!("fewer than half of the requests succeeded: {shown}"))
        }
        (Kind::Unavailable, _) if *implied == Some(Implied::FewErrors) => {
            Some(format!("too many requests failed: {shown}"))
        }
        (Kind::Unavailable, _) => Some(format!("requests never succeeded in a stage of the load: {shown}")),
        (_, Some((fault, at_s))) => {
            Some(format!("the service did not recover from the {} at {at_s:.1} s", fault.name))
        }
        (Kind::NotRecovered, None) => Some(format!("the service did not keep answering: {shown}")),
        _ => None,
    };
    let planned = unrecovered.and_then(|(fault, _)| run.scenario.faults.get(fault.index));
    if planned.is_some_and(|fault| fault.kind.downcast::<DropConnections>().is_some()) {
        finding.text +=
            "; a heal does not restore dropped connections, so clients must time out and reconnect";
    }
    let written = run.scenario.pass.limits.iter().find(|limit| implied.is_none() && limit.text == *text);
    if let Some(Metric::Fault { index, .. }) = written.map(|limit| limit.metric) {
        finding.fault = index;
    }
    finding.variant = written.filter(|_| run.unasked_limits.contains(&&**text)).map(|_| Variant::NothingDue);
    Some(finding)
}

/// In a load test without faults, the error says more than the implied limits that it breaks.
pub(super) fn name_the_error(run: &Observations, findings: &mut Vec<Finding>) {
    let lacks_answers = |one: &Finding| {
        matches!((&one.rule, one.kind), (Rule::Limit { .. }, Kind::Unavailable | Kind::NotRecovered))
    };
    let has_names = run.scenario.cluster.has_named_requests();
    let Some(error) = run.errors.first().filter(|_| has_names && run.scenario.faults.is_empty()) else {
        return;
    };
    let Some(rule) = findings.iter().find(|one| lacks_answers(one)).map(|one| one.rule.clone()) else {
        return;
    };
    findings.retain(|one| !lacks_answers(one));
    let name = run.scenario.operation_name(error.operation);
    let text = format!("too many requests failed, {} of {name} with: {}", error.count, error.example);
    findings.push(Finding {
        span_s: Some(error.span_s),
        evidence: vec![error.example.to_owned()],
        ..Finding::new(Kind::Unavailable, rule, text)
    });
}
