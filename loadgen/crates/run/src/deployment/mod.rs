//! The stages of a run: a [`Deployment`] is started, exercised and torn down, and its recording is written.

mod exercise;
mod recording;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use loadgen_cluster::{
    Cluster,
    pool::{Launcher, Part},
};
use loadgen_scenario::{Driver, Images, Inventory, Origin};
use loadgen_workload::{
    Names,
    generator::{InProcess, Processes, Task},
};
use tokio::{sync::watch, time::Instant};

use crate::{
    Pool, RunError, RunOptions, available,
    calls::Calls,
    folder::{self, RunLock},
    injection, machine,
    progress::Step,
    redaction::Redaction,
    start::start_peers,
    system::{self, Nodes, SystemUnderTest},
    trials,
    watching::Watching,
};

/// What all stages share. It outlives the members, so that their logs are redacted whole.
pub(crate) struct Run {
    options: RunOptions,
    /// The run directory.
    pub(crate) folder: PathBuf,
    began: SystemTime,
    began_at: Instant,
    stop: watch::Receiver<bool>,
    redaction: Redaction,
    _lock: RunLock,
    watching: Watching,
}

impl Run {
    /// Creates the run directory.
    pub(crate) async fn begin(options: RunOptions, stop: watch::Receiver<bool>) -> Result<Self, RunError> {
        let scenario = &options.scenario;
        let watching = Watching::begin(&options.name, scenario, &options.watch).await?;
        let (began, began_at) = (SystemTime::now(), Instant::now());
        let folder = folder::make(&options.out, &options.name, began)?;
        let _lock =
            folder::begin(&folder, &scenario.to_redacted_toml()).inspect_err(|_| folder::discard(&folder))?;
        let redaction = Redaction::new(scenario, &folder).inspect_err(|_| folder::discard(&folder))?;
        Ok(Self { options, folder, began, began_at, stop, redaction, _lock, watching })
    }
}

/// The running members, and the generators that are ready to load them.
pub(crate) struct Deployment {
    pool: Pool,
    system: Box<dyn SystemUnderTest>,
    /// The peers of simulated users, if these pass on images to each other.
    peers: Option<Arc<dyn Cluster>>,
    /// The folder in which each generator records; empty if the only one records directly in the run directory.
    parts: Vec<PathBuf>,
}

impl Deployment {
    /// Starts everything. If that fails, only what explains the error stays in the run directory.
    pub(crate) async fn start(Run { options, folder, stop, redaction, .. }: &Run) -> Result<Self, RunError> {
        let mut stop = stop.clone();
        let ready = tokio::select! {
            ready = get_ready(options, folder) => ready.map_err(|error| redaction.error(error)),
            _ = stop.wait_for(|stop| *stop) => Err(RunError::Interrupted),
        };
        ready.inspect_err(|error| match error {
            RunError::Interrupted => folder::remove(folder),
            _ => folder::discard(folder),
        })
    }
}

/// Starts cluster and generators, and waits until the users are registered.
async fn get_ready(options: &RunOptions, folder: &Path) -> Result<Deployment, RunError> {
    let RunOptions { scenario, nodes, .. } = options;
    let step = Step::begin(if nodes.is_some() || scenario.cluster.is_running() {
        "connecting"
    } else {
        "starting the system"
    });
    let system = system::start(options, folder).await?;
    let Nodes { cluster, addresses, access, transport, .. } = system.nodes().clone();
    drop(step);
    if let Some(cluster) = &cluster {
        Calls::check(cluster, scenario)?;
        injection::check_names(&scenario.faults, &loadgen_scenario::fault::Topology::of(&**cluster))?;
        if scenario.system().needs_inventory && options.chooser().is_none() {
            let inventory = available::with_services(Inventory::new(&scenario.cluster), &**cluster).await?;
            available::check_members(scenario, &inventory)?;
        }
    }
    if options.flush && cluster.is_some() && !scenario.cluster.is_running() {
        let _step = Step::begin("waiting for the disk to be idle");
        machine::flush(folder).await;
    }

    let (peers, libraries) = match scenario.load.has_peers() {
        true => Some(start_peers(options, folder, &addresses, &access).await?).unzip(),
        false => (None, None),
    };

    // Others may also use an existing cluster at any time, so each run uses new names there.
    let names = if cluster.is_some() { Names::default() } else { Names::of_this_run() };
    if cluster.is_none() {
        loadgen_console::aside(format_args!(
            "the load registers {} test users in the running cluster, and more if its mix does. They stay there with their \
             images and groups; their names end with {}",
            system.users(&scenario.load),
            names.suffix()
        ));
    }
    let _step = Step::begin(match system.users(&scenario.load) {
        0 => "starting the clients".to_owned(),
        users => format!("registering {users} users"),
    });
    let loaded = if options.has_trials() { trials::open_ended(scenario.clone()) } else { scenario.clone() };
    let routes_inside = cluster.as_ref().and_then(|cluster| cluster.routes_inside());
    let task = |part| Task {
        part,
        scenario: system.for_generators(loaded.clone()).to_toml(),
        nodes: addresses.clone(),
        routes: routes_inside.as_ref().unwrap_or(&access.routes).clone().into_iter().collect(),
        security: access.security.clone(),
        names,
        registrar: access.registrar.clone(),
        libraries: libraries.clone(),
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
    if let Some(rules) = system.rules() {
        Box::pin(rules.before_load()).await?;
    }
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
    let peers = peers.map(|peers| Arc::new(peers) as Arc<dyn Cluster>);
    Ok(Deployment { peers, system, pool, parts })
}

/// How the generators are started; `None` if there is only one, which runs in this process.
fn launcher(options: &RunOptions, system: &dyn SystemUnderTest) -> Option<Box<dyn Launcher>> {
    let load = &options.scenario.load;
    match if options.scenario.cluster.driver == Driver::Kubernetes { Origin::Inside } else { load.from } {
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
