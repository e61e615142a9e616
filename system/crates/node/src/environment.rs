//! Everything that a node gets from outside: in production, sockets, files, the clock and the system's random
//! numbers; in tests, pipes, memory, a fixed clock and a seed.

use std::sync::Arc;

use veil_env::{Entropy, UnixClock, disk::Disk, network::Network};

use crate::SharedKeys;

/// The environment of a node.
#[derive(Clone)]
pub struct Environment {
    /// Connections between nodes.
    pub cluster: Arc<dyn Network>,
    /// Connections of clients, and to the client ports of other nodes.
    pub clients: Arc<dyn Network>,
    /// Connections for HTTP.
    pub http: Arc<dyn Network>,
    /// The disk for log and snapshots.
    pub disk: Arc<dyn Disk>,
    /// The time of day.
    pub clock: UnixClock,
    /// Random numbers for keys and ids.
    pub entropy: Arc<Entropy>,
    /// The keys that all nodes of the cluster share.
    pub keys: SharedKeys,
    /// The runtime for Raft. Nothing else runs there, so that heartbeats are not delayed.
    pub raft_runtime: tokio::runtime::Handle,
}
