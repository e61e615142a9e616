//! A user's Kubernetes manifests as a system.

use std::path::PathBuf;

/// What a scenario says about them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManifestOptions {
    /// The files, in YAML or JSON.
    pub files: Vec<PathBuf>,
    /// The Service that gets the load. The pods behind it are the nodes.
    pub service: String,
}
