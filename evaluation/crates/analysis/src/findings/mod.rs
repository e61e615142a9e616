//! Collects what a run directory shows for the [judge](loadgen_judge), and puts what takes an analysis into words.

pub mod checks;
mod limits;
mod silences;

use crate::check::CheckReport;
pub use loadgen_judge::{Doubt, Finding, Kind, Member, Rule, Variant, rules::checks::violation};
use loadgen_judge::{
    Errors, InjectedFault, LastWords, Leak, Observations, rules, service::recorded::control_of,
};
use loadgen_record::{
    Manifest,
    problems::{NodeProblem, Symptom},
    properties::Property,
    read::{
        RunDirectory, Unrecorded,
        message::{Message, Severity},
    },
};

use crate::{
    failover::{Failover, words::fault_name},
    growth,
    limit::LimitReport,
};

/// All findings of a run, the most serious first.
pub fn find(
    run: &RunDirectory,
    failovers: &[Failover],
    checks: &[CheckReport],
    limits: &[LimitReport],
) -> Vec<Finding> {
    let faults = failovers.iter().map(|fault| InjectedFault {
        index: fault.index,
        asked_s: fault.asked_s,
        healed_s: fault.healed_s,
        name: fault_name(fault),
    });
    let last_words = run.exits.iter().map(|(id, exit)| {
        (*id, LastWords { text: exit.cause.text.clone(), gist: exit.cause.gist.clone(), at_s: exit.at_s })
    });
    let errors = run.history.errors.iter().map(|one| Errors {
        operation: one.operation,
        message: &one.message,
        example: &one.example,
        count: one.count,
        span_s: (one.first_s, one.last_s),
    });
    let leaks = growth::leaks(run).into_iter().map(|one| Leak {
        node: one.node,
        span_s: one.span_s(),
        text: one.to_string(),
    });
    rules::find(&Observations {
        scenario: &run.scenario,
        is_complete: run.manifest.complete,
        interrupted: run.manifest.interrupted.as_deref(),
        interruptions: run.manifest.interruptions.clone(),
        end_s: run.end_s(),
        has_history_size: !run.lacks(Unrecorded::HistorySize),
        has_requests: !run.rows().is_empty(),
        events: &run.events,
        faults: faults.collect(),
        evidence: &run.evidence,
        problems: problems(run),
        last_words: last_words.collect(),
        trials: &run.trials,
        unsteady: run.unsteady.clone(),
        properties: &run.properties.all,
        panic_in,
        excused: &run.excused,
        machine: &run.machine,
        stalls: run.stalls(),
        stood_still_s: run.manifest.stood_still_s.unwrap_or(0.0),
        operations: run.rows(),
        errors: errors.collect(),
        silences: silences::find(run),
        unrecovered: limits::unrecovered(failovers).map(|fault| (fault.index, fault.injected_s)),
        violations: checks::violations(run, failovers, checks),
        open_checks: checks::open(run, checks),
        limits,
        unasked_limits: limits::unasked(run, failovers, limits),
        leaks: leaks.collect(),
        control: control_of(run).map(|made| {
            made.map(|control| (control, find(control, &[], &crate::check::run_all(control), &[])))
        }),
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

#[cfg(test)]
mod default_tests;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod verdicts;
