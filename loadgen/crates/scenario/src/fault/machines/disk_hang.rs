//! `disk_hang`: writes to the node's disk hang for a while before they return; healed by a disk that works normally.

use std::time::Duration;

use loadgen_cluster::disk::DiskFault;

use super::disturbance::disturbance;
use crate::{
    document::{Invalid, Item, time},
    fault::{Capability, Definition, Dice, Effect, FaultKey, Properties, Setting, Site},
    keys::format::*,
};

/// How long writes hang.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct DiskHang {
    /// How much longer writes and syncs take. In a simulation, this affects half of them, at random.
    pub stall: Stall,
}

impl Definition for DiskHang {
    fn properties(&self) -> Properties {
        Properties {
            name: "disk_hang",
            about: "writes to its disk hang for a while",
            participle: "kept waiting by its disk",
            capability: Capability::Disk,
            is_local_outage: true,
            // When the disk is healed, the last write and its sync may both still hang.
            added_recovery: self.stall.0.saturating_mul(2),
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        disturbance(site.node, DiskFault::Hang(self.stall.0))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![FaultKey::new(
            "stall",
            &mut self.stall,
            text().or("1500ms"),
            "how long a write hangs, at most 10 s",
        )]
    }
}

/// How long a write hangs: above zero, and at most 10 s.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Stall(pub Duration);

impl Stall {
    const MAX_STALL: Duration = Duration::from_secs(10);
}

impl Default for Stall {
    /// Longer than the disk of a leader may take by default.
    fn default() -> Self {
        Self(Duration::from_millis(1500))
    }
}

impl Setting for Stall {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        self.0 = item.at_most(Self::MAX_STALL, item.duration_above_zero()?)?;
        Ok(())
    }

    fn write(&self) -> Option<String> {
        Some(time(self.0))
    }

    fn draw(&mut self, dice: &mut Dice) {
        *self = Self(Duration::from_millis(dice.among([200, 1500])));
    }
}
