//! The time, and what the other nodes say about this node's clock.

use std::collections::BTreeMap;

use veil_types::NodeId;

/// The current time. Nodes that are connected to each other agree on it, even if their own clocks are minutes apart.
#[derive(Debug, Clone, Copy)]
pub struct Time {
    /// Milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// Whether this is the median of an agreeing majority. Otherwise, it is this node's own clock.
    pub agreed: bool,
}

/// How this node's clock compares to those of a majority of the voters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Judgement {
    /// It agrees with a majority, this node included.
    Right {
        /// How far it is ahead of their median, milliseconds.
        off_ms: i64,
    },
    /// The clocks of a majority agree with each other, but not with this one.
    Wrong {
        /// How far it is ahead of their median, milliseconds.
        off_ms: i64,
        /// The nodes that agree with each other.
        against: Vec<NodeId>,
    },
    /// No majority is known to agree.
    Unknown {
        /// For each node that disagrees with this one, how far this node's clock is ahead of it, milliseconds.
        apart: BTreeMap<NodeId, i64>,
    },
}

impl Judgement {
    /// How far the clock is ahead of the median of an agreeing majority, if there is one, milliseconds.
    pub fn off_ms(&self) -> Option<i64> {
        match self {
            Self::Right { off_ms } | Self::Wrong { off_ms, .. } => Some(*off_ms),
            Self::Unknown { .. } => None,
        }
    }
}
