//! The number of a disk.

use std::fmt;

use serde::{Deserialize, Serialize};
use veil_types::RequestId;

/// Identifies a disk. A node that finds its disk empty generates this number and stores it there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DiskId(u128);

impl DiskId {
    /// The number for a disk that was found empty at `unix_ms`, milliseconds since the Unix epoch. The time
    /// distinguishes two disks of one node even if the random bits come from a fixed seed.
    pub fn new(unix_ms: u64, random: u128) -> Self {
        Self(RequestId::new(unix_ms, random).0)
    }
}

impl fmt::Display for DiskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}
