//! `pause`: SIGSTOP. The node keeps its connections, but does not answer; healed by SIGCONT.

use veil_types::NodeId;

use crate::fault::{Definition, Effect, effect::DriverCalls};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Pause;

impl Definition for Pause {
    fn name(&self) -> &'static str {
        "pause"
    }

    fn about(&self) -> &'static str {
        "SIGSTOP: connections stay open, but it does not answer; then SIGCONT"
    }

    fn participle(&self) -> &'static str {
        "paused"
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(DriverCalls {
            node,
            inject: |cluster, node| cluster.pause(node),
            heal: |cluster, node| cluster.resume(node),
        })
    }

    fn suits_peers(&self) -> bool {
        true
    }

    fn suits_any_system(&self) -> bool {
        true
    }

    fn silences(&self) -> bool {
        true
    }

    fn may_hit_majority(&self) -> bool {
        true
    }
}
