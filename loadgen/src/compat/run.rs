//! A run, with its load and its faults.

use std::{future::pending, path::PathBuf, sync::Arc};

use loadgen_cluster::{
    Cluster,
    access::NodeAccess,
    pool::{Launcher, Part},
};
use loadgen_record::Event;
use loadgen_run::{
    Finished, GeneratorError, Retention, RunError, WatchOptions,
    injection::{FaultLog, Progress, Targets},
};
use loadgen_workload::{
    Planned, Scheduled,
    arrival::Schedule,
    generator::{Counts, Task},
};
use rand::Rng;
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use veil_wire::client::Leadership;

use super::{
    convert::{Released, each_to_inner, released},
    fault::Fault,
    live::Interval,
    scenario::{Load, Scenario},
};

/// Runs a scenario and records it. Returns the folder of the run.
///
/// `stop` ends the load early; the recordings are kept, and marked as incomplete. Dropping the future kills all nodes
/// and generators that were started.
///
/// # Errors
/// If the scenario cannot be carried out, or the run cannot be recorded. All nodes and generators that were started are
/// then ended.
pub async fn run(options: RunOptions, stop: watch::Receiver<bool>) -> Result<PathBuf, RunError> {
    loadgen_run::run(options.into_inner(), stop).await
}

/// What to run, and where to record it.
#[derive(Debug, Clone)]
pub struct RunOptions {
    /// The scenario to run.
    pub scenario: Scenario,
    /// The name of the scenario file, without folder and extension. Run folders are named after it.
    pub name: String,
    /// The folder in which the run directory is created.
    pub out: PathBuf,
    /// The addresses of an existing cluster, and how to access it. If `None`, a cluster is started.
    pub nodes: Option<(Vec<String>, NodeAccess)>,
    /// The executable that acts as a node, see [`crate::cli::node`], and as a generator, see
    /// [`loadgen_workload::generator::child`].
    pub program: PathBuf,
    /// Keep the nodes' data folders.
    pub keep_data: bool,
    /// Also record latencies in a separate file, for other tools. The history contains them anyway.
    pub latencies: bool,
    /// How the load is watched.
    pub watch: WatchOptions,
}

impl RunOptions {
    pub(super) fn into_inner(self) -> loadgen_run::RunOptions {
        let Self { scenario, name, out, nodes, program, keep_data, latencies, watch } = self;
        let defaults = loadgen_run::RunOptions::new(scenario.to_inner(), name, out, program);
        loadgen_run::RunOptions {
            nodes,
            retention: Retention::keep_if(keep_data),
            latencies,
            watch,
            ..defaults
        }
    }
}

/// The generators of a run. Dropping it ends them.
pub struct Pool(loadgen_run::Pool);

impl Pool {
    /// Starts a generator for each task, which records in the folder of the task, and waits until all are ready.
    ///
    /// # Errors
    /// If a generator does not start or does not get ready. The others are then ended.
    pub async fn assemble(
        launcher: &dyn Launcher,
        tasks: Vec<(Task, PathBuf)>,
    ) -> Result<Self, GeneratorError> {
        loadgen_run::Pool::assemble(launcher, tasks).await.map(Self)
    }

    /// Tells all generators when the first stage begins.
    ///
    /// # Errors
    /// If a generator has ended.
    pub async fn start(&mut self, at: std::time::Instant) -> Result<(), GeneratorError> {
        self.0.start(at).await
    }

    /// Waits until all generators are done. After a `stop`, or when one of them fails, they begin no further
    /// operations.
    pub async fn finish(self, stop: watch::Receiver<bool>) -> Finished {
        self.0.finish(stop).await
    }

    /// The operations that have ended so far.
    pub fn tally(&self) -> Tally {
        Tally(self.0.tally())
    }
}

/// How the operations of all generators have ended so far. Clones share state.
#[derive(Debug, Clone, Default)]
pub struct Tally(loadgen_run::Tally);

impl Tally {
    /// All of them together.
    pub fn total(&self) -> Counts {
        self.0.total()
    }

    /// The operations that have ended since the last call.
    pub fn take_interval(&self) -> Interval {
        released(self.0.take_interval())
    }
}

/// The due times of all operations of `load`: nanoseconds since the start of the first stage, ascending, all before the
/// end of the last stage. The same seed of `rng` gives the same times on every machine.
///
/// # How
///
/// Let r(t) be the rate at time t, and Λ(t) = ∫₀ᵗ r the average number of operations that are due by then.
///
/// - *Constant*: operation k = 0, 1, 2, … is due where Λ(t) = k. At a constant rate the gaps are
///   equal, and in a ramp they shrink or grow smoothly.
/// - *Poisson*: the points of a Poisson process of rate r, moved by Λ, are a Poisson process of
///   rate 1, whose gaps are exponential with mean 1. So the gaps E₁, E₂, … are drawn, and operation
///   k is due where Λ(t) = E₁ + … + Eₖ. This is exact for any rate that changes with time.
///
/// At the time t within a stage of length L, whose rate goes from a to b,
///
/// ```text
/// Λ(t) = a t + s t² / 2        with the slope s = (b - a) / L
/// ```
///
/// So the time at which Λ reaches m is the smaller root of a quadratic equation. In the form
///
/// ```text
/// t = 2 m / (a + √(a² + 2 s m))
/// ```
///
/// no nearly equal numbers are subtracted. It also holds for s = 0, where it is m / a. √(a² + 2 s m) is the rate at t.
/// The part of a gap that is left at the end of a stage is carried over into the next one.
///
/// Only additions, multiplications, divisions and roots are used. Their results are the same on all machines. The last
/// digit of a logarithm may differ, so `exponential` does not use one.
pub fn schedule<R: Rng>(load: &Load, rng: R) -> Schedule<R> {
    loadgen_workload::arrival::schedule(&load.to_inner(), rng)
}

/// The random choices for a load, or for one part of it.
///
/// Operations are numbered over all parts: first the registrations, with the numbers of the users, then the sealings of
/// the set-up, then the load in order of due time.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Images to seal before the first stage.
    pub set_up: Vec<Planned>,
    /// The operations of the load.
    pub load: Operations,
}

impl Plan {
    /// Draws all images for the set-up now, and all operations later, one by one. Keeps those of the users in `part`.
    /// All parts together are exactly the operations of a single generator.
    pub fn draw(load: &Load, seed: u64, part: Part) -> Self {
        let plan = loadgen_workload::Plan::draw(&load.to_inner(), seed, part);
        Self { set_up: plan.set_up, load: Operations(plan.load) }
    }
}

/// The operations of a load, or of one part of it, in order of due time. Each one is drawn when it is needed, so a load
/// of a day needs no more memory than one of a second.
#[derive(Debug, Clone)]
pub struct Operations(loadgen_workload::Operations);

impl Operations {
    /// The operation with this number of a user in a closed loop, if it is sent `due_ns` after the first stage began.
    pub fn turn(&self, user: u32, number: u64, due_ns: u64) -> Planned {
        planned(self.0.turn(user, number, due_ns))
    }
}

impl Iterator for Operations {
    type Item = Planned;

    fn next(&mut self) -> Option<Planned> {
        self.0.next().map(planned)
    }
}

fn planned(Scheduled { op, due_ns, kind, user, draw }: Scheduled) -> Planned {
    Planned { op, due_ns, kind: released(kind), user, draw }
}

/// Injects and heals every fault when it is due after `start`. Faults on one node overlap, unless they exclude each
/// other. Those that wait until the cluster is healthy are injected one after the other.
///
/// When the load is over, active faults are healed at once, so that the cluster can be read back. A fault that was due
/// just before the end is still injected, unless it waits until the cluster is healthy, or the load was ended early.
/// Events are sent to `told` as soon as they have happened.
pub async fn inject_all(
    faults: &[Fault],
    seed: u64,
    targets: &Targets,
    leadership: watch::Receiver<Leadership>,
    start: Instant,
    load: watch::Receiver<Progress>,
    told: mpsc::UnboundedSender<Event>,
) -> FaultLog {
    loadgen_run::injection::inject_all(
        &each_to_inner(faults, Default::default()),
        seed,
        targets,
        leadership,
        start,
        load,
        told,
    )
    .await
}

/// Once `over` is true, no further fault is injected, and active ones are healed.
#[deprecated = "use `loadgen::injection::inject_all`"]
pub async fn inject_until(
    faults: &[Fault],
    seed: u64,
    cluster: Arc<dyn Cluster>,
    leadership: watch::Receiver<Leadership>,
    start: Instant,
    mut over: watch::Receiver<bool>,
) -> FaultLog {
    let targets = Targets { nodes: cluster, workers: 0, peers: None, database: None };
    let (progress, load) = watch::channel(Progress::Running);
    let (told, _events) = mpsc::unbounded_channel();
    let forward = async {
        // A sender that is gone has ended the load, too.
        let _ = over.wait_for(|over| *over).await;
        progress.send_replace(Progress::CutShort);
        pending().await
    };
    tokio::select! {
        biased;
        never = forward => never,
        log = inject_all(faults, seed, &targets, leadership, start, load, told) => log,
    }
}
