//! The findings of trials: the system did not get back to its steady state.

use loadgen_record::trials::{State, Unsteady};
use loadgen_scenario::fault::Capability;

use crate::{Finding, Kind, Observations, Rule, Variant, observations::InjectedFault};

/// Further calls of one type of fault are only counted.
const MAX_CALLS: usize = 3;

/// Only the last trial of a run can have failed.
pub(super) fn unsteady(run: &Observations) -> Vec<Finding> {
    let Some(last) = run.trials.last() else { return Vec::new() };
    let faults = run.faults.iter().filter(|fault| last.fault_numbers().contains(&fault.index));
    let moment = match name_once(run, faults) {
        names if names.is_empty() => "without a fault".to_owned(),
        names => format!("{:.0} s after {names}", last.ended_s - last.healed_s),
    };
    let findings = run.unsteady.iter().filter_map(|one @ Unsteady { subject, detail, .. }| {
        let place = one.node.map(|id| format!(" at {}", run.label(id))).unwrap_or_default();
        let (kind, what) = match one.state {
            // These have findings of their own.
            State::Steady | State::Violated | State::Interrupted => return None,
            State::NotReady => (Kind::Undecided, format!("did not work{place} even before the first fault")),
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
            span_s: Some((last.healed_s, last.ended_s)),
            evidence: vec![detail.clone()],
            unsteady: Some(one.clone()),
            ..Finding::new(kind, Rule::Steady, format!("{subject} {what}: {detail}"))
        })
    });
    findings.collect()
}

/// "the kill of db and the reset_call at `app -> db: COMMIT`, `app -> db: BEGIN`".
fn name_once<'a>(run: &Observations, faults: impl Iterator<Item = &'a InjectedFault>) -> String {
    let mut named = Vec::<(&str, Vec<String>)>::new();
    for fault in faults {
        let kind = run.scenario.faults.get(fault.index).map(|written| &written.kind);
        let at_call = kind.filter(|kind| kind.capability() == Capability::Calls);
        let name = at_call.map_or(&*fault.name, |kind| kind.name());
        let place = named.iter().position(|(other, _)| *other == name).unwrap_or_else(|| {
            named.push((name, Vec::new()));
            named.len() - 1
        });
        let call =
            at_call.and_then(|kind| kind.crash_point().call()).map(|point| format!("`{}`", point.call));
        let calls = &mut named[place].1;
        calls.extend(call.filter(|call| !calls.contains(call)));
    }
    let phrases = named.into_iter().map(|(name, calls)| match calls.len() {
        0 => format!("the {name}"),
        1..=MAX_CALLS => format!("the {name} at {}", calls.join(", ")),
        count => format!("the {name} at {count} calls"),
    });
    Vec::from_iter(phrases).join(" and ")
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

#[cfg(test)]
mod tests {
    use loadgen_record::evidence::Evidence;
    use loadgen_scenario::Scenario;

    use super::*;

    #[test]
    fn a_reason_names_each_type_and_each_call_once() {
        let reset =
            |call: &str| format!("{{ at = '1s', do = 'reset_call', before_call = 'n1 -> n2: {call}' }}");
        let faults = ["COMMIT", "BEGIN", "COMMIT"].map(reset).join(", ");
        let text = format!(
            "version = 1\nnode = {{ command = ['n'], network = 'isolated' }}\nclient.http.a.request = 'GET /'\ncluster.nodes = 2\n\
             load.stages = [{{ for = '9s', rate = 9 }}]\nfault = [{faults}, {{ at = '2s', do = 'restart', target = 'n1' }}]"
        );
        let (scenario, evidence) = (Scenario::parse(&text, "a.toml").unwrap(), Evidence::default());
        let injected = Vec::from_iter((0..4).map(|index| InjectedFault {
            index,
            asked_s: 1.0,
            healed_s: None,
            name: if index < 3 { "reset_call of n2" } else { "restart of n1" }.to_owned(),
        }));
        assert_eq!(
            name_once(&Observations::new(&scenario, &[], &evidence), injected.iter()),
            "the reset_call at `n1 -> n2: COMMIT`, `n1 -> n2: BEGIN` and the restart of n1"
        );
    }
}
