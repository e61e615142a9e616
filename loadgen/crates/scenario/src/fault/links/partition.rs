//! `partition`: the node is cut off from the other nodes and services in both directions. Clients still reach it.

use loadgen_cluster::{LinkNeeds, link::DirectedLink};
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::fault::{Capability, Cut, Definition, Effect, FaultKey, Properties, Site};

/// How the links are cut.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Partition {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Partition {
    fn properties(&self) -> Properties {
        Properties {
            name: "partition",
            about: "its links to nodes are cut both ways",
            participle: "cut off",
            is_local_outage: true,
            takes_ends: true,
            capability: Capability::Network,
            link_needs: LinkNeeds::Cuts,
            may_hit_majority: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(Cutting::new(links(&site.members(), site.node), self.cut))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![self.cut.key()]
    }
}

/// The node's links to other nodes.
pub(crate) fn links(nodes: &[NodeId], node: NodeId) -> Vec<DirectedLink> {
    both_ways(node, nodes.iter().copied())
}
