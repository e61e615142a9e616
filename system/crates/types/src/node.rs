//! Nodes and their addresses.

use serde::{Deserialize, Serialize};

/// The number of a node.
pub type NodeId = u64;

/// A member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// The number of the node.
    pub id: NodeId,
    /// The address for clients.
    pub client: String,
    /// The address for other nodes.
    pub cluster: String,
}

/// Formats node numbers for a sentence: `1, 3`.
pub fn listed(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}
