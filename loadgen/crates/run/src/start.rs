//! Starts the processes of a run: nodes, the servers of an external system, peers and the database.

use std::{
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use loadgen_cluster::{
    Cluster, Driver, DriverError, Host, LinkNeeds, NodePrograms, StartOptions, access::NodeAccess,
};
use loadgen_docker::DockerCluster;
use loadgen_drivers::{
    PeerOptions, PeerProcesses, ProcessCluster, ServerOptions, ServerProcesses, SimulatedCluster,
};
use loadgen_scenario::{Database, System, Target};
use loadgen_systems::{Store, SystemError};
use veil_env::network::{Tcp, loopback::Loopback};

use crate::{RunError, RunOptions, progress::Step};

/// Starts a cluster and waits until its nodes listen. Only the driver `hosts` uses `hosts`.
///
/// # Errors
/// If the driver cannot start it. Nothing that was started remains.
pub async fn start_cluster(
    driver: Driver,
    hosts: &[Host],
    options: StartOptions,
) -> Result<Arc<dyn Cluster>, DriverError> {
    start_nodes(driver, hosts, options, NodePrograms::default()).await
}

/// The same with other executables for the nodes, if the driver can use them.
pub(crate) async fn start_nodes(
    driver: Driver,
    hosts: &[Host],
    options: StartOptions,
    programs: NodePrograms,
) -> Result<Arc<dyn Cluster>, DriverError> {
    // An upgrade in the middle of a run is too late to find this out.
    for (key, program) in programs.named() {
        check_executable(program)
            .map_err(|reason| DriverError::new(format!("cluster.{key}: {}: {reason}", program.display())))?;
    }
    Ok(match driver {
        Driver::Process => Arc::new(ProcessCluster::start_with(options, programs).await?),
        Driver::Docker => Arc::new(DockerCluster::start_with(options, programs).await?),
        Driver::Hosts => Arc::new(DockerCluster::start_on(hosts, options).await?),
        Driver::Simulated => Arc::new(SimulatedCluster::start(options).await?),
    })
}

fn check_executable(program: &Path) -> Result<(), String> {
    match program.metadata() {
        Ok(file) if file.is_file() && file.permissions().mode() & 0o111 != 0 => Ok(()),
        Ok(_) => Err("not an executable file; expected `veil` of a release".to_owned()),
        Err(error) => Err(format!("{error}; expected `veil` of a release")),
    }
}

/// A system that was started.
pub struct Started {
    /// The servers, as a cluster that faults can be injected into.
    pub cluster: Arc<dyn Cluster>,
    /// The operations on their data.
    pub store: Arc<dyn Store>,
}

/// The settings for starting the servers of a system.
pub struct SystemOptions {
    /// The system, with its settings.
    pub system: System,
    /// The number of servers.
    pub nodes: u32,
    /// What faults will do to links.
    pub links: LinkNeeds,
    /// Decides jitter, loss and resets of the link proxy.
    pub seed: u64,
    /// The folder in which the servers' folders are created.
    pub folder: PathBuf,
    /// The executable that becomes each server, see [`ServerOptions::program`].
    pub program: PathBuf,
    /// Keep the servers' data.
    pub keep_data: bool,
}

/// Starts the servers of a system. Returns `None` for Veil, which the drivers start.
///
/// # Errors
/// If a server is not installed or does not start. All servers that were started are then ended.
pub async fn start_servers(options: SystemOptions) -> Result<Option<Started>, SystemError> {
    let SystemOptions { system, nodes, links, seed, folder, program, keep_data } = options;
    let servers = loadgen_systems::servers(system, nodes as usize, links)?;
    let addresses: Vec<String> = servers.iter().map(|server| server.member.client.clone()).collect();
    let network = Arc::new(Loopback(Arc::new(Tcp::default())));
    let Some(store) = loadgen_systems::connect(system, network, &addresses)? else { return Ok(None) };
    let options = ServerOptions {
        folder,
        program,
        servers,
        states: store.clone(),
        links,
        seed,
        greeting: loadgen_systems::greeting(system),
        keep_data,
    };
    let cluster = Arc::new(ServerProcesses::start(options).await?);
    Ok(Some(Started { cluster, store }))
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
    let RunOptions { scenario, program, keep_data, .. } = options;
    let (system, nodes) = match &scenario.cluster.store {
        Some(database @ Database::Started(system)) => (*system, database.servers()),
        Some(Database::Existing(address)) => {
            return Ok(LogDatabase { address: Some(address.clone()), servers: None });
        }
        None => return Ok(LogDatabase::default()),
    };
    let options = SystemOptions {
        system,
        nodes,
        links: scenario.link_needs(|target| matches!(target, Target::Database(_))),
        seed: scenario.seed,
        folder: folder.join("database"),
        program: program.clone(),
        keep_data: *keep_data,
    };
    let servers = start_servers(options).await?.map(|started| started.cluster);
    let address = servers.as_ref().map(|servers| {
        let all: Vec<_> = servers.members().iter().map(|member| member.client.as_str()).collect();
        format!("mysql://root@{}/veil", all.join(","))
    });
    Ok(LogDatabase { address, servers })
}

/// Starts the processes that serve the peers of simulated users.
pub(crate) async fn start_peers(
    options: &RunOptions,
    folder: &Path,
    nodes: &[String],
    access: &NodeAccess,
) -> Result<PeerProcesses, RunError> {
    let RunOptions { scenario, program, keep_data, .. } = options;
    let _step = Step::begin("starting peers");
    let options = PeerOptions {
        folder: folder.join("peers"),
        program: program.clone(),
        nodes: nodes.to_vec(),
        access,
        links: scenario.link_needs(|target| target == Target::Peer),
        seed: scenario.seed,
        keep_data: *keep_data,
    };
    Ok(PeerProcesses::start(options).await?)
}
