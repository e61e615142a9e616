//! Loads a deployment while faults hit it, and reads it back.

use std::{sync::Arc, time::Duration};

use loadgen_record::{Readback, trials::State};
use tokio::time::Instant;
use veil_env::executor;

use super::{
    Deployment, Run,
    recording::{Exercised, FinalState, Measured},
};
use crate::{
    RunError,
    injection::Targets,
    journal::Journal,
    loading::{Ended, Loading, load},
    manifest,
    probe::{Probe, Stalls},
    progress::Step,
    supervision::Supervisor,
    system::{Nodes, SystemUnderTest},
};

/// The pause between set-up and the first stage, in which the generators get the order to start. In a simulation,
/// they get it immediately.
fn start_delay() -> Duration {
    Duration::from_millis(if executor::is_simulated() { 50 } else { 500 })
}

impl Deployment {
    /// Carries out the scenario's schedule, or one trial after the other.
    pub(crate) async fn exercise(self, run: &Run) -> Result<Exercised, RunError> {
        let Self { peers, system, mut pool, parts } = self;
        let Run { options, folder, watching, stop, .. } = run;
        let scenario = &options.scenario;
        let Nodes { cluster, database, .. } = system.nodes().clone();
        let ids = system.ids().await;
        let mut manifest = manifest::unfinished(options, folder, run.began, system.users(&scenario.load));
        manifest::add_nodes(&mut manifest, system.nodes(), &ids);
        let ready = match &options.duet {
            Some(duet) => duet.meet(&scenario.load).await.map_err(RunError::OtherCopy)?,
            None => Instant::now(),
        };
        // From here to the end of the load, this task must not wait for the disk, which may stall for longer than `start_delay`.
        let start = ready + start_delay();
        let mut observer = system.observe(start)?;
        if let Some(cluster) = &cluster {
            observer.sample_usage(cluster, &scenario.pass.limits, start);
        }
        pool.start(start.into_std()).await?;
        let started = run.began + (start - run.began_at);
        manifest.load_began = Some(humantime::format_rfc3339_millis(started).to_string());
        // Simulated time does not depend on the machine.
        let probe = (!executor::is_simulated())
            .then(|| Probe::start(folder, start.into_std(), observer.samples().resources));
        let journal = Journal::start(folder, manifest.clone(), observer.samples(), probe)?;
        let stalls = Stalls::watch();
        let targets = cluster.clone().map(|nodes| Targets {
            nodes,
            workers: scenario.cluster.workers() as usize,
            peers: peers.clone(),
            database: database.clone(),
        });
        let supervisor = Arc::new(Supervisor::new(cluster, scenario, start));
        let supervised = async {
            let (observer, journal, supervisor, rules) = (&observer, &journal, &supervisor, system.rules());
            let set_up = system.set_up_time();
            let loading = Loading {
                options,
                folder,
                observer,
                journal,
                supervisor,
                rules,
                watching,
                start,
                started,
                set_up,
            };
            let loading = Box::pin(load(loading, targets, pool, stop));
            let ended = match rules {
                Some(rules) => rules.beside(loading, start, stop).await,
                None => loading.await,
            };
            let longest_stall = stalls.longest();
            // Peers log users in, so they end before the nodes are read back.
            if let Some(peers) = peers {
                peers.end().await;
            }
            let state = read_back(&*system, supervisor, &ended, run).await;
            Measured { manifest, start, started, parts, ended, longest_stall, state }
        };
        let measured = supervisor.during(Box::pin(supervised)).await;
        Ok(Exercised { system, supervisor, observer, journal, measured })
    }
}

/// Reads the final state, and runs the last checks. Neither waits again for what a trial has waited for in vain.
async fn read_back(
    system: &dyn SystemUnderTest,
    supervisor: &Supervisor,
    ended: &Ended,
    Run { stop, .. }: &Run,
) -> FinalState {
    let step = Step::begin("reading the final state of every node");
    let state = ended.trials.last().map_or(State::Steady, |last| last.state);
    supervisor.settle(stop.clone()).await;
    if let Some(cluster) = &system.nodes().cluster {
        cluster.catch_up().await;
    }
    let ids = system.ids().await;
    let (readback, stages) = match state {
        State::NotReady | State::Failing | State::Unanswered => {
            (Readback { nodes: Vec::new(), silent: Vec::new() }, Vec::new())
        }
        _ => (system.read_back(&ids).await, system.stages(&ids).await),
    };
    drop(step);
    // Only another execution tells a test command that hangs from one that did not get its turn.
    let concludes = state == State::Steady || (state == State::Unknown && ended.scenario.runs_commands());
    match system.rules() {
        Some(rules) if concludes => rules.conclude(!ended.events.is_empty(), stop).await,
        // A crash or a violation has ended the trials at once, and must not hide another violation.
        Some(rules) if matches!(state, State::Interrupted | State::Violated) => {
            rules.check_invariants(stop).await;
        }
        _ => {}
    }
    supervisor.settle(stop.clone()).await;
    FinalState { ids, readback, stages }
}
