//! The parts of a system that faults can hit.

use std::fmt;

use loadgen_cluster::process_name;
use veil_types::NodeId;

/// Marks the name of a service that would mean something else, such as `leader`.
pub(crate) const SERVICE_PREFIX: &str = "service:";

/// A part of the system that a scenario can name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Member {
    /// Node `n1`, `n2`, …
    Node(NodeId),
    /// All containers of a Compose service that is not a node. The name may begin with `service:`.
    Service(String),
    /// Server `d1`, `d2`, … of the database with the log.
    Database(u64),
}

impl Member {
    /// The node with this name among so many, or else the service.
    pub fn named(name: &str, nodes: u32) -> Self {
        let node = (1..=u64::from(nodes)).find(|node| process_name(*node) == name);
        node.map_or_else(|| Self::Service(name.to_owned()), Self::Node)
    }

    /// Its name in the Compose file, if it is a service.
    pub fn service(&self) -> Option<&str> {
        let Self::Service(name) = self else { return None };
        Some(name.strip_prefix(SERVICE_PREFIX).unwrap_or(name))
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(id) => write!(f, "n{id}"),
            Self::Service(name) => f.write_str(name),
            Self::Database(id) => write!(f, "d{id}"),
        }
    }
}
