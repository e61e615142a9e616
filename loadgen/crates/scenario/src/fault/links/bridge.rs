//! `bridge`: the node only reaches one other node, the one with the next number. With three nodes, that one is then a
//! bridge between two that cannot reach each other. Clients still reach all nodes.

use loadgen_cluster::{LinkNeeds, link::DirectedLink};
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::fault::{Cut, Definition, Effect, FaultKey};

/// How the links are cut.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Bridge {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Bridge {
    fn name(&self) -> &'static str {
        "bridge"
    }

    fn about(&self) -> &'static str {
        "its links to all nodes but the next are cut both ways"
    }

    fn participle(&self) -> &'static str {
        "cut off from all but one"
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
}

/// The node's links to all nodes but the next.
fn links(nodes: &[NodeId], node: NodeId) -> Vec<DirectedLink> {
    let next = nodes.iter().cycle().skip_while(|other| **other != node).nth(1);
    both_ways(node, nodes.iter().copied().filter(|other| Some(other) != next))
}
