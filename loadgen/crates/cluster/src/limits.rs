//! The resource limits of a node.

use serde::{Deserialize, Serialize};

/// What each node may use, according to the scenario. An absent value means that there is no limit.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub struct NodeLimits {
    /// Processor time, in cores. Can be a fraction.
    pub cpus: Option<f64>,
    /// Memory in bytes, without swap.
    pub memory_bytes: Option<u64>,
    /// The size of the data volume, in bytes.
    pub disk_bytes: Option<u64>,
}
