//! The `kubernetes` driver: nodes and load generators are pods in a namespace of the run's own.

mod cluster;
mod control;
mod definition;
mod error;
mod generators;
pub mod helper;
mod kubectl;
mod launcher;
mod links;
mod manifests;
mod members;
mod namespace;
mod pods;
mod shared;
mod start;
pub mod tunnel;
mod watch;

use std::path::PathBuf;

use loadgen_cluster::manifests::ManifestOptions;

pub use self::cluster::PodCluster;

/// Where the pods of nodes come from.
#[derive(Debug, Clone)]
pub enum Origin {
    /// The image of Veil.
    Veil,
    /// The image with this name.
    Image(String),
    /// A user's manifests.
    Manifests(ManifestOptions),
}

/// What this driver needs beside [`DriverOptions`](loadgen_cluster::spec::DriverOptions).
#[derive(Debug, Clone)]
pub struct PodOptions {
    /// The image with the run's executable.
    pub image: String,
    /// Whether pods may reach addresses outside the namespace.
    pub has_egress: bool,
    /// Whether faults will send signals to processes.
    pub sends_signals: bool,
    /// The folders and files that load generators need under the same paths.
    pub files: Vec<PathBuf>,
    /// The environment variables that they need.
    pub env: Vec<(String, String)>,
}
