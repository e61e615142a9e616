//! `disk_full`: fills up the disk; healed by freeing the space again.

use loadgen_cluster::disk::DiskFault;

use super::disturbance::disturbance;
use crate::fault::{Capability, Definition, Effect, ProcessState, Properties, Site};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct DiskFull;

impl Definition for DiskFull {
    fn properties(&self) -> Properties {
        Properties {
            name: "disk_full",
            about: "its disk is filled up",
            participle: "left without disk space",
            capability: Capability::DiskSpace,
            process_state: ProcessState::Unstable,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        disturbance(site.node, DiskFault::Full)
    }
}
