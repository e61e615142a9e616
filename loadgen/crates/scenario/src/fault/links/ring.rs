//! `ring`: each node only reaches its neighbours by ID. Every node sees a majority, and no two see the same one.

use loadgen_cluster::LinkNeeds;
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::{
    Member,
    fault::{Cut, Definition, Effect, FaultKey, Topology},
};

/// How the links are cut.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Ring {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Ring {
    fn name(&self) -> &'static str {
        "ring"
    }

    fn about(&self) -> &'static str {
        "each node reaches only its neighbours, so that majorities overlap"
    }

    fn participle(&self) -> &'static str {
        "partitioned into a ring"
    }

    fn effect(&self, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        // The fewest neighbours on each side that make a majority with the node.
        let reach = (nodes.len() / 2).div_ceil(2);
        let around = nodes.iter().chain(nodes).skip_while(|other| **other != node);
        let distant = around.take(nodes.len() - reach).skip(reach + 1).copied();
        Box::new(Cutting::new(both_ways(node, distant), self.cut))
    }

    fn effect_in(&self, topology: &Topology, node: NodeId) -> Box<dyn Effect> {
        self.effect(&topology.nodes, node)
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![self.cut.key()]
    }

    fn link_needs(&self) -> LinkNeeds {
        LinkNeeds::Cuts
    }

    /// Three nodes are all neighbours.
    fn least_nodes(&self) -> u32 {
        4
    }

    fn own_targets(&self, nodes: u32) -> Option<Vec<Member>> {
        Some((1..=u64::from(nodes)).map(Member::Node).collect())
    }
}
