//! The findings of trials: the system did not get back to its steady state.

use evaluation_run::RunDirectory;
use loadgen_record::trials::{State, TrialRecord};

use super::{Finding, Kind, Member, Rule, Variant};
use crate::failover::{Failover, words::fault_name};

/// Only the last trial of a run can have failed.
pub(super) fn unsteady(run: &RunDirectory, failovers: &[Failover]) -> Option<Finding> {
    let last @ TrialRecord { subject, detail, .. } = run.trials.last()?;
    let members = Vec::from_iter(last.node.map(|id| Member::of(run, id)));
    let place = members.first().map(|member| format!(" at {}", run.label(member.id))).unwrap_or_default();
    let faults = failovers.iter().filter(|fault| last.fault_numbers().contains(&fault.index));
    let moment = match &Vec::from_iter(faults.map(fault_name))[..] {
        [] => "without a fault".to_owned(),
        names => format!("{:.0} s after the {}", last.ended_s - last.healed_s, names.join(" and the ")),
    };
    let (kind, what) = match last.state {
        // These have findings of their own.
        State::Steady | State::Violated | State::Interrupted => return None,
        State::NotReady => (Kind::Undecided, format!("did not work{place} even before the first fault")),
        State::Unknown => (Kind::Undecided, format!("had no result{place} {moment}")),
        State::Failing | State::Unanswered | State::Overloaded => {
            (Kind::NotRecovered, format!("keeps failing{place} {moment}"))
        }
    };
    Some(Finding {
        variant: Some(Variant::Request(subject.clone())),
        members,
        span_s: Some((last.healed_s, last.ended_s)),
        evidence: vec![detail.clone()],
        ..Finding::new(kind, Rule::Steady, format!("{subject} {what}: {detail}"))
    })
}

/// Names the trial of a finding.
pub(super) fn attribute(run: &RunDirectory, finding: &mut Finding) {
    finding.trial = match (finding.fault, finding.span_s) {
        _ if matches!(finding.kind, Kind::Leak | Kind::Limit) => None,
        (Some(fault), _) => run.trials.iter().position(|trial| trial.fault_numbers().contains(&fault)),
        (None, Some((from_s, _))) => run.trials.iter().rposition(|trial| trial.began_s <= from_s.max(0.0)),
        (None, None) => None,
    };
    // A checker knows best whether a fault was near.
    if !matches!(finding.rule, Rule::Check(_)) {
        finding.fault = finding.fault.or_else(|| run.trials[finding.trial?].fault_numbers().next_back());
    }
}
