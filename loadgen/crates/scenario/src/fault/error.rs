//! The errors of faults.

use std::time::Duration;

use futures_util::future::BoxFuture;
use loadgen_cluster::DriverError;
use veil_types::NodeId;

/// An action of a fault. It completes when the effect has occurred.
pub type FaultFuture<'a> = BoxFuture<'a, Result<(), FaultError>>;

/// Why a fault could not be injected or healed, or why the nodes show no effect of that.
#[derive(Debug, thiserror::Error)]
pub enum FaultError {
    /// The driver has failed.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// The driver has no disks to fill.
    #[error("node n{node}: its disk cannot be filled: that takes a volume of limited size")]
    NoDisk {
        /// The node whose disk was to be filled.
        node: NodeId,
    },
    /// The nodes have no separate clocks.
    #[error("node n{node}: its clock cannot be set, because it is the clock of this machine")]
    NoClock {
        /// The node whose clock was to be set.
        node: NodeId,
    },
    /// The nodes have no simulated machines that could be broken.
    #[error("node n{node}: cannot inject a machine fault, because it runs on this host")]
    NoMachine {
        /// The node whose machine was to be broken.
        node: NodeId,
    },
    /// A link that should be cut is not.
    #[error("the link from n{from} to n{to} is cut, but a connection still came through")]
    NotCut {
        /// The node that opened the connection.
        from: NodeId,
        /// The node to which it was opened.
        to: NodeId,
    },
    /// A link that should be restored is still cut.
    #[error("the link from n{from} to n{to} is healed, but connections still fail")]
    StillCut {
        /// The node that tried to connect.
        from: NodeId,
        /// The node that it tried to reach.
        to: NodeId,
    },
    /// A link that should be slow is not.
    #[error("the link from n{from} to n{to} delays by {delay:?}, but a connection took only {took:?}")]
    NotSlow {
        /// The node that opened the connection.
        from: NodeId,
        /// The node to which it was opened.
        to: NodeId,
        /// The delay of the link.
        delay: Duration,
        /// How long the connection took.
        took: Duration,
    },
    /// A link that should be fast again is still slow.
    #[error("the link from n{from} to n{to} no longer delays, but a connection still takes {took:?}")]
    StillSlow {
        /// The node that opened the connection.
        from: NodeId,
        /// The node to which it was opened.
        to: NodeId,
        /// How long it took.
        took: Duration,
    },
}
