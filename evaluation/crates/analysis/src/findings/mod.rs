//! Collects what a run directory shows for the [judge](loadgen_judge), and puts what takes an analysis into words.

pub mod checks;
mod limits;
mod outage;

use evaluation_check::CheckReport;
use evaluation_run::{
    RunDirectory,
    message::{Message, Severity},
};
pub(crate) use loadgen_judge::Edition;
pub use loadgen_judge::{Doubt, Finding, Kind, Member, Rule, Variant};
use loadgen_judge::{InjectedFault, LastWords, Observations, rules, steady::BEFORE_TRIAL_S};
use loadgen_record::{
    Manifest,
    problems::{NodeProblem, Symptom},
    properties::Property,
    trials::State,
};
use loadgen_scenario::{Implied, OutcomeKind};

use crate::{
    failover::{Failover, words::fault_name},
    growth, lasting,
    limit::LimitReport,
};

/// All findings of a run, the most serious first.
pub fn find(
    run: &RunDirectory,
    failovers: &[Failover],
    checks: &[CheckReport],
    limits: &[LimitReport],
) -> Vec<Finding> {
    let edition = match run.release() {
        Some(_) => Edition::Checks,
        None if run.has_earlier_rules => Edition::Restarts,
        None => Edition::Current,
    };
    find_by(edition, run, failovers, checks, limits)
}

/// The same by these rules.
pub(crate) fn find_by(
    edition: Edition,
    run: &RunDirectory,
    failovers: &[Failover],
    checks: &[CheckReport],
    limits: &[LimitReport],
) -> Vec<Finding> {
    let mut measured = checks::violations(run, failovers, checks);
    measured.extend(checks::undecided(run, checks));
    measured.extend(limits.iter().filter_map(|limit| limits::not_met(run, failovers, limit)));
    if edition >= Edition::Current {
        // A scenario that overloads or breaks the system on purpose turns this off.
        if run.scenario.pass.implied.contains(&Implied::Recovered) {
            measured.extend(outage::longest(run, failovers));
        }
        measured.extend(leaks(run));
        limits::name_the_error(run, &mut measured);
    }
    let faults = failovers.iter().map(|fault| InjectedFault {
        index: fault.index,
        asked_s: fault.asked_s,
        name: fault_name(fault),
    });
    let last_words = run.exits.iter().map(|(id, exit)| {
        (*id, LastWords { text: exit.cause.text.clone(), gist: exit.cause.gist.clone(), at_s: exit.at_s })
    });
    rules::find(&Observations {
        edition,
        scenario: &run.scenario,
        is_complete: run.manifest.complete,
        interrupted: run.manifest.interrupted.as_deref(),
        interruptions: run.interruptions(),
        end_s: run.end_s(),
        has_requests: !run.rows().is_empty(),
        events: &run.events,
        faults: faults.collect(),
        evidence: &run.evidence,
        problems: problems(run),
        last_words: last_words.collect(),
        trials: &run.trials,
        unsteady: [run.unsteady.clone(), lasting::beyond_set_tolerances(run)].concat(),
        prompt_before: prompt_before(run),
        properties: &run.properties.all,
        panic_in,
        excused: &run.excused,
        machine: &run.machine,
        measured,
    })
}

/// The signature that a violation of this property has.
pub fn signature_of(property: &Property) -> Option<String> {
    rules::properties::signature(property, panic_in)
}

fn panic_in(excerpt: &str) -> Option<String> {
    let (at, message) = Message::worst(&Vec::from_iter(excerpt.lines().take(2)))?;
    (at == 0 && message.severity >= Severity::Fatal).then_some(message.gist)
}

fn member(run: &RunDirectory, id: u64) -> Member {
    Member { id, name: run.member_name(id) }
}

/// Those that were recorded, and the nodes that could not be read back.
fn problems(run: &RunDirectory) -> Vec<NodeProblem> {
    // Somebody else may have stopped a node of an existing cluster.
    let is_own = run.manifest.driver != Manifest::EXISTING;
    let readback = run.readback.iter().filter(|readback| is_own && !readback.needs_operator());
    let silent = readback.flat_map(|readback| &readback.silent);
    let silent = silent.map(|(node, why)| NodeProblem {
        node: Some(*node),
        symptom: Symptom::NotServing,
        detail: why.clone(),
    });
    run.problems.iter().cloned().chain(silent).collect()
}

/// The requests that were answered well within their timeout just before a last trial after which requests timed out.
fn prompt_before(run: &RunDirectory) -> Vec<String> {
    let has_timeouts =
        |state| state == State::Unanswered || run.unsteady.iter().any(|one| one.state == State::Unanswered);
    let Some(last) = run.trials.last().filter(|last| has_timeouts(last.state)) else { return Vec::new() };
    // Pressure has a ceiling, so only stalls show that the machine has become busier still.
    if run.stalls().overlap_s(last.healed_s, last.ended_s) > 0.1 * (last.ended_s - last.healed_s) {
        return Vec::new();
    }
    let before = run.rows().due_between(last.began_s - BEFORE_TRIAL_S, last.began_s);
    let prompt_ns = Some(run.scenario.load.timeout.as_nanos() as u64 / 10);
    let is_prompt = |kind: &_| {
        before
            .iter()
            .filter(|one| one.kind == *kind && one.outcome == OutcomeKind::Ok && one.latency_ns() < prompt_ns)
            .count()
            > 1
    };
    run.totals()
        .kinds
        .into_iter()
        .filter(is_prompt)
        .map(|kind| run.scenario.operation_name(kind).to_owned())
        .collect()
}

fn leaks(run: &RunDirectory) -> impl Iterator<Item = Finding> {
    growth::leaks(run).into_iter().map(|growth| Finding {
        members: vec![member(run, growth.node)],
        span_s: Some(growth.span_s()),
        evidence: vec![growth.to_string()],
        ..Finding::new(Kind::Leak, Rule::NoLeak, format!("file descriptors leak: {growth}"))
    })
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod verdicts;
