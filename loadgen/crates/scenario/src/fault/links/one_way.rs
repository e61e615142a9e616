//! `one_way`: either the node's messages to other nodes are lost, or those from other nodes to it. Clients still reach
//! the node.

use loadgen_cluster::{LinkNeeds, link::DirectedLink};
use veil_types::NodeId;

use super::cut::Cutting;
use crate::{
    document::{Invalid, Item, quoted},
    fault::{Capability, Cut, Definition, Dice, Effect, FaultKey, Properties, Setting, Site},
    keys::format::*,
};

/// Which direction is cut, and how.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct OneWay {
    /// The direction that is cut.
    pub direction: Direction,
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for OneWay {
    fn properties(&self) -> Properties {
        Properties {
            name: "one_way",
            about: "its links to nodes are cut one way",
            participle: "cut off one way",
            takes_ends: true,
            capability: Capability::Network,
            link_needs: LinkNeeds::Cuts,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(Cutting::new(links(&site.members(), site.node, self.direction), self.cut))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![
            FaultKey::new(
                "direction",
                &mut self.direction,
                choice(&Direction::ALL, Direction::name),
                "the others do not hear the node, or it does not hear them",
            ),
            self.cut.key(),
        ]
    }
}

/// A direction, as seen from the node into which the fault is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Direction {
    /// The messages that the node sends.
    #[default]
    Out,
    /// The messages that the node receives.
    In,
}

impl Direction {
    /// Both directions, in the order in which messages list them.
    pub const ALL: [Self; 2] = [Self::Out, Self::In];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Out => "out",
            Self::In => "in",
        }
    }
}

impl Setting for Direction {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        *self = item.choice(&Self::ALL.map(|direction| (direction.name(), direction)))?;
        Ok(())
    }

    fn write(&self) -> Option<String> {
        Some(quoted(self.name()))
    }

    fn draw(&mut self, dice: &mut Dice) {
        *self = dice.among(Self::ALL);
    }
}

/// One direction of the node's links to other nodes.
fn links(nodes: &[NodeId], node: NodeId, direction: Direction) -> Vec<DirectedLink> {
    let others = nodes.iter().copied().filter(|other| *other != node);
    let link = |other| match direction {
        Direction::Out => (node, other),
        Direction::In => (other, node),
    };
    others.map(link).collect()
}
