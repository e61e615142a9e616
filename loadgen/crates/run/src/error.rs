//! Why a run could not be carried out.

use std::path::PathBuf;

use loadgen_cluster::DriverError;
use loadgen_record::RecordError;
use loadgen_scenario::ScenarioError;
use loadgen_workload::{generator::SetUpError, systems::SystemError};
use veil_client::ClientError;
use veil_wire::tls::TlsError;

use crate::GeneratorError;

/// Why a run could not be carried out.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The scenario cannot be carried out.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// The run directory cannot be created.
    #[error("{path}: {source}")]
    Folder {
        /// The path of the run directory.
        path: PathBuf,
        /// The error of the system.
        source: std::io::Error,
    },
    /// The load is over, but its last files cannot be written.
    #[error("the run is not completely recorded; once there is room, `evaluation report {}` reports it as far as it got", .folder.display())]
    Incomplete {
        /// The run directory.
        folder: PathBuf,
        /// What could not be written.
        source: Box<Self>,
    },
    /// The run directory cannot be written.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The run that was to get the same load has ended.
    #[error("the other copy did not start")]
    OtherCopy(#[source] std::io::Error),
    /// The cluster does not start.
    #[error(transparent)]
    Cluster(#[from] DriverError),
    /// The other system cannot be used.
    #[error(transparent)]
    System(#[from] SystemError),
    /// TLS cannot be set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// There is no address to connect to, or a node cannot join.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The load cannot begin.
    #[error(transparent)]
    SetUp(#[from] SetUpError),
    /// A load generator has failed during the set-up.
    #[error(transparent)]
    Generator(#[from] GeneratorError),
    /// Faults need nodes that the run has started itself.
    #[error(
        "the scenario has faults, which are not injected into an existing cluster: add --no-faults, or leave out \
         --nodes"
    )]
    NotOurs,
    /// The load cannot come from inside an existing cluster.
    #[error("the load cannot come from inside an existing cluster: leave out --nodes")]
    NoInside,
    /// Built-in systems can only be used if the run has started them.
    #[error(
        "a built-in system is always started by the run: leave out --nodes, or use a scenario with [client]"
    )]
    NotVeil,
    /// The run neither keeps nor removes the data of an existing cluster.
    #[error(
        "--keep-data is for nodes that the run starts, and an existing cluster keeps its data: leave it out"
    )]
    NothingToKeep,
    /// The run cannot listen for requests from Prometheus.
    #[error("--prometheus {address}: {source}")]
    Prometheus {
        /// The address to listen on.
        address: String,
        /// The error of the system.
        source: std::io::Error,
    },
    /// The user gave up before the load began.
    #[error("interrupted before the load began")]
    Interrupted,
}
