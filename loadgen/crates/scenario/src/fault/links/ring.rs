//! `ring`: each node only reaches its neighbours by ID. Every node sees a majority, and no two see the same one.

use loadgen_cluster::LinkNeeds;

use super::{cut::Cutting, probe::both_ways};
use crate::{
    Member,
    fault::{Capability, Cut, Definition, Effect, FaultKey, Properties, Site},
};

/// How the links are cut.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Ring {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Ring {
    fn properties(&self) -> Properties {
        Properties {
            name: "ring",
            about: "each node reaches only its neighbours, so that majorities overlap",
            participle: "partitioned into a ring",
            capability: Capability::Network,
            link_needs: LinkNeeds::Cuts,
            // Three nodes are all neighbours.
            least_nodes: 4,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        let (nodes, node) = (&site.topology.nodes, site.node);
        // The fewest neighbours on each side that make a majority with the node.
        let reach = (nodes.len() / 2).div_ceil(2);
        let around = nodes.iter().chain(nodes).skip_while(|other| **other != node);
        let distant = around.take(nodes.len() - reach).skip(reach + 1).copied();
        Box::new(Cutting::new(both_ways(node, distant), self.cut))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![self.cut.key()]
    }

    fn own_targets(&self, nodes: u32) -> Option<Vec<Member>> {
        Some((1..=u64::from(nodes)).map(Member::Node).collect())
    }
}
