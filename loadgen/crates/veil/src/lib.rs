//! The photo system as a system under test: its nodes and peers for any driver, and its simulation.

mod credentials;
mod database;
mod key;
mod membership;
mod node_log;
mod nodes;
mod peers;
pub mod settings;
mod simulated;

pub use loadgen_workload::peer::Libraries;

pub use self::{
    credentials::Credentials,
    key::ClusterKey,
    nodes::VeilNodes,
    peers::start_peers,
    settings::StartOptions,
    simulated::{SimulatedCluster, first_panic, in_simulation},
};
