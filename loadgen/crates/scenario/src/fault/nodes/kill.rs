//! `kill`: SIGKILL; healed by a restart from the same folder.

use veil_types::NodeId;

use crate::fault::{Definition, Effect, ProcessState, effect::DriverCalls};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Kill;

impl Definition for Kill {
    fn name(&self) -> &'static str {
        "kill"
    }

    fn about(&self) -> &'static str {
        "SIGKILL; started again from its folder"
    }

    fn participle(&self) -> &'static str {
        "killed"
    }

    fn process_state(&self) -> ProcessState {
        ProcessState::Killed
    }

    fn is_local_outage(&self) -> bool {
        true
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(DriverCalls {
            node,
            inject: |cluster, node| cluster.kill(node),
            heal: |cluster, node| cluster.restart(node),
        })
    }

    fn suits_peers(&self) -> bool {
        true
    }

    fn ends_tenure(&self) -> bool {
        true
    }

    fn silences(&self) -> bool {
        true
    }

    fn may_hit_majority(&self) -> bool {
        true
    }
}
