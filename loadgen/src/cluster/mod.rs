//! Starts and stops the nodes of a run, and disturbs them and their links.
//!
//! [`Cluster`] defines what can be done to a cluster. Each driver implements it in its own way.

pub mod child;
mod containers;
mod credentials;
mod docker;
mod driver;
mod error;
mod host;
mod key;
mod limits;
mod node_log;
mod number;
mod options;
mod process;
mod routes;
mod simulated;

use std::sync::Arc;

pub use containers::Containers;
pub use docker::DockerCluster;
pub use driver::{
    ClockControl, Cluster, Description, DiskControl, DriverFuture, LinkControl, MachineControl, NodeControl,
    NodeState, NodeStates, WrongClock,
};
pub use error::DriverError;
pub use host::Host;
pub use limits::NodeLimits;
pub use number::{FIRST_DATABASE, FIRST_PEER, process_name};
pub use options::{Driver, LinkNeeds, SlowDisk, StartOptions};
pub use process::{
    FirstRun, PeerOptions, PeerProcesses, ProcessCluster, Server, ServerOptions, ServerProcesses,
};
pub use simulated::{SimulatedCluster, first_panic, in_a_world};

/// Starts a cluster and waits until its nodes listen. Only the driver `hosts` uses `hosts`.
///
/// # Errors
/// If the driver cannot start it. Nothing that was started remains.
pub async fn start(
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
