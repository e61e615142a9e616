//! `slow_sync`: every sync takes longer, while writes stay fast.

use std::time::Duration;

use loadgen_cluster::disk::DiskFault;
use veil_types::NodeId;

use super::{disk_hang::Stall, disturbance::disturbance};
use crate::{
    fault::{Capability, Definition, Effect, FaultKey},
    keys::format::*,
};

/// How much longer a sync takes.
#[derive(Debug, Clone, PartialEq)]
pub struct SlowSync {
    /// The added time.
    pub stall: Stall,
}

impl Default for SlowSync {
    fn default() -> Self {
        Self { stall: Stall(Duration::from_millis(100)) }
    }
}

impl Definition for SlowSync {
    fn name(&self) -> &'static str {
        "slow_sync"
    }

    fn about(&self) -> &'static str {
        "every sync of its disk takes longer"
    }

    fn participle(&self) -> &'static str {
        "given a disk with slow syncs"
    }

    fn capability(&self) -> Capability {
        Capability::Disk
    }

    fn not_simulated(&self, _: u32) -> Option<&'static str> {
        Some("use disk_hang or cluster.slow_disk there")
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        disturbance(node, DiskFault::SlowSync(self.stall.0))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![FaultKey::new("stall", &mut self.stall, text(), "the same for a sync, by default 100 ms")]
    }

    fn recovery(&self, usually: Duration) -> Duration {
        usually + self.stall.0
    }
}
