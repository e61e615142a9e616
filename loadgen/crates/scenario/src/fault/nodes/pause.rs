//! `pause`: SIGSTOP. The node keeps its connections, but does not answer; healed by SIGCONT.

use futures_util::TryFutureExt as _;
use loadgen_cluster::Cluster;
use veil_types::NodeId;

use crate::fault::{Definition, Effect, FaultFuture, ProcessState};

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

    fn process_state(&self) -> ProcessState {
        ProcessState::Paused
    }

    fn is_local_outage(&self) -> bool {
        true
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(Pausing(node))
    }

    fn suits_peers(&self) -> bool {
        true
    }

    fn silences(&self) -> bool {
        true
    }

    fn may_hit_majority(&self) -> bool {
        true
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
