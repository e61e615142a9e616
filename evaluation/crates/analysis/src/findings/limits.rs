//! The findings of limits, written and implied.

use evaluation_run::RunDirectory;
use loadgen_scenario::{Implied, Metric};

use super::{Finding, Kind, Rule, Variant};
use crate::{
    failover::{Again, Failover, Recover, words::fault_name},
    limit::{LimitReport, Windows},
};

pub(super) fn not_met(run: &RunDirectory, failovers: &[Failover], report: &LimitReport) -> Option<Finding> {
    let LimitReport { text, implied, shown, .. } = report;
    let kind = loadgen_judge::rules::kind_of_limit(report)?;
    let what = match kind {
        Kind::HistoryMissing => "the history is incomplete".to_owned(),
        Kind::GeneratorLate => "the load generator fell behind".to_owned(),
        Kind::Undecided => format!("limit {text:?} could not be decided"),
        _ => format!("limit {text:?} is not met"),
    };
    let rule = Rule::Limit { text: text.clone(), implied: *implied };
    let mut finding =
        Finding { evidence: vec![shown.clone()], ..Finding::new(kind, rule, format!("{what}: {shown}")) };
    // The user has set no such limit.
    finding.title = match (kind, implied) {
        (Kind::Unavailable, Some(Implied::HalfAnswered)) => {
            Some(format!("fewer than half of the requests succeeded: {shown}"))
        }
        (Kind::Unavailable, _) => Some(format!("requests never succeeded in a stage of the load: {shown}")),
        (Kind::NotRecovered, _) => Some(match unrecovered(failovers) {
            Some(fault) => format!(
                "the service did not recover from the {} at {:.1} s",
                fault_name(fault),
                fault.injected_s
            ),
            None => format!("the service did not keep answering: {shown}"),
        }),
        _ => None,
    };
    if kind == Kind::NotRecovered
        && unrecovered(failovers).is_some_and(|fault| fault.kind == "drop_connections")
    {
        finding.text.push_str(
            "; a heal does not restore dropped connections, so clients must time out and reconnect",
        );
    }
    if let Some(limit) =
        run.scenario.pass.limits.iter().find(|limit| implied.is_none() && limit.text == *text)
    {
        match limit.metric {
            Metric::Fault { index, .. } => finding.fault = index,
            Metric::OkRatio | Metric::Count(_) | Metric::Latency { .. } if report.samples == 0 => {
                let windows = Windows::of(run, failovers);
                let mut due = windows
                    .select(run, limit.window)
                    .chain(run.flows.rows().iter().filter(|flow| windows.contains(flow, limit.window)));
                let was_due = due.any(|operation| limit.operation.is_none_or(|kind| kind == operation.kind));
                finding.variant = (!was_due).then_some(Variant::NothingDue);
            }
            _ => {}
        }
    }
    Some(finding)
}

/// The fault from which the service did not recover. If it was down for good before, the fault at which that began.
fn unrecovered(failovers: &[Failover]) -> Option<&Failover> {
    let unanswered = || failovers.iter().filter(|fault| fault.again == Again::NotSeen);
    unanswered().find(|fault| fault.settle == Recover::Never)?;
    unanswered()
        .find(|fault| fault.settle == Recover::Never || fault.stretches().any(|one| one.stretch.is_endless()))
}

/// In a load test without faults, the error says more than the implied limits that it breaks.
pub(super) fn name_the_error(run: &RunDirectory, findings: &mut Vec<Finding>) {
    let has_names = run.scenario.cluster.custom.as_ref().is_some_and(|custom| custom.client.named.is_some());
    let Some(error) = run.history.errors.first().filter(|_| has_names && run.scenario.faults.is_empty())
    else {
        return;
    };
    let Some(rule) =
        findings.iter().find(|finding| lacks_answers(finding)).map(|finding| finding.rule.clone())
    else {
        return;
    };
    findings.retain(|finding| !lacks_answers(finding));
    let name = run.scenario.operation_name(error.operation);
    let text = format!("too many requests failed, {} of {name} with: {}", error.count, error.example);
    findings.push(Finding {
        span_s: Some((error.first_s, error.last_s)),
        evidence: vec![error.example.clone()],
        ..Finding::new(Kind::Unavailable, rule, text)
    });
}

fn lacks_answers(finding: &Finding) -> bool {
    finding.members.is_empty() && matches!(finding.kind, Kind::Unavailable | Kind::NotRecovered)
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::SyntheticRun;

    use super::*;

    #[test]
    fn a_lasting_outage_belongs_to_the_fault_at_which_it_began() {
        let mut first = crate::failover::analyse(&SyntheticRun::leader_kill().run()).remove(0);
        (first.again, first.settle) = (Again::NotSeen, Recover::Undecided { seen_ms: 100.0 });
        let second = Failover { index: 1, settle: Recover::Never, ..first.clone() };
        let mut faults = [first, second];
        assert_eq!(unrecovered(&faults).unwrap().index, 1);
        let outage = &mut faults[0].unavailable.stretch;
        (outage.open_ended, outage.to_s, outage.next_answer_s) = (true, 45.0, 45.0);
        assert_eq!(unrecovered(&faults).unwrap().index, 0);
        assert!(unrecovered(&faults[..1]).is_none());
    }
}
