//! What a search, such as a hunt, makes of the findings of its runs: which are accepted, and whether a fault is to blame.

mod conclusion;

use std::{collections::BTreeMap, time::Duration};

use loadgen_record::{
    excused::Excused,
    interruption::Cause,
    properties::{Harm, Modality, Source},
};
use loadgen_scenario::{Accepted, Fault, Scenario};
use serde::{Deserialize, Serialize};

pub use self::conclusion::{Hunt, Replay, Spread};
use crate::{Finding, Kind, Rule, Variant, steady::Count};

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
    /// Whether that request is only slow.
    pub is_slowness: bool,
    /// Its name and its errors.
    pub errors: Option<(String, Count)>,
    /// Whether a checker found it in the history. Its trial is then only a guess.
    pub is_anomaly: bool,
    /// See [`Finding::is_accepted_with_cause`].
    pub is_accepted_with_cause: bool,
    /// What it means to users, if it violates a rule for data.
    pub harm: Option<Harm>,
    /// Whether its signature names the cause, and not only a symptom.
    pub has_cause: bool,
    /// Whether the load alone could cause it, so that a fault is only blamed after a control.
    pub needs_control: bool,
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
        let is_late = match (&found.rule, &found.variant) {
            (Rule::Property(Source::Response, _), Some(Variant::Property(name))) => {
                has_only_deadlines(scenario, name)
            }
            (rule, _) => matches!(rule, Rule::Steady | Rule::Property(_, Modality::Eventually)),
        };
        let errors = found.unsteady.as_ref().filter(|one| one.failed > 0 && one.failed < one.requests);
        let is_slowness = matches!(found.variant, Some(Variant::Slow(_)));
        Self {
            caveat: caveat(found, scenario, is_late).map(str::to_owned),
            signature: found.signature(),
            other_signatures: found.other_signatures().iter().map(ToString::to_string).collect(),
            takes_time: matches!(found.kind, Kind::Leak | Kind::Limit),
            is_lateness: found.is_lateness() || found.kind >= Kind::Incomplete,
            is_outage: found.rule == Rule::Steady,
            is_slowness,
            errors: errors
                .filter(|_| !is_slowness)
                .map(|one| (one.subject.clone(), Count { all: one.requests, bad: one.failed })),
            is_anomaly: matches!(found.rule, Rule::Check(_)),
            is_accepted_with_cause: found.is_accepted_with_cause(all),
            harm: found.harm,
            has_cause: found.cause.is_some(),
            needs_control: is_slowness || (is_late && found.trial > Some(0)),
            stays_in_doubt: found
                .doubt
                .as_ref()
                .is_some_and(|doubt| doubt.reason == crate::excuses::OWN_POLLING),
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
fn caveat(found: &Finding, scenario: &Scenario, is_late: bool) -> Option<&'static str> {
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

/// Whether the only wrong answer to a request is that to a poll at its deadline.
fn has_only_deadlines(scenario: &Scenario, name: &str) -> bool {
    let Some(requests) = scenario.cluster.http_requests() else {
        return false;
    };
    requests.get(name).is_some_and(|request| request.responses.iter().all(|rule| rule.violation.is_none()))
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

/// Of the members whose exits may merely have coincided with a fault, how often the one with the fewest has exited.
pub fn exits_to_control(excused: &[Excused]) -> Option<u64> {
    let mut exits = BTreeMap::<&str, u64>::new();
    for one in excused.iter().filter(|one| matches!(&*one.excuse, "lost_connection" | "slowed_down")) {
        *exits.entry(&one.subject).or_default() += one.count;
    }
    exits.into_values().min()
}

/// How long a control without faults has to be after a run of this length, if it needs one. Three times the mean time between
/// its exits give a [power](power_of_control) of 95 %.
pub fn control_for_exits(excused: &[Excused], run: Duration) -> Option<Duration> {
    Some(run.mul_f64((3.0 / exits_to_control(excused)? as f64).min(1.0)))
}

/// The probability that a control shows an exit of the member with the fewest in `load_s`, if they come at random.
pub fn power_of_control(excused: &[Excused], load_s: f64, control_s: f64) -> Option<f64> {
    Some(1.0 - (-(exits_to_control(excused)? as f64) * control_s / load_s).exp())
}

/// What a fresh copy has shown under as many requests, but without a fault.
pub struct Control<'a> {
    /// Its failures.
    pub failures: Vec<&'a Found>,
    /// What it has left in doubt.
    pub doubts: Vec<&'a Found>,
    /// The errors of each request.
    pub errors: &'a BTreeMap<String, Count>,
    /// Whether it has worked until its planned end.
    pub has_ended_steady: bool,
}

/// What a control makes of a failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Blame {
    /// It needs the fault.
    Fault,
    /// The request becomes slow anyway, as when a table grows. That is no failure.
    Age,
    /// The load alone may have caused it. The text does not name the fault.
    Unknown(String),
}

/// Compares a failure with its control; `None` if that could not be run.
pub fn blame(failure: &Found, control: Option<&Control>) -> Blame {
    let unchecked = |why: &str| Blame::Unknown(format!("{}, but {why}", failure.text));
    if failure.is_slowness && failure.trial == Some(0) {
        return Blame::Age;
    }
    let Some(control) = control else { return unchecked("no control without faults was run") };
    let is_same = |one: &&&Found| failure.has_signature(&one.signature);
    if let Some(same) = control.failures.iter().find(is_same) {
        let advice = match failure.harm {
            Some(_) => {
                "the load alone causes that, so it is a race that needs no fault, or the rule is wrong"
            }
            None => "the load alone causes that, as when it uses up a quota",
        };
        return if failure.is_slowness {
            Blame::Age
        } else {
            Blame::Unknown(format!("{}; {advice}", same.text))
        };
    }
    if let Some(same) = control.doubts.iter().find(is_same) {
        return Blame::Unknown(same.text.clone());
    }
    if !control.has_ended_steady {
        let first = control.failures.iter().chain(&control.doubts).next();
        let first = first.map(|one| format!(": {}", one.text)).unwrap_or_default();
        return unchecked(&format!("a control without faults did not work to its end either{first}"));
    }
    match failure.errors.as_ref().and_then(|(name, own)| Some((name, own, *control.errors.get(name)?))) {
        Some((name, own, other)) if !own.exceeds(other) => Blame::Unknown(format!(
            "{name} fails without a fault too: {} of {} requests, which is within noise of the {} of {} after one",
            other.bad, other.all, own.bad, own.all
        )),
        _ => Blame::Fault,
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
