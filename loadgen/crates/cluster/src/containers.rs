//! The description of a run's containers.

use serde::{Deserialize, Serialize};

/// How the nodes' containers were created.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Containers {
    /// The engine and its versions: `Docker 20.10.24, API 1.41`.
    pub engine: String,
    /// The image's id: `sha256:…`.
    pub image: String,
    /// The image's size, bytes.
    pub image_bytes: u64,
    /// The network between the nodes.
    pub network: String,
    /// The subnet of this network, such as `172.30.0.0/24`.
    pub subnet: String,
    /// The containers of the load generators, if these ran inside this network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub generators: Vec<String>,
}
