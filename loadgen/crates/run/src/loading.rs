//! Loads the cluster while faults are injected, and decides when both end.

use std::{sync::Arc, time::Duration};

use loadgen_record::{
    Counted, Event,
    evidence::EvidenceRow,
    interruption::{Cause, Interruption},
};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use crate::{
    RunOptions,
    injection::{Injected, Injector, Progress, Targets, evidence::Recorder},
    journal::Journal,
    observe::Observer,
    pool::{Finished, Pool},
    supervision::Supervisor,
    watching::{Sources, Watching},
};

/// The results of a finished load.
pub(crate) struct Ended {
    /// When faults were injected and healed.
    pub(crate) events: Vec<Event>,
    /// What the faults did.
    pub(crate) evidence: Vec<EvidenceRow>,
    /// Differences from the scenario.
    pub(crate) failures: Vec<Interruption>,
    /// How much each generator has recorded.
    pub(crate) counted: Vec<Option<Counted>>,
    /// The maximum error of their times, if they do not all share this machine's clock.
    pub(crate) clock_error: Option<Duration>,
}

/// Lets the generators load the cluster while faults are injected, until both are over.
pub(crate) async fn load(
    options: &RunOptions,
    targets: Option<Targets>,
    pool: Pool,
    (observer, journal, supervisor): (&Observer, &Journal, &Arc<Supervisor>),
    watching: &Watching,
    start: Instant,
    stop: &watch::Receiver<bool>,
) -> Ended {
    let scenario = &options.scenario;
    let (halt, stop) = halted(stop.clone(), watching.broken());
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
    let faults = async {
        let awaits_writes = options.awaits_writes && !scenario.runs_commands();
        while awaits_writes
            && *seen.borrow() == Progress::Running
            && !tally.has_succeeded(scenario.load.writes())
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        match targets {
            Some(targets) => {
                let leadership = observer.leadership();
                Injector::new(
                    targets,
                    leadership,
                    start,
                    seen,
                    told,
                    recorder.clone(),
                    Some(supervisor.clone()),
                )
                .run(&scenario.faults, scenario.seed)
                .await
            }
            None => {
                drop(told);
                Injected::default()
            }
        }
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
                () = tokio::time::sleep_until(end) => progress.send_replace(Progress::Over),
            };
            std::future::pending().await
        };
        let finished = tokio::select! {
            finished = pool.finish(stop.clone()) => finished,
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
    let over = async { tokio::join!(loading, faults, recording) };
    let (Finished { wrong, counted, clock_error }, Injected { events, failures }, ()) = tokio::select! {
        ended = watching.until(over, sources) => ended,
        never = halt => never,
    };
    let generators = wrong.into_iter().map(|failure| Interruption::new(Cause::GeneratorFailed, failure));
    Ended {
        events,
        evidence: recorder.take(),
        failures: generators.chain(failures).collect(),
        counted,
        clock_error,
    }
}

/// Signals the end of the load when the user requests it, or a limit can no longer hold. The future never completes.
fn halted<T>(
    mut user: watch::Receiver<bool>,
    mut broken: watch::Receiver<Option<String>>,
) -> (impl Future<Output = T>, watch::Receiver<bool>) {
    let (halt, stop) = watch::channel(false);
    let halting = async move {
        tokio::select! {
            Ok(_) = user.wait_for(|stop| *stop) => {}
            Ok(_) = broken.wait_for(Option::is_some) => {}
            // The sender is gone, so wait forever.
            else => std::future::pending().await,
        }
        halt.send_replace(true);
        std::future::pending().await
    };
    (halting, stop)
}
