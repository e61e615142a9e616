//! Starts nodes with the driver of a scenario, or the servers of an external system.

use std::{path::PathBuf, sync::Arc};

use loadgen_cluster::{Cluster, Driver, DriverError, Host, LinkNeeds, StartOptions};
use loadgen_docker::DockerCluster;
use loadgen_drivers::{ProcessCluster, ServerOptions, ServerProcesses, SimulatedCluster};
use loadgen_scenario::System;
use loadgen_systems::{self as systems, Store, SystemError};
use veil_env::network::{Tcp, loopback::Loopback};

/// Starts a cluster and waits until its nodes listen. Only the driver `hosts` uses `hosts`.
///
/// # Errors
/// If the driver cannot start it. Nothing that was started remains.
pub async fn start_cluster(
    driver: Driver,
    hosts: &[Host],
    options: StartOptions,
) -> Result<Arc<dyn Cluster>, DriverError> {
    Ok(match driver {
        Driver::Process => Arc::new(ProcessCluster::start(options).await?),
        Driver::Docker => Arc::new(DockerCluster::start(options).await?),
        Driver::Hosts => Arc::new(DockerCluster::start_on(hosts, options).await?),
        Driver::Simulated => Arc::new(SimulatedCluster::start(options).await?),
    })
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
    let servers = systems::servers(system, nodes as usize, links)?;
    let addresses: Vec<String> = servers.iter().map(|server| server.member.client.clone()).collect();
    let network = Arc::new(Loopback(Arc::new(Tcp::default())));
    let Some(store) = systems::connect(system, network, &addresses)? else { return Ok(None) };
    let options = ServerOptions {
        folder,
        program,
        servers,
        states: store.clone(),
        links,
        seed,
        greeting: systems::greeting(system),
        keep_data,
    };
    let cluster = Arc::new(ServerProcesses::start(options).await?);
    Ok(Some(Started { cluster, store }))
}
