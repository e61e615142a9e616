//! Ends the members of a run, and writes what it has recorded.

use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures_util::future::OptionFuture;
use loadgen_cluster::MemberKind;
use loadgen_judge::excuses::Hit;
use loadgen_record::{
    Event, Manifest, Readback, StageSample,
    excused::Excused,
    file,
    file_operations::FileOperationCount,
    interruption::{Cause, Interruption},
    problems::NodeProblem,
    transitions::{self, Transition},
    trials::{TrialRecord, Unsteady},
    write_events, write_node_samples, write_stage_samples,
};
use tokio::time::Instant;
use veil_env::os_error::with_causes;
use veil_types::NodeId;

use super::Run;
use crate::{
    RunError, audit, failures, gather, injection,
    journal::Journal,
    loading::Ended,
    manifest,
    observe::{Observations, Observer},
    rules::Seen,
    supervision::Supervisor,
    system::{NodeIds, Nodes, SystemUnderTest},
};

/// What the nodes hold after the last heal.
pub(super) struct FinalState {
    pub(super) ids: NodeIds,
    pub(super) readback: Readback,
    pub(super) stages: Vec<StageSample>,
}

/// The results of the load.
pub(super) struct Measured {
    pub(super) manifest: Manifest,
    /// When the load began, on both clocks.
    pub(super) start: Instant,
    pub(super) started: SystemTime,
    /// The folders of the generators.
    pub(super) parts: Vec<PathBuf>,
    pub(super) ended: Ended,
    pub(super) longest_stall: Duration,
    pub(super) state: FinalState,
}

/// A deployment whose load is over. Its members still run.
pub(crate) struct Exercised {
    pub(super) system: Box<dyn SystemUnderTest>,
    pub(super) supervisor: Arc<Supervisor>,
    pub(super) observer: Observer,
    pub(super) journal: Journal,
    pub(super) measured: Measured,
}

/// All that is left of a deployment.
pub(crate) struct Recording {
    measured: Measured,
    observed: Observations,
    transitions: Vec<Transition>,
    seen: Option<Seen>,
    excused: Vec<Excused>,
    problems: Vec<NodeProblem>,
    services: Vec<(NodeId, String)>,
    file_operations: Vec<FileOperationCount>,
}

impl Exercised {
    /// Collects what only the running members can tell, and ends them.
    pub(crate) async fn tear_down(self, Run { redaction, stop, .. }: &Run) -> Recording {
        let Self { system, supervisor, observer, journal, mut measured } = self;
        let Measured { ended, manifest, state, start, .. } = &mut measured;
        let Nodes { cluster, database, .. } = system.nodes().clone();
        let (mut crashes, mut excused) = (supervisor.crashes(), supervisor.excused());
        ended.failures.splice(..0, supervisor.report(&mut ended.events, &mut ended.evidence));
        drop(supervisor);
        let (services, file_operations) = match &cluster {
            Some(cluster) => (cluster.services(), injection::crash_point::count(&**cluster).await),
            None => Default::default(),
        };
        // Its other tables are written again later, in order of time.
        if let Err(error) = journal.finish() {
            let detail =
                format!("the load was ended, because it could not be recorded: {}", with_causes(&error));
            ended.failures.insert(0, Interruption::new(Cause::HistoryDamaged, detail));
        }
        let (transitions, observed) = (observer.transitions(), observer.finish());
        manifest::add_nodes(manifest, system.nodes(), &state.ids);
        ended.failures.extend(system.failure().map(|why| Interruption::new(Cause::ClientFailed, why)));
        let mut problems = system.problems();
        let seen = OptionFuture::from(system.rules().map(|rules| rules.finish(*start))).await;
        drop(system);
        // Before anything is written: this deletes the data of the nodes, which may have filled the disk.
        for (processes, offset) in [(cluster, 0), (database, MemberKind::Database.number(0) - 1)] {
            let Some(processes) = processes else { continue };
            processes.end().await;
            if let Some(mut crash) = processes.crash() {
                crash.member = crash.member.map(|member| member + offset);
                crashes.push(crash);
            }
        }
        // Before they are cut short, which could leave a part of a secret.
        let details = ended.failures.iter_mut().map(|failure| &mut failure.detail);
        let details = details.chain(excused.iter_mut().map(|exit| &mut exit.detail));
        for text in
            crashes.iter_mut().flat_map(|crash| [&mut crash.evidence, &mut crash.message]).chain(details)
        {
            *text = redaction.text(text);
        }
        // The signal that has stopped the run may also have reached its nodes.
        if !*stop.borrow() {
            problems.splice(..0, failures::crashes(&crashes, &ended.failures));
        }
        // They come first, as they are the likely cause of other failures.
        let crashes = Vec::from_iter(crashes.iter().map(|crash| failures::of_crash(crash, &ended.failures)));
        ended.failures.retain(|one| one.cause != Cause::Crash || one.fault.is_some());
        ended.failures.splice(..0, crashes);
        Recording { measured, observed, transitions, seen, excused, problems, services, file_operations }
    }
}

impl Recording {
    /// Completes the run directory.
    pub(crate) fn write(self, Run { folder, began_at, stop, watching, .. }: &Run) -> Result<(), RunError> {
        let Self { measured, observed, transitions, seen, mut excused, problems, services, file_operations } =
            self;
        let Measured { manifest, start, started, parts, mut ended, longest_stall, state } = measured;
        let (scenario, FinalState { readback, stages, .. }) = (&ended.scenario, state);
        NodeProblem::write(folder, &problems)?;
        TrialRecord::write(folder, &ended.trials)?;
        Unsteady::write(folder, &ended.unsteady)?;
        ended.calls.write(folder)?;
        loadgen_record::file_operations::write(folder, &file_operations)?;

        readback.write(&folder.join(file::READBACK))?;
        write_stage_samples(&folder.join(file::STAGES), &stages)?;
        write_node_samples(&folder.join(file::NODES), &observed.samples)?;
        let mut events: Vec<Event> = ended.events.into_iter().chain(observed.leaders).collect();
        events.sort_by(|a, b| a.completed_s.total_cmp(&b.completed_s));
        write_events(&folder.join(file::EVENTS), &events)?;
        transitions::write(folder, &transitions)?;
        if let Some(seen) = seen {
            let (properties, of_rules) = seen.complete(folder, &Hit::all(&events, &scenario.faults), started);
            properties.write(folder)?;
            excused.extend(of_rules);
        }
        // The file has a limit, and doubts affect the verdict.
        excused.sort_by_key(|one| !loadgen_judge::excuses::is_doubt(one));
        Excused::write(folder, &excused)?;
        let gathered = gather::gather(folder, &parts, ended.counted, started, scenario.operation_names())?;
        ended
            .failures
            .extend(gathered.flaws.iter().map(|flaw| Interruption::new(Cause::HistoryDamaged, flaw)));
        let clock_error = ended.clock_error.unwrap_or_default();
        let audit = audit::Audit { scenario, events: &events, samples: &observed.samples, clock_error };
        audit.write(folder, ended.evidence)?;

        let was_stopped = *stop.borrow();
        let broken = watching.broken().borrow().clone();
        let early_end = match broken {
            Some(limit) => Some(Interruption::new(
                Cause::Aborted,
                format!("--abort-on-fail: the limit {limit:?} could no longer be met"),
            )),
            None => was_stopped.then(|| Interruption::new(Cause::Stopped, "stopped by the user")),
        };
        failures::name_services(&mut ended.failures, &services);
        let interruptions = failures::interruptions(early_end, ended.failures);
        let reasons = Vec::from_iter(interruptions.iter().map(|one| one.detail.clone()));
        let interrupted = (!reasons.is_empty()).then(|| manifest::in_short(&reasons));
        let manifest = Manifest {
            load_s: scenario.load.length().as_secs_f64(),
            complete: interrupted.is_none(),
            interrupted,
            interruptions,
            history: Some(gathered.history),
            first_request_s: manifest::first_request_s(&folder.join(file::HISTORY), start - *began_at),
            stood_still_s: Some(longest_stall.as_secs_f64()),
            clock_error_s: ended.clock_error.map(|error| error.as_secs_f64()),
            ..manifest
        };
        // The manifest is written last, so that a folder with a manifest is complete.
        manifest.write(&folder.join(file::MANIFEST))?;
        // It is missing if the journal has failed, and is not read beside a manifest.
        let _ = std::fs::remove_file(folder.join(file::UNFINISHED));
        Ok(())
    }
}
