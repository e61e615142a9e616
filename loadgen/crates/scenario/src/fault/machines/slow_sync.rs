//! `slow_sync`: every sync takes longer, while writes stay fast.

use std::time::Duration;

use loadgen_cluster::disk::DiskFault;

use super::{disk_hang::Stall, disturbance::disturbance};
use crate::{
    fault::{Capability, Definition, Effect, FaultKey, Properties, Site},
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
    fn properties(&self) -> Properties {
        Properties {
            name: "slow_sync",
            about: "every sync of its disk takes longer",
            participle: "given a disk with slow syncs",
            capability: Capability::Disk,
            not_simulated: Some("use disk_hang or cluster.slow_disk there"),
            added_recovery: self.stall.0,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        disturbance(site.node, DiskFault::SlowSync(self.stall.0))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![FaultKey::new("stall", &mut self.stall, text(), "the same for a sync, by default 100 ms")]
    }
}
