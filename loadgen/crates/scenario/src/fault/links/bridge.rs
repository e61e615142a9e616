//! `bridge`: the node only reaches one other node, the one with the next number. With three nodes, that one is then a
//! bridge between two that cannot reach each other. Clients still reach all nodes.

use loadgen_cluster::{LinkNeeds, link::DirectedLink};
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::fault::{Capability, Cut, Definition, Effect, FaultKey, Properties, Site};

/// How the links are cut.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Bridge {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Bridge {
    fn properties(&self) -> Properties {
        Properties {
            name: "bridge",
            about: "its links to all nodes but the next are cut both ways",
            participle: "cut off from all but one",
            capability: Capability::Network,
            link_needs: LinkNeeds::Cuts,
            has_one_target: true,
            least_nodes: 3,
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

/// The node's links to all nodes but the next.
fn links(nodes: &[NodeId], node: NodeId) -> Vec<DirectedLink> {
    let next = nodes.iter().cycle().skip_while(|other| **other != node).nth(1);
    both_ways(node, nodes.iter().copied().filter(|other| Some(other) != next))
}
