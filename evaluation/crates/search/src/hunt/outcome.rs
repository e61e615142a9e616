//! What a run tells its hunt. The findings are those of the run's own verdict, and none is left out.

use std::path::PathBuf;

use evaluation_analysis::{
    absences::Absences,
    assessment::Assessment,
    findings::{self, Kind},
};
pub(crate) use loadgen_judge::search::Found as Finding;
use loadgen_judge::{
    excuses,
    search::{self, is_fault_error},
    service::Answers,
};
use loadgen_record::{
    Event, EventKind,
    evidence::finding::MISSED,
    excused::Excused,
    properties::{Property, Source},
    read::{Operation, RunDirectory},
    trials::{State, TrialRecord},
};
use loadgen_run::{atomicity::Probed, search::Learned};
use loadgen_scenario::{NodeResource, OutcomeKind, Target, fault::ProcessState};
use serde::{Deserialize, Serialize};

use crate::hunt::growth::Growth;

/// An operation with a lower latency has not waited in a queue.
const FAST_NS: u64 = 25_000_000;

/// A fault that took effect.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Hit {
    /// Its number in the run.
    pub(crate) index: usize,
    /// Its type.
    pub(crate) kind: String,
    /// The members, as a scenario names them.
    pub(crate) members: Vec<String>,
}

/// What a run has shown.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) folder: PathBuf,
    /// The most serious first.
    pub(crate) findings: Vec<Finding>,
    /// Further failures, which these explain.
    pub(crate) consequences: Vec<Finding>,
    /// The failures that are in doubt, and what was neither seen to work nor to fail.
    pub(crate) doubts: Vec<Finding>,
    /// Why the lack of findings means nothing.
    pub(crate) undecided: Option<String>,
    /// The reason for that which is left without the doubts.
    pub(crate) also_undecided: Option<String>,
    /// The start, and the trials.
    pub(crate) trials: Vec<TrialRecord>,
    /// How long the load has lasted.
    pub(crate) load_s: f64,
    pub(crate) operations: u64,
    /// What its control has shown to be usual.
    pub(crate) usual: Vec<Finding>,
    /// The answers of that control to those requests.
    pub(crate) controlled: Vec<(String, Answers)>,
    /// How long its control was, if it had excused exits.
    pub(crate) exit_control_s: Option<f64>,
    /// What a fault was expected to cause.
    pub(crate) excused: Vec<Excused>,
    /// How many faults were injected.
    pub(crate) injected: usize,
    /// Those that took effect.
    pub(crate) effective: Vec<Hit>,
    /// The type of each fault that may not have, and why.
    pub(crate) ineffective: Vec<(String, String)>,
    /// Why the last trial could not be carried out.
    pub(crate) fault_error: Option<String>,
    /// Whether it has ended early for an anomaly that its whole history does not have.
    pub(crate) false_alarm: bool,
    pub(crate) missed_crash_point: bool,
    /// By how much the memory and the data of all nodes grew.
    pub(crate) added_bytes: f64,
    /// The share of operations in the second half of the warm-up that succeeded well within their timeout.
    pub(crate) sustained: f64,
    /// A resource that may leak.
    pub(crate) growth: Option<Growth>,
    /// Whether a fifth of the operations were answered at once.
    pub(crate) is_fast: bool,
    /// How long each election took.
    pub(crate) elections_s: Vec<f64>,
    /// The user's own, without counter-examples.
    pub(crate) properties: Vec<Property>,
    pub(crate) absences: Absences,
    /// The rules that it was to learn, or why there are none.
    pub(crate) learned: Option<Result<Learned, String>>,
    /// What it has shown, if it made probes instead of a load.
    pub(crate) probed: Option<Probed>,
}

impl Outcome {
    pub(crate) fn of(run: &RunDirectory, assessment: &Assessment) -> Self {
        let all = &assessment.findings;
        let those = |which: &dyn Fn(&findings::Finding) -> bool| {
            all.iter().filter(|one| which(one)).map(|one| Finding::of(one, all, &run.scenario)).collect()
        };
        let fast =
            run.rows().iter().filter(|operation| operation.latency_ns().is_some_and(|ns| ns < FAST_NS));
        let commands = run.properties.executions.iter().filter(|one| one.source == Source::Command);
        let mut outcome = Self {
            findings: those(&|one| one.is_failure() && !one.is_consequence(all)),
            consequences: those(&|one| one.is_failure() && one.is_consequence(all)),

            trials: run.trials.clone(),
            load_s: run.end_s(),
            operations: assessment.total.offered + commands.count() as u64,
            excused: run.excused.iter().filter(|row| !excuses::is_doubt(row)).cloned().collect(),
            fault_error: all
                .iter()
                .find(|one| is_fault_error(one))
                .and_then(|one| one.evidence.first().cloned()),
            added_bytes: added_bytes(run),
            sustained: sustained(run),
            growth: Growth::of(run),
            is_fast: 5 * fast.count() as u64 > assessment.total.offered,
            elections_s: elections_s(run),
            absences: Absences::of(run),
            properties: run
                .properties
                .all
                .iter()
                .map(|one| Property { detail: None, ..one.clone() })
                .collect(),
            ..Self::default()
        };
        (0..run.scenario.faults.len()).for_each(|index| outcome.count_fault(run, assessment, index));
        let is_untouched = outcome.effective.is_empty() && !run.scenario.faults.is_empty();
        let untouched =
            is_untouched.then(|| outcome.fault_error.clone().unwrap_or("no fault took effect".to_owned()));
        outcome.also_undecided = undecided(run, assessment).or(untouched);
        outcome.set_doubts(those(&|one| search::is_doubt(one, !run.problems.is_empty())));
        outcome
    }

    /// Replaces its doubts. The first one is why it is undecided.
    pub(crate) fn set_doubts(&mut self, doubts: Vec<Finding>) {
        self.undecided = doubts.first().map(|one| one.text.clone()).or_else(|| self.also_undecided.clone());
        self.doubts = doubts;
    }

    fn count_fault(&mut self, run: &RunDirectory, assessment: &Assessment, index: usize) {
        let fault = &run.scenario.faults[index];
        let kind = fault.kind.name().to_owned();
        let hit = Vec::from_iter(events(run, EventKind::Fault).filter(|event| event.fault == Some(index)));
        self.injected += usize::from(!hit.is_empty());
        self.missed_crash_point |= run.evidence.of(index).iter().any(|row| row.what == MISSED);
        let is_last = run.trials.last().is_some_and(|last| last.fault_numbers().contains(&index));
        let idle = assessment
            .findings
            .iter()
            .find(|one| one.kind == Kind::IneffectiveFault && one.fault == Some(index));
        let flaw =
            (self.fault_error.clone().filter(|_| is_last)).or_else(|| Some(idle?.text.clone())).or_else(
                || is_after_commands(run, index).then(|| "the test commands had already ended".to_owned()),
            );
        let members = match fault.target.members() {
            [] => hit.iter().map(|event| run.evidence.name(event.node)).collect(),
            named => named.iter().map(ToString::to_string).collect(),
        };
        match flaw {
            Some(why) => self.ineffective.push((kind, why)),
            None if hit.is_empty() => {}
            None => self.effective.push(Hit { index, kind, members }),
        }
    }

    /// The failure with this signature, even if another explains it.
    pub(crate) fn find(&self, signature: &str) -> Option<&Finding> {
        self.findings.iter().chain(&self.consequences).find(|one| one.has_signature(signature))
    }

    /// Whether it was decided, and the system has worked to the end.
    pub(crate) fn is_clean(&self) -> bool {
        self.findings.is_empty()
            && self.doubts.is_empty()
            && self.undecided.is_none()
            && self.trials.iter().all(|one| one.state == State::Steady)
    }

    /// Of the faults of its run, those up to the end of a finding's trial.
    pub(crate) fn until<'a, T>(&self, finding: &Finding, faults: &'a [T]) -> &'a [T] {
        let trial = finding.trial.and_then(|index| self.trials.get(index));
        trial.and_then(|trial| faults.get(..trial.fault_numbers().end)).unwrap_or(faults)
    }

    /// Of the faults of its run, those of a finding's trial.
    pub(crate) fn trial_of<'a, T>(&self, finding: &Finding, faults: &'a [T]) -> Option<&'a [T]> {
        faults.get(self.trials.get(finding.trial?)?.fault_numbers())
    }
}

fn undecided(run: &RunDirectory, assessment: &Assessment) -> Option<String> {
    let reason = assessment.findings.iter().find_map(|one| search::spoils_run(one, !run.trials.is_empty()));
    let is_idle = !run.scenario.runs_commands() && acknowledged_s(run).next().is_none();
    // The scenario may have turned off the limit on missing history.
    reason.or_else(|| run.history_flaw.clone()).or_else(|| is_idle.then(|| "no write succeeded".to_owned()))
}

/// Whether the workload is commands, and none ran during or soon after this fault.
fn is_after_commands(run: &RunDirectory, fault: usize) -> bool {
    let load = run
        .properties
        .executions
        .iter()
        .filter(|one| one.source == Source::Command && one.from_s < run.end_s());
    let last_s = load.map(|one| one.to_s).fold(0.0, f64::max);
    run.scenario.runs_commands()
        && events(run, EventKind::Fault).any(|event| event.fault == Some(fault) && event.invoked_s > last_s)
}

fn events(run: &RunDirectory, kind: EventKind) -> impl Iterator<Item = &Event> {
    run.events.iter().filter(move |event| event.event == kind)
}

/// The writes; or the reads, if the load only reads.
fn writes(run: &RunDirectory) -> impl Iterator<Item = Operation> {
    let is_write = run.scenario.load.writes();
    run.rows().iter().filter(move |operation| is_write(operation.kind))
}

fn added_bytes(run: &RunDirectory) -> f64 {
    let resources = run.resources();
    let series =
        |node| [NodeResource::Memory, NodeResource::Disk].map(|resource| resources.series(node, resource));
    let rise = |series: Vec<(f64, f64)>| series.iter().map(|point| point.1 - series[0].1).fold(0.0, f64::max);
    resources.node_ids().into_iter().flat_map(series).map(rise).sum()
}

fn sustained(run: &RunDirectory) -> f64 {
    let load = &run.scenario.load;
    let end_s = crate::hunt::plan::warmup(load).as_secs_f64();
    let is_prompt = |operation: &Operation| {
        operation.outcome == OutcomeKind::Ok
            && operation.latency_ns() < Some(load.timeout.as_nanos() as u64 / 2)
    };
    // The first fault would delay the last ones.
    let due = run.rows().due_between(0.45 * end_s, 0.9 * end_s);
    due.iter().filter(is_prompt).count() as f64 / due.iter().count().max(1) as f64
}

/// When they succeeded.
fn acknowledged_s(run: &RunDirectory) -> impl Iterator<Item = f64> {
    writes(run).filter(|write| write.outcome == OutcomeKind::Ok).filter_map(|write| write.done_s())
}

/// The times from the loss of a leader, or from the restart of all nodes, until the cluster had a leader again.
fn elections_s(run: &RunDirectory) -> Vec<f64> {
    let elections = run.scenario.faults.iter().enumerate().filter_map(|(index, fault)| {
        let last = |kind| events(run, kind).filter(|event| event.fault == Some(index)).last();
        let (from_s, ends): (_, Vec<_>) = match fault.target {
            Target::All if fault.kind.process_state() == ProcessState::Killed => {
                (last(EventKind::Heal)?.completed_s, acknowledged_s(run).collect())
            }
            Target::Leader if fault.kind.properties().ends_tenure => (
                last(EventKind::Fault)?.completed_s,
                events(run, EventKind::Leader).map(|event| event.completed_s).collect(),
            ),
            _ => return None,
        };
        let until_s = ends.into_iter().filter(|at_s| *at_s > from_s).reduce(f64::min)?;
        let is_disturbed =
            events(run, EventKind::Fault).any(|other| other.invoked_s > from_s && other.invoked_s < until_s);
        (!is_disturbed).then_some(until_s - from_s)
    });
    elections.collect()
}
