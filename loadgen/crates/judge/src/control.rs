//! Before a fault is blamed for a lasting failure, or excuses an exit, a fresh copy gets the same load for as long, without faults.
//!
//! The control is made only if the verdict depends on it. It is stored in the run directory, and judged with the run.

use std::{collections::BTreeMap, time::Duration};

use loadgen_record::{
    excused::Excused,
    properties::{Modality, Source},
    read::RunDirectory,
    trials::State,
};
use loadgen_scenario::{Implied, Scenario};

use crate::{
    Doubt, Finding, Kind, Observations, Rule, Variant,
    excuses::{CONTROL, LOST_CONNECTION, decisive},
    service::{
        Answers, Confidence, Reference, Service,
        recorded::{answers_to, control_of, dead_at_end, reference_in},
    },
};

/// This many times the mean time between exits show one with a probability of 95 %, if they come at random.
const EXITS: f64 = 3.0;

const WITHIN_NOISE: &str = "that is within noise of a control without faults";

/// Whether the age of the system or the load alone could cause a finding.
pub fn applies_to(finding: &Finding, scenario: &Scenario) -> bool {
    let follows_fault = finding.trial.map_or(!scenario.faults.is_empty(), |trial| trial > 0);
    match (&finding.rule, &finding.variant) {
        (Rule::Steady, Some(Variant::Slow(_))) => true,
        // A hunt tries a request that is already in doubt again instead.
        (Rule::Steady, _) => {
            follows_fault
                && finding.doubt.is_none()
                && finding.unsteady.as_ref().is_some_and(|one| one.failed > 0)
        }
        (Rule::Limit { implied: Some(Implied::Recovered), .. }, _) => follows_fault && finding.is_failure(),
        (Rule::Property(Source::Response, _), Some(Variant::Property(name))) => {
            follows_fault && finding.is_failure() && has_only_deadlines(scenario, name)
        }
        (Rule::Property(_, Modality::Eventually), _) => follows_fault && finding.is_failure(),
        _ => false,
    }
}

/// Whether the only wrong answer to a request is that to a poll at its deadline.
fn has_only_deadlines(scenario: &Scenario, name: &str) -> bool {
    let request = scenario.cluster.http_requests().and_then(|requests| requests.get(name));
    request.is_some_and(|request| request.responses.iter().all(|rule| rule.violation.is_none()))
}

/// How long the control of a finding has to be, s. A shorter one could miss a quota that ran out while the system restarted.
fn length_for(finding: &Finding, run: &RunDirectory) -> f64 {
    let trial = finding.trial.and_then(|index| run.trials.get(index));
    // While a check waits, the load pauses.
    let loaded = trial.and_then(|trial| run.rows().due_between(trial.healed_s, trial.ended_s).last());
    let loaded_s = match finding.rule {
        Rule::Steady => decisive(finding).map(|(_, to_s)| to_s),
        _ => loaded.map(|last| last.due_s()),
    };
    loaded_s.or(trial.map(|trial| trial.ended_s)).unwrap_or(run.end_s()).ceil()
}

/// The exits that may merely have coincided with a fault.
fn exits(excused: &[Excused]) -> impl Iterator<Item = &Excused> {
    excused.iter().filter(|one| one.excuse == LOST_CONNECTION && one.source.is_none())
}

/// How long the control of the excused exits of a load of this length has to be, s; `None` without any.
pub fn length_for_exits(excused: &[Excused], load_s: f64) -> Option<f64> {
    let fewest = exits(excused).map(|one| one.count).min()?;
    Some(load_s * (EXITS / fewest as f64).min(1.0))
}

/// How long the control has to be for these `causes` among `all` findings of a run, s; `None` if the run needs no control, or
/// has a failure that no control can change.
pub fn length(run: &RunDirectory, causes: &[&Finding], all: &[Finding], exits_s: Option<f64>) -> Option<f64> {
    let (open, others): (Vec<&Finding>, _) =
        causes.iter().copied().partition(|one| applies_to(one, &run.scenario));
    // If the control clears a cause, its consequences are judged by the same control.
    let consequences = all.iter().filter(|one| !open.is_empty() && one.is_consequence(all));
    let later = consequences.filter_map(|one| match one.kind {
        Kind::Outage | Kind::Unavailable => one.span_s.map(|(_, to_s)| to_s),
        _ => applies_to(one, &run.scenario).then(|| length_for(one, run)),
    });
    let lengths = open.iter().map(|one| length_for(one, run)).chain(later).chain(exits_s);
    lengths.reduce(f64::max).filter(|_| !others.iter().any(|one| one.is_failure()))
}

/// Turns the scenario of a run into that of its control.
pub fn scenario(mut scenario: Scenario, run: &RunDirectory, length_s: f64) -> Scenario {
    (scenario.faults, scenario.chaos, scenario.pass.limits, scenario.pass.implied) = Default::default();
    let load = &mut scenario.load;
    load.stages.clone_from(&run.scenario.load.stages);
    load.end_after(Duration::from_secs(length_s.ceil().max(1.0) as u64));
    // Trials ask for rare requests more often than the mix does, which may use up their quota.
    if !run.trials.is_empty() && load.flows.is_empty() {
        let mut counts = BTreeMap::<_, u64>::new();
        run.rows().iter().for_each(|one| *counts.entry(one.kind).or_default() += 1);
        for (kind, weight) in load.mix.iter_mut().filter(|(_, weight)| **weight > 0) {
            *weight = 1 + (10_000 * counts.get(kind).unwrap_or(&0) / run.rows().len().max(1) as u64) as u32;
        }
    }
    scenario
}

/// The answers of a control to the requests that were not steady in its run. Later runs of a hunt take them as their reference.
pub fn usual_answers(run: &RunDirectory) -> Vec<(String, Answers)> {
    let (Some(Ok(control)), Some(last)) = (control_of(run), run.trials.last()) else { return Vec::new() };
    let usual = run.unsteady.iter().filter_map(|one| {
        let to_s = one.counted_s.unwrap_or(last.ended_s);
        let span_s = (last.healed_s.midpoint(to_s), to_s);
        reference_in(control, &one.subject, span_s).ok()?;
        Some((one.subject.clone(), answers_to(control, &one.subject, span_s)?.1))
    });
    usual.collect()
}

/// Whether a request that was not steady is as good as in the control; an error says why that is unknown.
fn is_usual(finding: &Finding, run: &Observations, control: &RunDirectory) -> Result<bool, String> {
    let (Some(one), Some(span_s)) = (&finding.unsteady, decisive(finding)) else { return Ok(false) };
    let reference = reference_in(control, &one.subject, span_s)?;
    let mut now = Answers::counted(one.requests - one.failed, one.failed);
    if one.state == State::Slow {
        let own = run.operations.due_between(span_s.0, span_s.1).iter();
        let own = own.filter(|request| run.scenario.operation_name(request.kind) == one.subject);
        now = Answers::default();
        own.filter_map(|request| request.latency_ns())
            .for_each(|ns| now.add(Ok(()), Duration::from_nanos(ns)));
    }
    // A request may only have seemed to fail against a reference that was too good.
    let is_near = now.ok > 0 && reference.is_noisy() && !reference.suspects(&now);
    // Errors such as those of a rate limit come in bursts, which the decisive part of the control may have missed.
    let wait_s = (finding.span_s.map_or(span_s.0, |(from_s, _)| from_s.min(span_s.0)), span_s.1);
    let with_errors = answers_to(control, &one.subject, wait_s).filter(|(_, all)| all.failed > 0);
    let may_be_noise = with_errors.is_some_and(|(kind, all)| {
        !reference.is_far_better_than(&now)
            || !Reference::of(all, kind, &control.scenario).is_far_better_than(&now)
    });
    match (reference.compare(&now, Confidence::Likely), one.state) {
        (Service::AsGood, _) => Ok(true),
        // The run has picked its worst request and replica, so chance explains much in a system that has errors anyway.
        (Service::Failing, _) if may_be_noise => Err(WITHIN_NOISE.to_owned()),
        (Service::Failing | Service::Slow, _) => Ok(false),
        (Service::TooFew, State::Unknown) | (_, State::Failing | State::Unanswered) if is_near => Ok(true),
        (Service::TooFew | Service::Suspect, _) => Err(WITHIN_NOISE.to_owned()),
    }
}

/// Why the control of a rule that did not hold in time does not blame the fault, if it does not.
fn spares_fault(finding: &Finding, control: &RunDirectory, found: &[Finding]) -> Option<String> {
    if found.iter().any(|other| other.signature() == finding.signature()) {
        let like = match finding.harm {
            Some(_) => "so it is a race that needs no fault, or the rule is wrong",
            None => "as when it uses up a quota",
        };
        return Some(format!("the load alone causes that, {like}"));
    }
    (!control.manifest.complete).then(|| "a control without faults did not work to its end either".to_owned())
}

/// Drops the findings that are usual without faults, puts those in doubt that may be, and adds what is wrong in the control.
pub(crate) fn apply(run: &Observations, findings: &mut Vec<Finding>) {
    let Some(control) = &run.control else { return };
    let doubt = |text| Some(Doubt { reason: CONTROL, fault: None, text });
    findings.retain_mut(|finding| {
        let why = match control {
            Ok((control, _)) if matches!(finding.kind, Kind::Outage | Kind::Unavailable) => {
                dead_at_end(control)
            }
            // The limit has already taken the control as its reference.
            _ if !applies_to(finding, run.scenario) || matches!(finding.rule, Rule::Limit { .. }) => None,
            Err(why) => Some((*why).to_owned()),
            Ok((control, _)) if finding.rule == Rule::Steady => match is_usual(finding, run, control) {
                Ok(true) => return false,
                other => other.err(),
            },
            Ok((control, found)) => spares_fault(finding, control, found),
        };
        finding.doubt = finding.doubt.take().or(why.and_then(doubt));
        true
    });
    let own = Vec::from_iter(findings.iter().map(Finding::signature));
    let found = control.iter().flat_map(|(_, found)| found);
    let wrong = found.filter(|one| one.is_failure() && !one.is_lateness() && !own.contains(&one.signature()));
    findings.extend(wrong.map(|one| Finding {
        text: format!("in a control without faults, {}", one.text),
        title: one.title.as_ref().map(|title| format!("without faults, {title}")),
        trial: (!run.trials.is_empty()).then_some(0),
        span_s: None,
        ..one.clone()
    }));
    let unchecked = match control {
        Ok((control, _)) if control.manifest.complete => return,
        Ok(_) => "a control without faults did not work to its end",
        Err(why) => why,
    };
    findings.extend(exits(run.excused).next().map(|exit| Finding {
        doubt: doubt(unchecked.to_owned()),
        ..Finding::new(
            Kind::Crash,
            Rule::NoCrash,
            format!("{} exited at {:.1} s, perhaps because of a fault", exit.subject, exit.at_s),
        )
    }));
}
