//! Turns a run of an earlier release into one of today, in memory. No other code asks which release recorded a run.
//!
//! Those releases recorded some facts only in messages. The words here are theirs, and must not follow today's.

use std::{collections::BTreeSet, path::Path};

use crate::{
    EventKind, Manifest,
    exits::{Exited, Status},
    interruption::{Cause, Interruption},
    process_name,
    trials::{State, Unsteady},
};
use loadgen_scenario::{
    Driver,
    HistoryCheck::{self, Converged, NoLostAck, Quota},
    OperationKind, System,
};
use serde::Serialize;

use crate::read::{LogLine, RunDirectory, exits};

/// Something that runs record today, and that a stored run lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Unrecorded {
    /// `history` in `run.json`.
    HistorySize,
    /// `machine.csv`.
    MachineStalls,
    /// `problems.csv`.
    Crashes,
    /// `evidence.csv`.
    FaultEvidence,
    /// `resources.csv`.
    Resources,
    /// `flow-durations.bin`, and the flows that the end of the run cut off.
    FlowEnds,
    /// `transitions.csv`.
    Transitions,
    /// `completed-tasks.csv`.
    CompletedTasks,
}

impl Unrecorded {
    /// What reports call it.
    pub fn words(self) -> &'static str {
        match self {
            Self::HistorySize => "the size of the history",
            Self::MachineStalls => "machine stalls",
            Self::Crashes => "crashes",
            Self::FaultEvidence => "fault evidence",
            Self::Resources => "open files and disk use",
            Self::FlowEnds => "durations of flows, and the flows that were cut off",
            Self::Transitions => "when nodes noticed a fault",
            Self::CompletedTasks => "each node's seals",
        }
    }
}

/// Fills in what the run in `folder` recorded in another form, and lists what it did not record.
pub(crate) fn migrate(folder: &Path, run: &mut RunDirectory) {
    let Some(patch) = patch(&run.manifest) else { return };
    run.not_recorded = not_recorded(run, patch);
    if run.lacks(Unrecorded::HistorySize) {
        // Nothing is known to be missing, so the checks still look for violations.
        run.history_flaw = None;
    }
    // A leader was recorded when a poll had found it. That came up to this long after the poll before.
    let unseen_s = match run.scenario.cluster.system {
        System::User(_) => 0.12,
        System::BuiltIn(_) => 0.02,
        System::Veil(_) => 0.0,
    };
    for event in run.events.iter_mut().filter(|event| event.event == EventKind::Leader) {
        event.invoked_s = (event.completed_s - unseen_s).max(event.completed_s.min(0.0));
    }
    for row in &mut run.excused {
        let today = match &*row.excuse {
            "panic_after_disk_fault" | "panic_about_disk" => "disk_error",
            "panic_at_start" => "start_without_dependency",
            "slowed_down" | "panic_about_connection" => "lost_connection",
            "late_exit" | "late_panic" => "late_lost_connection",
            _ => continue,
        };
        today.clone_into(&mut row.excuse);
    }
    if patch == 0 && run.scenario.pass.history == [NoLostAck, Quota, Converged] {
        // These were all checks, so the scenario need not have named them.
        run.scenario.pass.history = HistoryCheck::ALL.to_vec();
    }
    if patch < 4 {
        run.manifest.interruptions =
            run.manifest.interrupted.as_deref().map(interruptions).unwrap_or_default();
        for problem in &mut run.problems {
            let prefix = problem.node.map(|node| format!("{} exited unexpectedly: ", process_name(node)));
            if let Some(evidence) = prefix.and_then(|prefix| problem.detail.strip_prefix(&prefix)) {
                problem.detail = evidence.to_owned();
            }
        }
    }
    if patch < 6 {
        // Only the first request that did not work was recorded, with its trial.
        let failed = run.trials.last().filter(|last| last.state != State::Steady);
        run.unsteady.extend(failed.map(|last| Unsteady {
            node: last.node,
            ..Unsteady::new(last.state, &last.subject, &last.detail)
        }));
        run.exits = exits::read(folder, run, |_, lines| exits_in(lines));
    }
}

/// The `N` of a run of release 0.1.N.
fn patch(manifest: &Manifest) -> Option<u32> {
    let patch = manifest.version.strip_prefix("0.1.")?.parse().ok()?;
    // 0.1.1 calls itself 0.1.0, but counts records, and notes when the load began.
    Some(u32::from(manifest.history.is_some() || manifest.load_began.is_some()).max(patch))
}

fn not_recorded(run: &RunDirectory, patch: u32) -> Vec<Unrecorded> {
    let is_real = run.manifest.driver != Driver::Simulated.name();
    let is_own = run.manifest.driver != Manifest::EXISTING;
    let has_faults = !run.scenario.faults.is_empty();
    // Each with the first release that recorded it, and whether such a run has it today.
    let all = [
        (Unrecorded::HistorySize, 1, true),
        (Unrecorded::MachineStalls, 2, is_real),
        (Unrecorded::Crashes, 3, is_own),
        (Unrecorded::FaultEvidence, 3, has_faults),
        (Unrecorded::Resources, 3, is_real && is_own),
        (Unrecorded::FlowEnds, 5, !run.scenario.load.flows.is_empty()),
        (Unrecorded::Transitions, 6, has_faults && run.scenario.cluster.names_leader()),
        (Unrecorded::CompletedTasks, 6, run.scenario.load.sends(OperationKind::Seal)),
    ];
    all.into_iter().filter(|(_, since, applies)| patch < *since && *applies).map(|(what, ..)| what).collect()
}

/// The interruptions that `interrupted` in `run.json` names.
fn interruptions(why: &str) -> Vec<Interruption> {
    let cause = match why {
        _ if why.starts_with("--abort-on-fail") => Cause::Aborted,
        _ if why.starts_with("stopped by the user") => Cause::Stopped,
        _ if why.starts_with("load generator g") => Cause::GeneratorFailed,
        _ => Cause::Unknown,
    };
    let failures = why.split("node n").skip(1);
    let nodes = failures.filter_map(|rest| rest.split_once(" does not start: ")?.0.parse().ok());
    let restarts = BTreeSet::from_iter(nodes)
        .into_iter()
        .map(|node| Interruption { member: Some(node), ..Interruption::new(Cause::NotStarted, why) });
    std::iter::once(Interruption::new(cause, why)).chain(restarts).collect()
}

/// The exits that the lines of a log report, in place of `log.exits`.
pub(crate) fn exits_in(lines: &[LogLine]) -> Vec<Exited> {
    let exits = lines.iter().filter_map(|line| {
        let (_, how) = line.text.split_once(" exited with ").filter(|(program, _)| !program.contains(' '))?;
        let status = match how.rsplit_once(' ')? {
            ("exit code", code) => Status::Code(code.parse().ok()?),
            ("signal", signal) => Status::Signal(signal.parse().ok()?),
            _ => return None,
        };
        Some(Exited { line: line.text.clone(), status })
    });
    exits.collect()
}
