//! `halves`: the cluster is split into two halves that cannot reach each other. Clients still reach both.

use loadgen_cluster::{LinkNeeds, link::DirectedLink};
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::fault::{Capability, Cut, Definition, Effect, FaultKey, Properties, Site};

/// How the links are cut.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Halves {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Halves {
    fn properties(&self) -> Properties {
        Properties {
            name: "halves",
            about: "the nodes are cut in two; it is in the smaller half",
            participle: "cut off in the smaller half",
            capability: Capability::Network,
            link_needs: LinkNeeds::Cuts,
            has_one_target: true,
            least_nodes: 3,
            affected: |nodes| nodes / 2,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(Cutting::new(links(&site.topology.nodes, site.node), self.cut))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![self.cut.key()]
    }
}

/// The links between the smaller half, which consists of the node and those with the next numbers, and the larger half.
fn links(nodes: &[NodeId], node: NodeId) -> Vec<DirectedLink> {
    let small: Vec<_> =
        nodes.iter().cycle().skip_while(|other| **other != node).take(nodes.len() / 2).collect();
    let large = || nodes.iter().filter(|other| !small.contains(other)).copied();
    small.iter().flat_map(|node| both_ways(**node, large())).collect()
}
