//! The findings of trials: the system did not get back to its steady state.

use loadgen_record::trials::{State, Unsteady};

use crate::{Finding, Kind, Observations, Rule, Variant};

/// Only the last trial of a run can have failed.
pub(super) fn unsteady(run: &Observations) -> Vec<Finding> {
    let last = run.trials.last();
    // Earlier releases recorded only the first, with its trial.
    let first = last
        .filter(|_| run.unsteady.is_empty())
        .map(|last| Unsteady { node: last.node, ..Unsteady::new(last.state, &last.subject, &last.detail) });
    let moment = last.map_or("after the last heal".to_owned(), |last| {
        let faults = run.faults.iter().filter(|fault| last.fault_numbers().contains(&fault.index));
        match &Vec::from_iter(faults.map(|fault| &*fault.name))[..] {
            [] => "without a fault".to_owned(),
            names => format!("{:.0} s after the {}", last.ended_s - last.healed_s, names.join(" and the ")),
        }
    });
    let findings =
        run.unsteady.iter().chain(&first).filter_map(|one @ Unsteady { subject, detail, .. }| {
            let place = one.node.map(|id| format!(" at {}", run.label(id))).unwrap_or_default();
            let (kind, what) = match one.state {
                // These have findings of their own.
                State::Steady | State::Violated | State::Interrupted => return None,
                State::NotReady => {
                    (Kind::Undecided, format!("did not work{place} even before the first fault"))
                }
                State::Unknown if one.requests > 0 => {
                    (Kind::Undecided, format!("was not seen to work as before{place} {moment}"))
                }
                State::Unknown => (Kind::Undecided, format!("had no result{place} {moment}")),
                State::Slow => (Kind::NotRecovered, format!("is still slow{place} {moment}")),
                State::Failing | State::Unanswered | State::Overloaded => {
                    (Kind::NotRecovered, format!("keeps failing{place} {moment}"))
                }
            };
            let variant = if one.state == State::Slow { Variant::Slow } else { Variant::Request };
            Some(Finding {
                variant: Some(variant(subject.clone())),
                members: Vec::from_iter(one.node.map(|id| run.member(id))),
                span_s: last.map(|last| (last.healed_s, last.ended_s)),
                evidence: vec![detail.clone()],
                unsteady: Some(one.clone()),
                ..Finding::new(kind, Rule::Steady, format!("{subject} {what}: {detail}"))
            })
        });
    findings.collect()
}

/// Names the trial of a finding.
pub(super) fn attribute(run: &Observations, finding: &mut Finding) {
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
