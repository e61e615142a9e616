//! `disk_error`: writes and syncs fail with `EIO`; healed by repairing the disk, and restarting the node if it has exited.

use loadgen_cluster::disk::DiskFault;
use veil_types::NodeId;

use super::disturbance::disturbance;
use crate::fault::{Capability, Definition, Effect, ProcessState};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct DiskError;

impl Definition for DiskError {
    fn name(&self) -> &'static str {
        "disk_error"
    }

    fn about(&self) -> &'static str {
        "its disk reports errors; if it exits, it is restarted at the heal"
    }

    fn participle(&self) -> &'static str {
        "given a disk that fails"
    }

    fn capability(&self) -> Capability {
        Capability::Disk
    }

    fn process_state(&self) -> ProcessState {
        ProcessState::Unstable
    }

    fn fails_syncs(&self) -> bool {
        true
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        disturbance(node, DiskFault::Error)
    }
}
