//! `disk_error`: writes and syncs fail with `EIO`; healed by repairing the disk, and restarting the node if it has exited.

use loadgen_cluster::disk::DiskFault;

use super::disturbance::disturbance;
use crate::fault::{Capability, Definition, Effect, ProcessState, Properties, Site};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct DiskError;

impl Definition for DiskError {
    fn properties(&self) -> Properties {
        Properties {
            name: "disk_error",
            about: "its disk reports errors; if it exits, it is restarted at the heal",
            participle: "given a disk that fails",
            capability: Capability::Disk,
            process_state: ProcessState::Unstable,
            fails_syncs: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        disturbance(site.node, DiskFault::Error)
    }
}
