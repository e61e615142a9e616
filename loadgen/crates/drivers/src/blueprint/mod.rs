//! Describes the nodes of the systems that are built in, so that any driver can run them.

mod built_in;
mod database;
mod peers;
mod veil;

pub use built_in::{ServerOptions, ServerProcesses, Servers};
pub use peers::{PeerOptions, PeerProcesses, start_peers};
pub use veil::{ProcessCluster, VeilNodes};
