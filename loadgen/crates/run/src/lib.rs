//! One execution of a scenario, from starting the cluster to reading it back.
//!
//! The run starts the cluster, observes it, and injects faults. The load comes from one [`generator`](loadgen_workload::generator)
//! within this process, or from several that a [`Launcher`] starts. Their recordings are merged, so that the run
//! directory does not depend on their number.

mod audit;
mod available;
pub mod cli;
mod clocks;
mod commit;

mod error;
mod failures;
mod folder;
mod gather;
pub mod injection;
mod journal;
pub mod live;
mod loading;
mod machine;
mod manifest;
pub mod observe;
mod options;
mod pool;
mod probe;
mod progress;
mod readback;
mod redaction;
mod rules;
mod social;
mod stages;
mod start;
mod summary;
mod supervision;
mod system;
mod watching;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures_util::future::OptionFuture;
use tokio::{sync::watch, time::Instant};
use veil_env::executor;

pub use available::survey;
pub use error::RunError;
pub use folder::make as make_folder;
use journal::Journal;
pub use loadgen_cluster::retention::{HeldData, Retention};
use loadgen_cluster::{
    Cluster, FIRST_DATABASE,
    pool::{Launcher, Part},
};
pub use loadgen_record::is_running;
use loadgen_record::{
    Event, Manifest, file,
    interruption::{Cause, Interruption},
    problems::NodeProblem,
    write_events, write_node_samples, write_stage_samples,
};
use loadgen_scenario::{Images, Inventory, Origin, Scenario};
use loadgen_workload::{
    Names,
    generator::{InProcess, Processes, Task},
};
use loading::load;
pub use machine::describe as describe_machine;
pub use options::RunOptions;
pub use pool::{Finished, GeneratorError, Pool, Tally};
use probe::Probe;
use probe::Stalls;
use progress::Step;
use start::start_peers;
pub use start::{Started, SystemOptions, start_cluster, start_servers};
use supervision::Supervisor;
use system::{Nodes, SystemUnderTest};
pub use watching::WatchOptions;

use self::injection::Targets;
use watching::Watching;

/// The pause between set-up and the first stage, in which the generators get the order to start. In a simulation,
/// they get it immediately.
fn start_delay() -> Duration {
    Duration::from_millis(if executor::is_simulated() { 50 } else { 500 })
}

/// Runs a scenario and records it. Returns the folder of the run.
///
/// `stop` ends the load early; the recordings are kept, and marked as incomplete. Dropping the future kills all nodes
/// and generators that were started.
///
/// # Errors
/// If the scenario cannot be carried out, or the run cannot be recorded. All nodes and generators that were started are
/// then ended.
pub async fn run(mut options: RunOptions, stop: watch::Receiver<bool>) -> Result<PathBuf, RunError> {
    if let Some((addresses, _)) = options.nodes.take_if(|_| options.scenario.system().has_own_client) {
        let changes = cli::http::to_running("--nodes", addresses);
        options.scenario = Scenario::parse_changed(&options.scenario.to_toml(), "the scenario", &changes)?;
    }
    let has_chaos = options.scenario.chaos.is_some();
    options.scenario = options.scenario.settle()?;
    if options.nodes.is_some() && !options.scenario.faults.is_empty() {
        return Err(RunError::NotOurs);
    }
    if options.nodes.is_some() && options.scenario.load.from == Origin::Inside {
        return Err(RunError::NoInside);
    }
    if options.nodes.is_some() && !options.scenario.system().can_attach {
        return Err(RunError::NotVeil);
    }
    // The run always starts the peers of simulated users itself, and they have data, too.
    let is_existing = options.nodes.is_some() || options.scenario.cluster.is_running();
    if is_existing && options.retention.keeps() && !options.scenario.load.has_peers() {
        return Err(RunError::NothingToKeep);
    }
    available::check(&options.scenario)?;
    let mut interrupted = stop.clone();
    if has_chaos && options.scenario.cluster.custom.is_some() {
        tokio::select! {
            aimed = available::aim_chaos(&mut options.scenario, &options.program) => aimed?,
            _ = interrupted.wait_for(|stop| *stop) => return Err(RunError::Interrupted),
        }
    }
    let watching = Watching::begin(&options.name, &options.scenario, &options.watch).await?;
    let (began, began_at) = (SystemTime::now(), Instant::now());
    let folder = folder::make(&options.out, &options.name, began)?;
    let scenario = &options.scenario;
    let _running =
        folder::begin(&folder, &scenario.to_redacted_toml()).inspect_err(|_| folder::discard(&folder))?;
    let redaction = redaction::Redaction::new(scenario, &folder);
    let ready = tokio::select! {
        ready = get_ready(&options, &folder) => ready.map_err(|error| redaction.error(error)),
        _ = interrupted.wait_for(|stop| *stop) => Err(RunError::Interrupted),
    };
    let Ready { peers, system, mut pool, parts } = ready.inspect_err(|error| match error {
        RunError::Interrupted => folder::remove(&folder),
        _ => folder::discard(&folder),
    })?;

    let Nodes { cluster, database, .. } = system.nodes().clone();
    let ids = system.ids().await;
    let mut manifest = manifest::unfinished(&options, &folder, began, system.users(&scenario.load));
    manifest::add_nodes(&mut manifest, system.nodes(), &ids);
    // From here to the end of the load, this task must not wait for the disk, which may stall for longer than `start_delay`.
    let start = Instant::now() + start_delay();
    let mut observer = system.observe(start)?;
    if let Some(cluster) = &cluster {
        observer.sample_usage(cluster, &scenario.pass.limits, start);
    }
    pool.start(start.into_std()).await?;
    let started = began + (start - began_at);
    manifest.load_began = Some(humantime::format_rfc3339_millis(started).to_string());
    // Simulated time does not depend on the machine.
    let probe = (!executor::is_simulated())
        .then(|| Probe::start(&folder, start.into_std(), observer.samples().resources));
    let journal = Journal::start(&folder, manifest.clone(), observer.samples(), probe)?;
    let stalls = Stalls::watch();
    let targets = cluster.clone().map(|nodes| Targets {
        nodes,
        workers: scenario.cluster.workers as usize,
        peers: peers.clone(),
        database: database.clone(),
    });
    let supervisor = Arc::new(Supervisor::new(cluster.clone(), scenario, start));
    let supervised = async {
        let loading = Box::pin(load(
            &options,
            targets,
            pool,
            (&observer, &journal, &supervisor),
            &watching,
            start,
            &stop,
        ));
        let ended = match system.rules() {
            Some(rules) => rules.beside(loading, start, &stop).await,
            None => loading.await,
        };
        let longest_stall = stalls.longest();
        // Peers log users in, so they end before the nodes are read back.
        if let Some(peers) = peers {
            peers.end().await;
        }
        let step = Step::begin("reading the final state of every node");
        supervisor.settle(stop.clone()).await;
        let ids = system.ids().await;
        let readback = system.read_back(&ids).await;
        let stages = system.stages(&ids).await;
        drop(step);
        if let Some(rules) = system.rules() {
            rules.conclude(!ended.events.is_empty(), &stop).await;
        }
        supervisor.settle(stop.clone()).await;
        (ended, longest_stall, ids, readback, stages)
    };
    let (mut ended, longest_stall, ids, readback, stages) = supervisor.during(Box::pin(supervised)).await;
    let mut crashes = supervisor.crashes();
    ended.failures.splice(..0, supervisor.report(&mut ended.events, &mut ended.evidence));
    drop(supervisor);
    let services = cluster.as_ref().map(|cluster| cluster.services()).unwrap_or_default();
    let file_operations = match &cluster {
        Some(cluster) => injection::crash_point::count(&**cluster).await,
        None => Vec::new(),
    };
    // Its other tables are written again below, in order of time.
    if let Err(error) = journal.finish() {
        veil_env::warn!(%error, "the measurements of the machine are not complete");
    }
    let observed = observer.finish();
    manifest::add_nodes(&mut manifest, system.nodes(), &ids);
    ended.failures.extend(system.failure().map(|why| Interruption::new(Cause::ClientFailed, why)));
    let mut problems = system.problems();
    let seen = OptionFuture::from(system.rules().map(|rules| rules.finish(start))).await;
    drop(system);
    // Before anything is written: this deletes the data of the nodes, which may have filled the disk.
    for (processes, offset) in [(cluster, 0), (database, FIRST_DATABASE - 1)] {
        let Some(processes) = processes else { continue };
        processes.end().await;
        if let Some(mut crash) = processes.crash() {
            crash.member = crash.member.map(|member| member + offset);
            crashes.push(crash);
        }
    }
    // Before they are cut short, which could leave a part of a secret.
    let details = ended.failures.iter_mut().map(|failure| &mut failure.detail);
    for text in crashes.iter_mut().flat_map(|crash| [&mut crash.evidence, &mut crash.message]).chain(details)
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
    NodeProblem::write(&folder, &problems)?;
    loadgen_record::file_operations::write(&folder, &file_operations)?;

    readback.write(&folder.join(file::READBACK))?;
    write_stage_samples(&folder.join(file::STAGES), &stages)?;
    write_node_samples(&folder.join(file::NODES), &observed.samples)?;
    let mut events: Vec<Event> = ended.events.into_iter().chain(observed.leaders).collect();
    events.sort_by(|a, b| a.completed_s.total_cmp(&b.completed_s));
    write_events(&folder.join(file::EVENTS), &events)?;
    if let Some(seen) = seen {
        seen.judge(&folder, &events, started).write(&folder)?;
    }
    let gathered = gather::gather(&folder, &parts, ended.counted, started, scenario.operation_names())?;
    ended.failures.extend(gathered.flaws.iter().map(|flaw| Interruption::new(Cause::HistoryDamaged, flaw)));
    let clock_error = ended.clock_error.unwrap_or_default();
    let audit = audit::Audit { scenario, events: &events, samples: &observed.samples, clock_error };
    audit.write(&folder, ended.evidence)?;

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
        complete: interrupted.is_none(),
        interrupted,
        history: Some(gathered.history),
        first_request_s: manifest::first_request_s(&folder.join(file::HISTORY), start - began_at),
        stood_still_s: Some(longest_stall.as_secs_f64()),
        clock_error_s: ended.clock_error.map(|error| error.as_secs_f64()),
        ..manifest
    };
    // The manifest is written last, so that a folder with a manifest is complete.
    Interruption::write(&folder, &manifest, interruptions)?;
    // It is missing if the journal has failed, and is not read beside a manifest.
    let _ = std::fs::remove_file(folder.join(file::UNFINISHED));
    Ok(folder)
}

/// Everything that the load needs.
struct Ready {
    /// The peers of simulated users, if these pass on images to each other.
    peers: Option<Arc<dyn Cluster>>,
    system: Box<dyn SystemUnderTest>,
    pool: Pool,
    /// The folder in which each generator records; empty if the only one records directly in the run directory.
    parts: Vec<PathBuf>,
}

/// Starts cluster and generators, and waits until the users are registered.
async fn get_ready(options: &RunOptions, folder: &Path) -> Result<Ready, RunError> {
    let RunOptions { scenario, nodes, .. } = options;
    let step = Step::begin(if nodes.is_some() || scenario.cluster.is_running() {
        "connecting"
    } else {
        "starting the cluster"
    });
    let system = system::start(options, folder).await?;
    let Nodes { cluster, addresses, access, transport, .. } = system.nodes().clone();
    drop(step);
    if let Some(cluster) = &cluster {
        injection::check_names(&scenario.faults, &loadgen_scenario::fault::Topology::of(&**cluster))?;
        if scenario.cluster.custom.is_some() {
            let inventory = available::with_services(Inventory::new(&scenario.cluster), &**cluster).await?;
            available::check_members(scenario, &inventory)?;
        }
    }
    if options.flush && cluster.is_some() && !scenario.cluster.is_running() {
        let _step = Step::begin("waiting for the disk to be idle");
        machine::flush(folder).await;
    }

    let peers = match scenario.load.has_peers() {
        true => Some(Arc::new(start_peers(options, folder, &addresses, &access).await?)),
        false => None,
    };

    // Others may also use an existing cluster at any time, so each run uses new names there.
    let names = if cluster.is_some() { Names::default() } else { Names::of_this_run() };
    let _step = Step::begin(match system.users(&scenario.load) {
        0 => "starting the clients".to_owned(),
        users => format!("registering {users} users"),
    });
    let task = |part| Task {
        part,
        scenario: system.for_generators(scenario.clone()).to_toml(),
        nodes: addresses.clone(),
        routes: access.routes.clone().into_iter().collect(),
        security: access.security.clone(),
        names,
        registrar: access.registrar.clone(),
        libraries: peers.as_ref().map(|peers| peers.libraries().clone()),
        latencies: options.latencies,
    };
    let (pool, parts) = match launcher(options, &*system) {
        // The only generator runs in this process, and needs no separate folder.
        None => {
            let alone = vec![(task(Part::WHOLE), folder.to_owned())];
            (Pool::assemble(&InProcess { transport }, alone).await?, Vec::new())
        }
        Some(launcher) => {
            let make = |part: Part| Ok((task(part), folder::make_part(folder, &part.to_string())?));
            let tasks =
                Part::all(scenario.load.generators).map(make).collect::<Result<Vec<_>, RunError>>()?;
            let parts = tasks.iter().map(|(_, folder)| folder.clone()).collect();
            (Pool::assemble(&*launcher, tasks).await?, parts)
        }
    };
    if let Some(driver) = cluster.as_ref().and_then(|cluster| cluster.supervision()) {
        driver.take_over().await?;
    }
    if let Some(cluster) = &cluster
        && let Some(disks) = cluster.faulty_disks()
    {
        // In production, the set-up is long past when the power fails.
        let mut members = Vec::from_iter(cluster.members().iter().map(|member| member.id));
        members.extend(cluster.services().into_iter().map(|(id, _)| id));
        for member in members {
            disks.begin_load(member, cluster.pids(member).await).await?;
        }
    }
    let peers = peers.map(|peers| peers as Arc<dyn Cluster>);
    Ok(Ready { peers, system, pool, parts })
}

/// How the generators are started; `None` if there is only one, which runs in this process.
fn launcher(options: &RunOptions, system: &dyn SystemUnderTest) -> Option<Box<dyn Launcher>> {
    let load = &options.scenario.load;
    match load.from {
        // The scenario was checked: its driver supports this.
        Origin::Inside => {
            let folders = match &load.images {
                Images::Folder(folder) => vec![folder.clone()],
                Images::Photos => Vec::new(),
            };
            system.nodes().cluster.as_ref()?.inside(folders)
        }
        Origin::Outside
            if load.generators > 1
                || (system.has_client_programs()
                    && std::env::current_exe().is_ok_and(|own| own != options.program)) =>
        {
            Some(Box::new(Processes { program: options.program.clone() }))
        }
        Origin::Outside => None,
    }
}
