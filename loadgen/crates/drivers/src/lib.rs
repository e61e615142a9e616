//! The drivers that need no container engine: nodes are processes, or are simulated. Also what all drivers share.

pub mod credentials;
mod deprecated;
pub mod key;
pub mod node_log;
mod process;
pub mod routes;
mod simulated;

pub use process::{PeerOptions, PeerProcesses, ProcessCluster, ServerOptions, ServerProcesses};
pub use simulated::{SimulatedCluster, first_panic, in_simulation};
