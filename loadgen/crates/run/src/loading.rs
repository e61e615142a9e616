//! Loads the cluster while faults are injected, and decides when both end.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};

use loadgen_record::{
    Counted, Event,
    calls::RecordedCalls,
    evidence::EvidenceRow,
    interruption::{Cause, Interruption},
    trials::{TrialRecord, Unsteady},
};
use loadgen_scenario::{Scenario, fault::Duplicate};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use crate::{
    RunOptions,
    calls::Calls,
    injection::{Injected, Injector, Progress, Targets, evidence::Recorder, generators::Generators},
    journal::Journal,
    observe::Observer,
    pool::{Finished, Pool},
    rules::Rules,
    supervision::Supervisor,
    trials::{Course, Steady, Trials},
    watching::{Sources, Watching},
};

/// The results of a finished load.
pub(crate) struct Ended {
    /// The scenario as it was carried out.
    pub(crate) scenario: Scenario,
    /// Empty unless faults have waited for the steady state.
    pub(crate) trials: Vec<TrialRecord>,
    /// What did not work after the last of them.
    pub(crate) unsteady: Vec<Unsteady>,
    /// When faults were injected and healed.
    pub(crate) events: Vec<Event>,
    /// What the faults did.
    pub(crate) evidence: Vec<EvidenceRow>,
    pub(crate) calls: RecordedCalls,
    /// Differences from the scenario.
    pub(crate) failures: Vec<Interruption>,
    /// How much each generator has recorded.
    pub(crate) counted: Vec<Option<Counted>>,
    /// The maximum error of their times, if they do not all share this machine's clock.
    pub(crate) clock_error: Option<Duration>,
}

/// What watches and records a load.
pub(crate) struct Loading<'a> {
    pub(crate) options: &'a RunOptions,
    /// The run directory.
    pub(crate) folder: &'a Path,
    pub(crate) observer: &'a Observer,
    pub(crate) journal: &'a Journal,
    pub(crate) supervisor: &'a Arc<Supervisor>,
    pub(crate) rules: Option<&'a Rules>,
    pub(crate) watching: &'a Watching,
    /// When the load begins, on both clocks.
    pub(crate) start: Instant,
    pub(crate) started: SystemTime,
    /// How long the system took to serve after its nodes were ready.
    pub(crate) set_up: Duration,
}

/// Lets the generators load the cluster while faults are injected, until both are over.
pub(crate) async fn load(
    loading: Loading<'_>,
    targets: Option<Targets>,
    pool: Pool,
    stop: &watch::Receiver<bool>,
) -> Ended {
    let Loading { options, folder, observer, journal, supervisor, rules, watching, start, started, set_up } =
        loading;
    let scenario = &options.scenario;
    let (ending, halted) = watch::channel(false);
    let (halt, stop) = (halt(stop.clone(), watching.broken(), journal, &ending), halted);
    let (controls, to_generators) = mpsc::unbounded_channel();
    let (told, mut happened) = mpsc::unbounded_channel::<Event>();
    let (forward, injected) = mpsc::unbounded_channel();
    let recording = async {
        while let Some(event) = happened.recv().await {
            journal.note(event.clone());
            // Nobody may be watching.
            let _ = forward.send(event);
        }
    };
    let (progress, seen) = watch::channel(Progress::Running);
    let recorder = Recorder::default();
    let tally = pool.tally();
    let calls =
        targets.as_ref().and_then(|targets| Calls::new(&targets.nodes, scenario, started)).map(Arc::new);
    let faults = async {
        let scheduled = |injected| Course {
            scenario: scenario.clone(),
            trials: Vec::new(),
            unsteady: Vec::new(),
            injected,
        };
        let Some(targets) = targets else {
            drop(told);
            return scheduled(Injected::default());
        };
        let (cluster, evidence) = (targets.nodes.clone(), recorder.clone());
        let mut injector = Injector::new(
            targets,
            observer.leadership(),
            start,
            seen.clone(),
            told,
            recorder.clone(),
            Some(supervisor.clone()),
        );
        let idempotent = Duplicate::default().requests(&scenario.cluster);
        let has_deadlines = scenario.cluster.client().is_some_and(|client| client.has_deadlines());
        injector.generators =
            Some(Generators { controls: controls.clone(), tally: tally.clone(), idempotent, has_deadlines });
        injector.calls.clone_from(&calls);
        injector.search = options.chooser().cloned();
        if options.has_trials() {
            let steady = Steady {
                load: &scenario.load,
                tally,
                controls,
                rules,
                supervisor,
                has_deadlines,
                start,
                period: Default::default(),
            };
            let course = Box::pin(
                Trials {
                    options,
                    folder,
                    cluster,
                    injector,
                    evidence,
                    steady,
                    start,
                    set_up,
                    is_injecting: false.into(),
                }
                .run(),
            )
            .await;
            ending.send_replace(true);
            return course;
        }
        let awaits_writes = options.awaits_writes && !scenario.runs_commands();
        while awaits_writes
            && *seen.borrow() == Progress::Running
            && !tally.has_succeeded(scenario.load.writes())
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        scheduled(injector.run(&scenario.faults, scenario.seed).await)
    };
    let sources = Sources {
        tally: pool.tally(),
        samples: observer.samples(),
        leadership: observer.leadership(),
        faults: injected,
        start,
        stop: stop.clone(),
    };
    let loading = async {
        let end = start + scenario.load.length();
        let mut stopped = stop.clone();
        let over = async {
            tokio::select! {
                // If the user ends the run, do not wait for operations that a fault delays,
                Ok(_) = stopped.wait_for(|stop| *stop) => progress.send_replace(Progress::CutShort),
                // nor after the end of the load: operations may be unanswered because of the fault.
                () = tokio::time::sleep_until(end), if !options.has_trials() => progress.send_replace(Progress::Over),
            };
            std::future::pending().await
        };
        let finished = tokio::select! {
            finished = pool.finish_under(to_generators, stop.clone()) => finished,
            never = over => never,
        };
        // If all generators have ended early, the load is over, too.
        progress.send_if_modified(|now| {
            let is_early = *now == Progress::Running;
            *now = if is_early { Progress::CutShort } else { *now };
            is_early
        });
        finished
    };
    let over = Box::pin(async { tokio::join!(loading, faults, recording) });
    let over = async {
        match &calls {
            Some(calls) => calls.during(over).await,
            None => (over.await, Ok(())),
        }
    };
    let ((Finished { wrong, counted, clock_error }, course, ()), observed) = tokio::select! {
        ended = watching.until(over, sources) => ended,
        never = halt => never,
    };
    let generators = wrong.into_iter().map(|failure| Interruption::new(Cause::GeneratorFailed, failure));
    let Course { scenario, trials, unsteady, injected: Injected { events, failures } } = course;
    let unobserved = observed.err().map(|error| Interruption::new(Cause::FaultFailed, error));
    Ended {
        scenario,
        trials,
        unsteady,
        events,
        evidence: recorder.take(),
        calls: calls.map(|calls| calls.recorded()).unwrap_or_default(),
        failures: generators.chain(failures).chain(unobserved).collect(),
        counted,
        clock_error,
    }
}

/// Signals the end of the load when the user requests it, a limit can no longer hold, or nothing can be recorded. The
/// future never completes.
async fn halt<T>(
    mut user: watch::Receiver<bool>,
    mut broken: watch::Receiver<Option<String>>,
    journal: &Journal,
    ending: &watch::Sender<bool>,
) -> T {
    tokio::select! {
        Ok(_) = user.wait_for(|stop| *stop) => {}
        Ok(_) = broken.wait_for(Option::is_some) => {}
        () = journal.failed() => {}
    }
    ending.send_replace(true);
    std::future::pending().await
}
