//! The errors of nodes whose clock may be wrong.

use serde::{Deserialize, Serialize};
use veil_directory::REQUEST_WINDOW_MS;
use veil_env::Off;
use veil_types::{NodeId, listed};

/// Why a node accepts no changes: its clock may be wrong, and the directory would use it. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ClockError {
    /// The clocks of a majority of the nodes differ from this one.
    #[error(
        "this node's clock is {} the clocks of nodes {}: it accepts no changes until the clock is corrected",
        Off(*off_ms), listed(against)
    )]
    Wrong {
        /// How far this node's clock is ahead of the others, in milliseconds.
        off_ms: i64,
        /// The nodes with the other clocks.
        against: Vec<NodeId>,
    },
    /// The clocks of the client or of another node differ from this one, and no majority of the nodes shows which one
    /// is right.
    #[error(
        "this node's clock is {off_ms} ms away from another one, the limit is {REQUEST_WINDOW_MS} ms, and no majority of the \
         nodes says which one is right"
    )]
    Unsure {
        /// The difference, in milliseconds.
        off_ms: u64,
    },
    /// This node has not yet received the clocks of a majority.
    #[error("this node does not know the clocks of a majority of the nodes yet")]
    Unheard,
}
