//! Where a run has not carried out its scenario, and so proves less than it was meant to.

use loadgen_record::{evidence::finding::MISSED, trials::State};
use loadgen_scenario::When;

use crate::{Finding, Kind, Observations, Rule, Variant};

pub(super) fn find(run: &Observations) -> Vec<Finding> {
    // No trial follows one that has failed.
    let failed = run.trials.last().filter(|last| !last.subject.is_empty() || last.state == State::Violated);
    incomplete(run)
        .into_iter()
        .chain(ineffective_faults(run))
        .chain(no_requests(run))
        .chain(not_injected(run, failed.map_or(usize::MAX, |last| last.first_fault)))
        .collect()
}

/// The first interruption is the likely cause of the others.
fn incomplete(run: &Observations) -> Option<Finding> {
    let text = match run.interrupted {
        Some(why) => format!("the run is not complete: {why}"),
        None if run.is_complete => return None,
        None => "the run is not complete".to_owned(),
    };
    let first = run.interruptions.first();
    Some(Finding {
        variant: first.map(|first| Variant::Interruption(first.cause)),
        members: Vec::from_iter(first.and_then(|first| first.member).map(|id| run.member(id))),
        span_s: first.and_then(|first| first.at_s).map(|at_s| (at_s, at_s)),
        fault: first.and_then(|first| first.fault),
        evidence: Vec::from_iter(run.interrupted.map(str::to_owned)),
        ..Finding::new(Kind::Incomplete, Rule::AsPlanned, text)
    })
}

fn ineffective_faults(run: &Observations) -> impl Iterator<Item = Finding> {
    run.evidence.doubtful().map(|(rows, text)| Finding {
        variant: Some(Variant::FaultType(rows[0].kind.clone())),
        members: rows.chunk_by(|a, b| a.node == b.node).map(|rows| run.member(rows[0].node)).collect(),
        fault: Some(rows[0].fault),
        ..Finding::new(Kind::IneffectiveFault, Rule::AsPlanned, text)
    })
}

fn no_requests(run: &Observations) -> Option<Finding> {
    (!run.has_requests && !run.scenario.runs_commands())
        .then(|| Finding::new(Kind::NoRequests, Rule::AsPlanned, "the run has no requests".to_owned()))
}

/// Those among the first `due` faults of the scenario.
pub(super) fn not_injected(run: &Observations, due: usize) -> impl Iterator<Item = Finding> {
    let faults = run.scenario.faults.iter().enumerate().take(due);
    // The evidence says why a fault at a call was left out.
    let faults = faults.filter(|(index, _)| run.evidence.of(*index).iter().all(|row| row.what != MISSED));
    faults.filter(|(index, _)| run.faults.iter().all(|fault| fault.index != *index)).map(|(index, fault)| {
        let cause = match fault.when {
            When::Healthy => "; it is set to wait for a healthy cluster",
            When::Due => "",
        };
        let text = format!(
            "fault {index} of the scenario ({} of {} at {} s) was never injected{cause}",
            fault.kind.name(),
            fault.target,
            fault.at.as_secs_f64(),
        );
        Finding {
            variant: Some(Variant::FaultType(fault.kind.name().to_owned())),
            fault: Some(index),
            ..Finding::new(Kind::NotInjected, Rule::AsPlanned, text)
        }
    })
}
