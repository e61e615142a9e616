//! `stop`: SIGTERM, as before an upgrade. The node hands over its leadership and ends; healed by a restart from the
//! same folder.

use crate::fault::{Definition, Effect, ProcessState, Properties, Site, effect::DriverCalls};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Stop;

impl Definition for Stop {
    fn properties(&self) -> Properties {
        Properties {
            name: "stop",
            about: "SIGTERM (graceful shutdown); started again from its folder",
            participle: "stopped",
            process_state: ProcessState::Stopped,
            is_local_outage: true,
            suits_peers: true,
            ends_tenure: true,
            silences: true,
            may_hit_majority: true,
            waits_for_calls: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(DriverCalls {
            node: site.node,
            inject: |cluster, node| cluster.stop(node),
            heal: |cluster, node| cluster.restart(node),
        })
    }
}
