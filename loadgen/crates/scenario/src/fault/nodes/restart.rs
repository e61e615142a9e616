//! `restart`: like `stop`, but the node is started again as soon as it has ended.

use crate::fault::{Definition, Effect, ProcessState, Properties, Site, effect::DriverCalls};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Restart;

impl Definition for Restart {
    fn properties(&self) -> Properties {
        Properties {
            name: "restart",
            about: "SIGTERM, and started again at once",
            participle: "restarted",
            process_state: ProcessState::Stopped,
            suits_peers: true,
            heals_by_itself: true,
            ends_tenure: true,
            silences: true,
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
