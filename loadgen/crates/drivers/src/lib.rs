//! The drivers that need no container engine: nodes are processes, or are simulated. Also what all drivers share.

pub mod blueprint;
#[doc(hidden)]
pub mod clock;
pub mod credentials;
mod deprecated;
#[doc(hidden)]
pub mod disks;
pub mod fabric;
#[doc(hidden)]
pub mod gates;
pub mod isolated;
pub mod key;
pub mod log_times;
pub mod node_log;
mod process;
#[doc(hidden)]
pub mod procfs;
#[doc(hidden)]
pub mod ready;
pub mod routes;
mod simulated;

pub use blueprint::{
    PeerOptions, PeerProcesses, ProcessCluster, ServerOptions, ServerProcesses, start_peers,
};
pub use process::Processes;
pub use simulated::{SimulatedCluster, first_panic, in_simulation};
