//! `partition`: the node is cut off from the other nodes and services in both directions. Clients still reach it.

use loadgen_cluster::{LinkNeeds, link::DirectedLink};
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::fault::{Cut, Definition, Effect, FaultKey};

/// How the links are cut.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Partition {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Partition {
    fn name(&self) -> &'static str {
        "partition"
    }

    fn about(&self) -> &'static str {
        "its links to nodes are cut both ways"
    }

    fn participle(&self) -> &'static str {
        "cut off"
    }

    fn is_local_outage(&self) -> bool {
        true
    }

    fn effect(&self, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(Cutting::new(links(nodes, node), self.cut))
    }

    fn effect_between(&self, node: NodeId, others: &[NodeId]) -> Option<Box<dyn Effect>> {
        Some(self.effect(others, node))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![self.cut.key()]
    }

    fn link_needs(&self) -> LinkNeeds {
        LinkNeeds::Cuts
    }

    fn may_hit_majority(&self) -> bool {
        true
    }
}

/// The node's links to other nodes.
pub(crate) fn links(nodes: &[NodeId], node: NodeId) -> Vec<DirectedLink> {
    both_ways(node, nodes.iter().copied())
}
