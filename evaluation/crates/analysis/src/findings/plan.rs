//! Where a run has not carried out its scenario, and so proves less than it was meant to.

use evaluation_run::RunDirectory;
use loadgen_record::{evidence::finding::MISSED, trials::State};
use loadgen_scenario::When;

use super::{Finding, Kind, Member, Rule, Variant};
use crate::failover::Failover;

/// The first interruption is the likely cause of the others.
pub(super) fn incomplete(run: &RunDirectory) -> Option<Finding> {
    let text = match &run.manifest.interrupted {
        Some(why) => format!("the run is not complete: {why}"),
        None if run.manifest.complete => return None,
        None => "the run is not complete".to_owned(),
    };
    let first = run.interruptions().into_iter().next();
    let first = first.as_ref();
    Some(Finding {
        variant: first.map(|first| Variant::Interruption(first.cause)),
        members: Vec::from_iter(first.and_then(|first| first.member).map(|id| Member::of(run, id))),
        span_s: first.and_then(|first| first.at_s).map(|at_s| (at_s, at_s)),
        fault: first.and_then(|first| first.fault),
        evidence: Vec::from_iter(run.manifest.interrupted.clone()),
        ..Finding::new(Kind::Incomplete, Rule::AsPlanned, text)
    })
}

pub(super) fn ineffective_faults(run: &RunDirectory) -> impl Iterator<Item = Finding> {
    run.evidence.doubtful().map(|(rows, text)| Finding {
        variant: Some(Variant::FaultType(rows[0].kind.clone())),
        members: rows.chunk_by(|a, b| a.node == b.node).map(|rows| Member::of(run, rows[0].node)).collect(),
        fault: Some(rows[0].fault),
        ..Finding::new(Kind::IneffectiveFault, Rule::AsPlanned, text)
    })
}

pub(super) fn no_requests(run: &RunDirectory) -> Option<Finding> {
    (run.rows().is_empty() && !run.scenario.runs_commands())
        .then(|| Finding::new(Kind::NoRequests, Rule::AsPlanned, "the run has no requests".to_owned()))
}

pub(super) fn not_injected(run: &RunDirectory, failovers: &[Failover]) -> impl Iterator<Item = Finding> {
    // No trial follows one that has failed.
    let failed = run.trials.last().filter(|last| !last.subject.is_empty() || last.state == State::Violated);
    let faults =
        run.scenario.faults.iter().enumerate().take(failed.map_or(usize::MAX, |last| last.first_fault));
    // The evidence says why a fault at a call was left out.
    let faults = faults.filter(|(index, _)| run.evidence.of(*index).iter().all(|row| row.what != MISSED));
    faults.filter(|(index, _)| failovers.iter().all(|failover| failover.index != *index)).map(
        |(index, fault)| {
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
        },
    )
}
