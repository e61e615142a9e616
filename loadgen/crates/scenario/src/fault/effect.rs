//! The effect of a fault on one node.

use futures_util::{TryFutureExt as _, future::BoxFuture};
use loadgen_cluster::{Cluster, DriverFuture, evidence::Observation, link::DirectedLink};
use veil_types::NodeId;

use super::FaultFuture;

/// The effect of a fault on one node. Each method returns when its change is complete.
pub trait Effect: Send + Sync {
    /// Injects the fault.
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a>;

    /// Heals the fault.
    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a>;

    /// Heals the fault while another one has the node down, and is about to start it.
    fn heal_while_down<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        self.heal(cluster)
    }

    /// The first step of a fault that hits its nodes at one instant. All take it before any is injected.
    fn arm<'a>(&'a self, _: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async { Ok(()) })
    }

    /// The last step of an injection, even of one that has failed. Clients cannot notice it, so it is not timed.
    fn complete<'a>(&'a self, _: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async { Ok(()) })
    }

    /// What it has done. The run asks once, after the heal.
    fn take_observations(&self) -> Vec<Observation> {
        Vec::new()
    }

    /// The links that it disturbs.
    fn links(&self) -> Vec<DirectedLink> {
        Vec::new()
    }

    /// Keeps the fault active until `until` completes. Most faults stay active by themselves.
    fn stay<'a>(&'a self, _: &'a dyn Cluster, until: BoxFuture<'a, ()>) -> FaultFuture<'a> {
        Box::pin(async move {
            until.await;
            Ok(())
        })
    }

    /// Checks that the fault has taken effect, by trying what it should prevent. There is nothing to do if the driver
    /// has already waited for the effect. `healthy` lists the nodes that no other fault affects.
    fn verify<'a>(&'a self, _: &'a dyn Cluster, _healthy: Healthy<'a>) -> FaultFuture<'a> {
        Box::pin(async { Ok(()) })
    }

    /// Checks that the fault is healed, by trying what it prevented.
    fn verify_healed<'a>(&'a self, _: &'a dyn Cluster, _healthy: Healthy<'a>) -> FaultFuture<'a> {
        Box::pin(async { Ok(()) })
    }
}

/// Which nodes can be expected to answer at this moment.
pub type Healthy<'a> = &'a (dyn Fn(NodeId) -> bool + Sync);

/// A method of the driver that acts on a node.
type Call = for<'a> fn(&'a dyn Cluster, NodeId) -> DriverFuture<'a>;

/// An effect that needs one call of the driver to cause it, and another one to undo it.
pub(super) struct DriverCalls {
    pub(super) node: NodeId,
    pub(super) inject: Call,
    pub(super) heal: Call,
}

impl DriverCalls {
    /// For a fault that leaves the node alone. The run applies it to a call, or to its clients.
    pub(super) fn none(node: NodeId) -> Self {
        let nothing: Call = |_, _| Box::pin(async { Ok(()) });
        Self { node, inject: nothing, heal: nothing }
    }
}

impl Effect for DriverCalls {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin((self.inject)(cluster, self.node).err_into())
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin((self.heal)(cluster, self.node).err_into())
    }
}
