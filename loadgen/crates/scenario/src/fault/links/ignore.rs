//! `ignore`: the node stays up, but all of its links to nodes and clients are cut. Then it rejoins.

use loadgen_cluster::{
    LinkNeeds,
    link::{DirectedLink, OUTSIDE},
};
use veil_types::NodeId;

use super::{cut::Cutting, probe::both_ways};
use crate::fault::{Capability, Cut, Definition, Effect, FaultKey, Properties, Site};

/// How the links are cut.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Ignore {
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Ignore {
    fn properties(&self) -> Properties {
        Properties {
            name: "ignore",
            about: "its links to nodes and clients are cut both ways",
            participle: "silenced",
            is_local_outage: true,
            suits_peers: true,
            capability: Capability::Network,
            link_needs: LinkNeeds::Cuts,
            silences: true,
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

/// All links of the node.
pub(crate) fn links(nodes: &[NodeId], node: NodeId) -> Vec<DirectedLink> {
    both_ways(node, nodes.iter().copied().chain([OUTSIDE]))
}
