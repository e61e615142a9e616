//! `kill`: SIGKILL; healed by a restart from the same folder.

use crate::fault::{Definition, Effect, ProcessState, Properties, Site, effect::DriverCalls};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Kill;

impl Definition for Kill {
    fn properties(&self) -> Properties {
        Properties {
            name: "kill",
            about: "SIGKILL; started again from its folder",
            participle: "killed",
            process_state: ProcessState::Killed,
            is_local_outage: true,
            suits_peers: true,
            ends_tenure: true,
            silences: true,
            may_hit_majority: true,
            waits_for_files: true,
            waits_for_calls: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(DriverCalls {
            node: site.node,
            inject: |cluster, node| cluster.kill(node),
            heal: |cluster, node| cluster.restart(node),
        })
    }
}
