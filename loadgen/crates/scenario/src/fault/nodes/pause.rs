//! `pause`: SIGSTOP. The node keeps its connections, but does not answer; healed by SIGCONT.

use futures_util::TryFutureExt as _;
use loadgen_cluster::Cluster;
use veil_types::NodeId;

use crate::fault::{Definition, Effect, FaultFuture, ProcessState, Properties, Site};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Pause;

impl Definition for Pause {
    fn properties(&self) -> Properties {
        Properties {
            name: "pause",
            about: "SIGSTOP: connections stay open, but it does not answer; then SIGCONT",
            participle: "paused",
            process_state: ProcessState::Paused,
            is_local_outage: true,
            suits_peers: true,
            silences: true,
            may_hit_majority: true,
            waits_for_calls: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(Pausing(site.node))
    }
}

struct Pausing(NodeId);

impl Effect for Pausing {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(cluster.pause(self.0).err_into())
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(cluster.resume(self.0).err_into())
    }

    /// The pause has ended with the process.
    fn heal_while_down<'a>(&'a self, _: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async { Ok(()) })
    }
}
