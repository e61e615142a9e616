//! `halves`: the cluster is split into two halves that cannot reach each other. Clients still reach both.

use loadgen_cluster::{LinkNeeds, link::DirectedLink};
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::fault::{Cut, Definition, Effect, FaultKey};

/// How the links are cut.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Halves {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Halves {
    fn name(&self) -> &'static str {
        "halves"
    }

    fn about(&self) -> &'static str {
        "the nodes are cut in two; it is in the smaller half"
    }

    fn participle(&self) -> &'static str {
        "cut off in the smaller half"
    }

    fn effect(&self, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(Cutting::new(links(nodes, node), self.cut))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![self.cut.key()]
    }

    fn link_needs(&self) -> LinkNeeds {
        LinkNeeds::Cuts
    }

    fn has_one_target(&self) -> bool {
        true
    }

    fn affected(&self, nodes: usize) -> usize {
        nodes / 2
    }
}

/// The links between the smaller half, which consists of the node and those with the next numbers, and the larger half.
fn links(nodes: &[NodeId], node: NodeId) -> Vec<DirectedLink> {
    let small: Vec<_> =
        nodes.iter().cycle().skip_while(|other| **other != node).take(nodes.len() / 2).collect();
    let large = || nodes.iter().filter(|other| !small.contains(other)).copied();
    small.iter().flat_map(|node| both_ways(**node, large())).collect()
}
