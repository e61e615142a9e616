//! `stop`: SIGTERM, as before an upgrade. The node hands over its leadership and ends; healed by a restart from the
//! same folder.

use veil_types::NodeId;

use crate::fault::{Definition, Effect, ProcessState, effect::DriverCalls};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Stop;

impl Definition for Stop {
    fn name(&self) -> &'static str {
        "stop"
    }

    fn about(&self) -> &'static str {
        "SIGTERM (graceful shutdown); started again from its folder"
    }

    fn participle(&self) -> &'static str {
        "stopped"
    }

    fn process_state(&self) -> ProcessState {
        ProcessState::Stopped
    }

    fn is_local_outage(&self) -> bool {
        true
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(DriverCalls {
            node,
            inject: |cluster, node| cluster.stop(node),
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
