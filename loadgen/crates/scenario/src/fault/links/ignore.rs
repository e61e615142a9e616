//! `ignore`: the node stays up, but all of its links to nodes and clients are cut. Then it rejoins.

use loadgen_cluster::{
    LinkNeeds,
    link::{DirectedLink, OUTSIDE},
};
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::fault::{Cut, Definition, Effect, FaultKey};

/// How the links are cut.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Ignore {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Ignore {
    fn name(&self) -> &'static str {
        "ignore"
    }

    fn about(&self) -> &'static str {
        "its links to nodes and clients are cut both ways"
    }

    fn participle(&self) -> &'static str {
        "silenced"
    }

    fn is_local_outage(&self) -> bool {
        true
    }

    fn effect(&self, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(Cutting::new(links(nodes, node), self.cut))
    }

    fn suits_peers(&self) -> bool {
        true
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![self.cut.key()]
    }

    fn link_needs(&self) -> LinkNeeds {
        LinkNeeds::Cuts
    }

    fn silences(&self) -> bool {
        true
    }

    fn may_hit_majority(&self) -> bool {
        true
    }
}

/// All links of the node.
pub(crate) fn links(nodes: &[NodeId], node: NodeId) -> Vec<DirectedLink> {
    both_ways(node, nodes.iter().copied().chain([OUTSIDE]))
}
