//! The drivers that need no container engine: nodes are processes, or are simulated. Also what all drivers share.

pub mod credentials;
mod deprecated;
#[doc(hidden)]
pub mod gates;
pub mod key;
pub mod node_log;
mod process;
#[doc(hidden)]
pub mod procfs;
#[doc(hidden)]
pub mod ready;
pub mod routes;
mod simulated;

#[doc(hidden)]
pub use process::CommandOptions;
pub use process::{PeerOptions, PeerProcesses, ProcessCluster, ServerOptions, ServerProcesses};
pub use simulated::{SimulatedCluster, first_panic, in_simulation};
