//! Starts the processes of a run: nodes, the servers of an external system, peers and the database.

use std::{os::unix::fs::PermissionsExt as _, path::Path, sync::Arc};

use loadgen_cluster::{
    Cluster, Driver, DriverError, NodePrograms,
    access::NodeAccess,
    spec::{Blueprint, DriverOptions},
};
use loadgen_drivers::{
    Processes, Servers,
    docker::{ContainerCluster, Origin},
    kubernetes::{self, PodCluster, PodOptions},
};
use loadgen_scenario::{
    BuiltInServer, Database, Fault, Scenario, Target,
    fault::{Capability, ProcessState},
};
use loadgen_veil::{Libraries, SimulatedCluster, StartOptions, VeilNodes};
use loadgen_workload::systems::{Store, SystemError};
use veil_env::network::{Tcp, loopback::Loopback};

use crate::{RunError, RunOptions, progress::Step};

/// The repository whose image a release uses. The release workflow names it.
const REPOSITORY: Option<&str> = option_env!("VEIL_REPOSITORY");

/// What the nodes of a system run in.
pub(crate) enum Site {
    Processes,
    Containers(Origin),
    Pods(PodOptions, kubernetes::Origin),
}

impl Site {
    /// Pods of this origin.
    pub(crate) fn pods(options: &RunOptions, origin: kubernetes::Origin) -> Self {
        let (Scenario { cluster, faults, .. }, version) = (&options.scenario, env!("CARGO_PKG_VERSION"));
        let released = || {
            REPOSITORY.map_or("veil-evaluation".to_owned(), |name| format!("ghcr.io/{}", name.to_lowercase()))
        };
        let needs_signal =
            |fault: &Fault| matches!(fault.kind.process_state(), ProcessState::Killed | ProcessState::Paused);
        let system = cluster.user_system();
        let files = system.iter().flat_map(|system| {
            system
                .possible_client_files()
                .into_iter()
                .filter(|path| path.is_file())
                .chain([system.folder.clone()])
        });
        let env = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let pods = PodOptions {
            image: cluster.image.clone().unwrap_or_else(|| format!("{}:{version}", released())),
            has_egress: cluster.node().is_none_or(|node| node.has_egress),
            sends_signals: options.chooser().is_some() || faults.iter().any(needs_signal),
            files: files.collect(),
            env: env.filter(|(name, _)| system.is_some_and(|system| system.names_variable(name))).collect(),
        };
        Self::Pods(pods, origin)
    }
}

/// Has a driver run the nodes of any system.
pub(crate) async fn launch(
    options: DriverOptions,
    site: Site,
    system: Arc<dyn Blueprint>,
) -> Result<Arc<dyn Cluster>, DriverError> {
    Ok(match site {
        Site::Containers(origin) => Arc::new(ContainerCluster::start(options, origin, system).await?),
        Site::Pods(pods, origin) => Arc::new(PodCluster::start(options, pods, origin, system).await?),
        Site::Processes => Arc::new(Processes::start(options, system).await?),
    })
}

/// What a run in this directory asks of the driver of its nodes.
pub(crate) fn driver_options(options: &RunOptions, run: &Path) -> DriverOptions {
    let RunOptions { scenario, program, retention, .. } = options;
    let cluster = &scenario.cluster;
    let links = scenario.node_link_needs();
    let (faulty_disks, mut faulty_services) = scenario.faulty_disks();
    if faulty_disks && options.chooser().is_some() {
        let targets = loadgen_scenario::Inventory::new(cluster).named_targets().map(<[String]>::to_vec);
        faulty_services = targets.unwrap_or_else(|| vec!["*".to_owned()]);
    }
    DriverOptions {
        observes_calls: scenario.observes_calls(),
        faulty_disks,
        faulty_services,
        skips_unfit_members: options.chooser().is_some(),
        wipes: scenario.faults.iter().any(|fault| fault.kind.capability() == Capability::Membership),
        hosts: if cluster.driver == Driver::Hosts { cluster.hosts.clone() } else { Vec::new() },
        limits: cluster.limits,
        ..DriverOptions::new(run.join("nodes"), program.clone(), links, scenario.seed, retention.clone())
    }
}

/// Starts Veil's nodes, and waits until they listen.
pub(crate) async fn start_nodes(
    run: &RunOptions,
    placing: DriverOptions,
    options: StartOptions,
    programs: NodePrograms,
) -> Result<Arc<dyn Cluster>, DriverError> {
    // An upgrade in the middle of a run is too late to find this out.
    for (key, program) in programs.named() {
        check_executable(program)
            .map_err(|reason| DriverError::new(format!("cluster.{key}: {}: {reason}", program.display())))?;
    }
    let site = match run.scenario.cluster.driver {
        Driver::Simulated => return Ok(Arc::new(SimulatedCluster::start(options).await?)),
        Driver::Process => Site::Processes,
        Driver::Docker | Driver::Hosts => Site::Containers(Origin::Executable),
        Driver::Kubernetes => Site::pods(run, kubernetes::Origin::Veil),
    };
    launch(placing, site, Arc::new(VeilNodes::new(&options, programs).await?)).await
}

fn check_executable(program: &Path) -> Result<(), String> {
    match program.metadata() {
        Ok(file) if file.is_file() && file.permissions().mode() & 0o111 != 0 => Ok(()),
        Ok(_) => Err("not an executable file; expected `veil` of a release".to_owned()),
        Err(error) => Err(format!("{error}; expected `veil` of a release")),
    }
}

/// A system that was started.
pub(crate) struct Started {
    /// The servers, as a cluster that faults can be injected into.
    pub(crate) cluster: Arc<dyn Cluster>,
    /// The operations on their data.
    pub(crate) store: Arc<dyn Store>,
}

/// Starts the servers of a built-in system.
pub(crate) async fn start_store(
    system: BuiltInServer,
    nodes: u32,
    options: DriverOptions,
) -> Result<Started, SystemError> {
    let servers = loadgen_workload::systems::servers(system, nodes as usize, options.links)?;
    let addresses: Vec<String> = servers.iter().map(|server| server.member.client.clone()).collect();
    let network = Arc::new(Loopback(Arc::new(Tcp::default())));
    let store = loadgen_workload::systems::connect(system, true, network, &addresses)?;
    let servers = Servers::new(servers, store.clone(), loadgen_workload::systems::greeting(system)).await?;
    let cluster = launch(options, Site::Processes, Arc::new(servers)).await?;
    Ok(Started { cluster, store })
}

/// The database in which the nodes keep their log.
#[derive(Default)]
pub(crate) struct LogDatabase {
    /// Its address; `None` if the nodes replicate the log among themselves.
    pub(crate) address: Option<String>,
    /// Its servers, if the run has started them.
    pub(crate) servers: Option<Arc<dyn Cluster>>,
}

/// Starts the servers of the database, if the scenario asks for that.
pub(crate) async fn start_database(options: &RunOptions, folder: &Path) -> Result<LogDatabase, RunError> {
    let RunOptions { scenario, program, retention, .. } = options;
    let (system, nodes) = match scenario.cluster.store() {
        Some(database @ Database::Started(system)) => (*system, database.servers()),
        Some(Database::Existing(address)) => {
            return Ok(LogDatabase { address: Some(address.clone()), servers: None });
        }
        None => return Ok(LogDatabase::default()),
    };
    let links = scenario.link_needs(Target::is_database);
    let options =
        DriverOptions::new(folder.join("database"), program.clone(), links, scenario.seed, retention.clone());
    let servers = start_store(system, nodes, options).await?.cluster;
    let all: Vec<_> = servers.members().iter().map(|member| member.client.as_str()).collect();
    Ok(LogDatabase { address: Some(format!("mysql://root@{}/veil", all.join(","))), servers: Some(servers) })
}

/// Starts the processes that serve the peers of simulated users.
pub(crate) async fn start_peers(
    options: &RunOptions,
    folder: &Path,
    nodes: &[String],
    access: &NodeAccess,
) -> Result<(Processes, Libraries), RunError> {
    let RunOptions { scenario, program, retention, .. } = options;
    let _step = Step::begin("starting peers");
    let links = scenario.link_needs(|target| *target == Target::Peer);
    let options =
        DriverOptions::new(folder.join("peers"), program.clone(), links, scenario.seed, retention.clone());
    Ok(loadgen_veil::start_peers(options, nodes.to_vec(), access).await?)
}
