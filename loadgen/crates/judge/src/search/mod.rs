//! What a search, such as a hunt, makes of the findings of its runs.

mod conclusion;

use loadgen_record::{
    interruption::Cause,
    properties::{Harm, Source},
};
use loadgen_scenario::{Accepted, Fault, Scenario};
use serde::{Deserialize, Serialize};

pub use self::conclusion::{Gaps, Hunt, Replay};
use crate::{Finding, Kind, Rule, Variant, control, excuses};

/// A finding, as a run passes it to its search.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Found {
    /// See [`Finding::signature`].
    pub signature: String,
    /// Those that it has in a run without trials.
    pub other_signatures: Vec<String>,
    /// Whether it only shows in a long run.
    pub takes_time: bool,
    /// Whether something did not happen in time, as opposed to something wrong that has happened.
    pub is_lateness: bool,
    /// Whether a request no longer works.
    pub is_outage: bool,
    /// Whether a checker found it in the history. Its trial is then only a guess.
    pub is_anomaly: bool,
    /// See [`Finding::is_accepted_with_cause`].
    pub is_accepted_with_cause: bool,
    /// What it means to users, if it violates a rule for data.
    pub harm: Option<Harm>,
    /// Whether its signature names the cause, and not only a symptom.
    pub has_cause: bool,
    /// Whether it is in a doubt that trying it again would not remove.
    pub stays_in_doubt: bool,
    /// The finding in a sentence.
    pub text: String,
    /// The index of its trial, if that is known; 0 stands for the start.
    pub trial: Option<usize>,
    /// The fault whose mechanism may have caused it.
    pub doubted_fault: Option<usize>,
    /// Why its trial may not be its cause.
    pub caveat: Option<String>,
}

impl Found {
    /// One of `all` findings of a run of this scenario.
    pub fn of(found: &Finding, all: &[Finding], scenario: &Scenario) -> Self {
        Self {
            caveat: caveat(found, scenario).map(str::to_owned),
            signature: found.signature(),
            other_signatures: found.other_signatures().iter().map(ToString::to_string).collect(),
            takes_time: matches!(found.kind, Kind::Leak | Kind::Limit),
            is_lateness: found.is_lateness() || found.kind >= Kind::Incomplete,
            is_outage: found.rule == Rule::Steady,
            is_anomaly: matches!(found.rule, Rule::Check(_)),
            is_accepted_with_cause: found.is_accepted_with_cause(all),
            harm: found.harm,
            has_cause: found.cause.is_some(),
            stays_in_doubt: found
                .doubt
                .as_ref()
                .is_some_and(|doubt| [excuses::OWN_POLLING, excuses::CONTROL].contains(&doubt.reason)),
            text: if found.is_failure() { found.title().to_owned() } else { found.reason() },
            trial: found.trial,
            doubted_fault: found.doubt.as_ref().and_then(|doubt| doubt.fault),
        }
    }

    /// Whether it has this signature in any kind of run.
    pub fn has_signature(&self, signature: &str) -> bool {
        self.signature == signature || self.other_signatures.iter().any(|other| other == signature)
    }

    /// The entry that accepts it after these faults.
    pub fn accepted_by<'a>(&self, accept: &'a [Accepted], faults: &[Fault]) -> Option<&'a Accepted> {
        let had = |kind: &String| faults.iter().any(|fault| fault.kind.name() == kind);
        let mut alike = accept.iter().filter(|one| self.has_signature(&one.signature));
        alike.find(|one| one.faults.is_empty() || one.faults.iter().any(had))
    }
}

/// Why the trial of a finding may not be its cause.
fn caveat(found: &Finding, scenario: &Scenario) -> Option<&'static str> {
    let is_late = control::applies_to(found, scenario);
    let has_deadline = |name: &str| {
        let flows = scenario.cluster.client().into_iter().flat_map(|client| client.flows.values());
        flows.flat_map(|flow| &flow.steps).any(|step| step.request == name && step.deadline().is_some())
    };
    match (&found.rule, &found.variant) {
        _ if found.trial.unwrap_or(0) == 0 => None,
        _ if is_late && scenario.cluster.is_running() => Some(
            "nodes that were already running have no fresh copy for a control, so the load alone may be the cause",
        ),
        (Rule::Property(Source::Response, _), Some(Variant::Property(name)))
            if !is_late && has_deadline(name) =>
        {
            Some(
                "a request with both a deadline and an answer of type \"violation\" gets no control, so the load alone may cause \
             a missed deadline",
            )
        }
        _ if found.unsteady.as_ref().is_some_and(|one| one.failed > 0 && 2 * one.failed < one.requests) => {
            Some(
                "errors this rare may have begun in an earlier trial; the timeline in report.html shows when",
            )
        }
        _ => None,
    }
}

/// Whether a finding says that a fault could not be carried out.
pub fn is_fault_error(finding: &Finding) -> bool {
    matches!(finding.variant, Some(Variant::Interruption(Cause::FaultFailed | Cause::NoTarget)))
}

/// Whether a finding is a failure in doubt, or something that was seen neither to work nor to fail. A run `has_problems` if a
/// member was not back at its end.
pub fn is_doubt(finding: &Finding, has_problems: bool) -> bool {
    finding.doubt.is_some()
        || (finding.kind == Kind::Undecided && (finding.rule == Rule::Steady || finding.violations > 0))
        || (is_fault_error(finding) && has_problems)
}

/// Why a finding makes the lack of others meaningless, if it does. A fault that has failed or touched nothing does not spoil the
/// other trials of its run.
pub fn spoils_run(finding: &Finding, has_trials: bool) -> Option<String> {
    match (finding.kind, &finding.rule) {
        _ if is_fault_error(finding) && has_trials => None,
        (Kind::Incomplete, _) => finding.evidence.first().cloned(),
        (Kind::Undecided, Rule::Check(_) | Rule::Property(..)) => Some(finding.reason()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use loadgen_record::trials::{State, Unsteady};

    use super::*;

    #[test]
    fn only_rare_errors_after_a_fault_may_be_from_an_earlier_trial() {
        let text = "version = 1\nnode.command = ['n']\nclient.http.order.request = 'GET /'\nload.stages = [{ for = '1s', rate = 9 }]";
        let scenario = Scenario::parse(text, "a.toml").unwrap();
        for (trial, failed, expected) in [(2, 20, true), (2, 90, false), (0, 20, false)] {
            let finding = Finding {
                trial: Some(trial),
                unsteady: Some(Unsteady {
                    requests: 100,
                    failed,
                    ..Unsteady::new(State::Failing, "order", "")
                }),
                ..Finding::new(Kind::NotRecovered, Rule::Steady, String::new())
            };
            let caveat = Found::of(&finding, &[], &scenario).caveat;
            assert_eq!(
                caveat.is_some_and(|text| text.contains("an earlier trial")),
                expected,
                "{trial}, {failed}"
            );
        }
    }
}
