//! Systems other than Veil, under the same load and the same faults.
//!
//! A scenario can describe any system, which `loadgen-client` then talks to. A built-in adapter is only needed to run Veil's own
//! workload: it defines how the servers are started, and implements [`Store`].

mod client;
mod etcd;
#[cfg(feature = "sql")]
mod galera;
mod held;
#[cfg(feature = "sql")]
mod mariadb;
pub mod ports;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use veil_directory::Refusal;
use veil_env::network::Network;
use veil_types::{ImageId, NodeId, UserName};

pub use self::{
    client::{Polling, StoreClient},
    held::Held,
};
use loadgen_cluster::{DriverError, LinkNeeds, NodeStates, Server};
use loadgen_record::{Call, Outcome};
use loadgen_scenario::BuiltInServer;

/// The maximum number of images of a list that are recorded.
const LINES: usize = 64;

/// A system that stores grants: a register that owners set, and a counter that views reduce. Nodes are numbered from 1,
/// in the order of their addresses.
pub trait Store: NodeStates {
    /// Asks a node once to carry out an operation. `op` is the id of the request. However often it is sent, it has at
    /// most one effect, and always gets the first answer.
    fn attempt<'a>(
        &'a self,
        node: NodeId,
        op: u64,
        call: &'a Call,
    ) -> BoxFuture<'a, Result<Outcome, AttemptError>>;

    /// Whether an attempt may be repeated although its outcome is unknown.
    fn is_idempotent(&self, _call: &Call) -> bool {
        true
    }

    /// Whether any node can answer this without the leader.
    fn answers_alone(&self, call: &Call) -> bool;

    /// How many operations a load generator may carry out at a time; `None` if there is no limit. Others wait for their
    /// turn, as in an application with a pool of connections.
    fn most_at_once(&self) -> Option<usize> {
        None
    }

    /// Reads the complete state of a node.
    fn read_back(&self, node: NodeId) -> BoxFuture<'_, Result<Held, AttemptError>>;
}

/// An attempt that was not answered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AttemptError {
    /// It certainly had no effect.
    #[error("{0}")]
    NotDone(String),
    /// It may have taken effect, or may still do so.
    #[error("{0}")]
    Unknown(String),
}

impl AttemptError {
    /// The same error for a question, which certainly has no effect.
    fn of_question(self) -> Self {
        match self {
            Self::NotDone(reason) | Self::Unknown(reason) => Self::NotDone(reason),
        }
    }
}

/// The outcome of a view if there is no such grant.
fn no_grant(viewer: &str, image: ImageId) -> Result<Outcome, AttemptError> {
    let viewer: UserName =
        viewer.parse().map_err(|_| AttemptError::NotDone(format!("{viewer:?} is not a name")))?;
    Ok(Outcome::Refused(Refusal::NoGrant { image, viewer }))
}

/// Why another system cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SystemError {
    /// Its server, or something that the server needs, is not installed.
    #[error("{program} is not installed: on Debian, it is in the package {package}")]
    Missing {
        /// The name of the executable, or the path of a library.
        program: &'static str,
        /// The package that contains it.
        package: &'static str,
    },
    /// This program was built without support for it.
    #[error("this program was built without {system}: build it with --features sql")]
    NotBuilt {
        /// The name of the system.
        system: &'static str,
    },
    /// No ports are left for its servers.
    #[error("cannot find {count} free ports on this machine")]
    NoPorts {
        /// The number of ports that are needed.
        count: usize,
    },
    /// Its servers do not start.
    #[error(transparent)]
    Driver(#[from] DriverError),
}

/// Connects to the servers at these addresses. `request_ids` is the setting `load.request_ids`.
///
/// # Errors
/// If this program was built without the system.
pub fn connect(
    system: BuiltInServer,
    request_ids: bool,
    network: Arc<dyn Network>,
    nodes: &[String],
) -> Result<Arc<dyn Store>, SystemError> {
    Ok(match system {
        BuiltInServer::Etcd(settings) => Arc::new(etcd::Etcd::new(settings, request_ids, network, nodes)),
        #[cfg(feature = "sql")]
        BuiltInServer::MariaDb(settings) => {
            let address = nodes.first().map_or("", String::as_str);
            Arc::new(mariadb::MariaDb::new(settings.update, "", address))
        }
        #[cfg(feature = "sql")]
        BuiltInServer::Galera(_) => Arc::new(galera::Galera::new(nodes)),
        #[cfg(not(feature = "sql"))]
        BuiltInServer::MariaDb(_) | BuiltInServer::Galera(_) => {
            return Err(SystemError::NotBuilt { system: system.name() });
        }
    })
}

/// What makes a server answer when another one has connected; empty if it speaks first.
pub fn greeting(system: BuiltInServer) -> &'static str {
    if matches!(system, BuiltInServer::Etcd(_)) { etcd::GREETING } else { "" }
}

/// The servers for a cluster of this size.
///
/// # Errors
/// If the server is not installed, or no ports are free.
pub fn servers(system: BuiltInServer, nodes: usize, links: LinkNeeds) -> Result<Vec<Server>, SystemError> {
    match system {
        BuiltInServer::Etcd(settings) => etcd::servers(settings, nodes, links),
        #[cfg(feature = "sql")]
        BuiltInServer::MariaDb(settings) => mariadb::servers(settings),
        #[cfg(feature = "sql")]
        BuiltInServer::Galera(settings) => galera::servers(settings, nodes),
        #[cfg(not(feature = "sql"))]
        BuiltInServer::MariaDb(_) | BuiltInServer::Galera(_) => {
            Err(SystemError::NotBuilt { system: system.name() })
        }
    }
}
