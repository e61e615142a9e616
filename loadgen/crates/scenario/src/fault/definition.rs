//! The definition of a fault.

use std::{fmt::Debug, time::Duration};

use loadgen_cluster::{Driver, LinkNeeds, NodeLimits};
use veil_types::NodeId;

use super::{Effect, Settings, setting::Dice};

/// The definition of a fault: its name, its settings and its effect. Each fault has a file of its own, with a type for
/// its settings that implements this trait.
pub trait Definition: Debug + Send + Sync {
    /// The name used in scenarios, tables and files.
    fn name(&self) -> &'static str;

    /// A short description of the effect on a node.
    fn about(&self) -> &'static str;

    /// How reports describe it, after *the node was*: `killed`.
    fn participle(&self) -> &'static str;

    /// The effect on `node`, which is one of `nodes`.
    fn effect(&self, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect>;

    /// Its settings with their keys, in the order in which they are written.
    fn settings(&mut self) -> Settings<'_> {
        Vec::new()
    }

    /// The problem with the combination of settings, and what was expected; `None` if it makes sense.
    fn contradiction(&self) -> Option<(&'static str, &'static str)> {
        None
    }

    /// Draws the settings at random.
    fn draw(&mut self, dice: &mut Dice) {
        for (_, mut setting) in self.settings() {
            setting.draw(dice);
        }
    }

    /// What the fault does to links. Drivers have to prepare for it.
    fn link_needs(&self) -> LinkNeeds {
        LinkNeeds::None
    }

    /// Why it cannot be injected with that driver; `None` if it can.
    fn unavailable(&self, _: Driver) -> Option<&'static str> {
        None
    }

    /// Which limit it needs that these nodes do not have, and what is expected instead; `None` if it can be injected.
    fn lacks(&self, _: &NodeLimits) -> Option<(&'static str, &'static str)> {
        None
    }

    /// Whether the fault ends by itself, so that scenarios cannot say when it is healed.
    fn heals_by_itself(&self) -> bool {
        false
    }

    /// Whether it must have a single target, because its effect depends on the node's place among the others.
    fn has_one_target(&self) -> bool {
        false
    }

    /// Whether it can be injected into a peer process, which has neither a separate disk nor links to nodes that a
    /// fault could cut.
    fn suits_peers(&self) -> bool {
        false
    }

    /// Whether it only needs links, signals and a restart, so that it can be injected into the nodes of any system.
    fn suits_any_system(&self) -> bool {
        self.link_needs() != LinkNeeds::None
    }

    /// Whether an affected leader always loses its leadership.
    fn ends_tenure(&self) -> bool {
        false
    }

    /// Whether affected nodes stop answering clients.
    fn silences(&self) -> bool {
        false
    }

    /// Whether a cluster should go on serving even if this affects all its nodes.
    fn is_tolerable(&self) -> bool {
        false
    }

    /// Whether chaos may inject it into a majority of the nodes. No data may be lost, but the service may stop.
    fn may_hit_majority(&self) -> bool {
        false
    }

    /// How many of `nodes` may be unavailable while it is active on one of them.
    fn affected(&self, _nodes: usize) -> usize {
        1
    }

    /// How long these nodes may still be unavailable after the fault was healed, if a node `usually` takes this long to
    /// catch up.
    fn recovery(&self, usually: Duration) -> Duration {
        usually
    }
}
