//! The nodes into which a fault is injected.

use std::fmt;

/// The nodes at which a fault is injected. They are selected when it is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The node that leads at that moment.
    Leader,
    /// The node that assigns sealing tasks at that moment.
    Coordinator,
    /// Any node, drawn from the seed.
    Random,
    /// Node `n1`, `n2`, …
    Node(u64),
    /// As many nodes as the cluster can lose, drawn from the seed.
    Minority,
    /// One node more than the cluster can lose.
    Majority,
    /// Every node at once.
    All,
    /// A peer process, drawn from the seed.
    Peer,
    /// Server `d1`, `d2`, … of the database with the log.
    Database(u64),
}

impl Target {
    /// The number of targets in a cluster of `nodes`.
    pub fn count(self, nodes: usize) -> usize {
        match self {
            Self::Leader
            | Self::Coordinator
            | Self::Random
            | Self::Node(_)
            | Self::Peer
            | Self::Database(_) => 1,
            Self::Minority => nodes.saturating_sub(1) / 2,
            Self::Majority => nodes / 2 + 1,
            Self::All => nodes,
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leader => f.write_str("leader"),
            Self::Coordinator => f.write_str("coordinator"),
            Self::Random => f.write_str("random"),
            Self::Node(number) => write!(f, "n{number}"),
            Self::Minority => f.write_str("minority"),
            Self::Majority => f.write_str("majority"),
            Self::All => f.write_str("all"),
            Self::Peer => f.write_str("peer"),
            Self::Database(number) => write!(f, "d{number}"),
        }
    }
}
