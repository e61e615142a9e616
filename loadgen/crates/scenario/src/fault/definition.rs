//! The definition of a fault.

use std::{fmt::Debug, time::Duration};

use loadgen_cluster::{Driver, LinkNeeds, NodeLimits};
use veil_types::NodeId;

use super::{Capability, Effect, FaultKey, Settings, Topology, setting::Dice};
use crate::{Cluster, Member};

/// What a fault does to the process of its node. This decides how it overlaps with others there.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessState {
    /// The fault is outside the process, and outlasts a restart.
    Untouched,
    /// It runs with a limit, which a restart or a pause may remove.
    Slowed,
    /// It exists, but does not run.
    Paused,
    /// It has shut down, for which it had to run.
    Stopped,
    /// It was ended without notice.
    Killed,
    /// It may exit, and refuse to start until the fault is healed. Healing starts it.
    Unstable,
}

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

    /// The effect in a cluster that may also have services. They count as nodes, unless the node's place matters.
    #[doc(hidden)]
    fn effect_in(&self, topology: &Topology, node: NodeId) -> Box<dyn Effect> {
        if self.has_one_target() {
            self.effect(&topology.nodes, node)
        } else {
            self.effect(&topology.all(), node)
        }
    }

    /// The effect on only the links between `node` and `others`, which may include the clients. A fault that has one
    /// takes the key `with`.
    #[doc(hidden)]
    fn effect_between(&self, _node: NodeId, _others: &[NodeId]) -> Option<Box<dyn Effect>> {
        None
    }

    /// What it needs of a cluster.
    #[doc(hidden)]
    fn capability(&self) -> Capability {
        if self.link_needs() == LinkNeeds::None { Capability::Process } else { Capability::Network }
    }

    /// The state of the node's process while it is active.
    #[doc(hidden)]
    fn process_state(&self) -> ProcessState {
        ProcessState::Untouched
    }

    /// Whether its injection restarts a real node, which must therefore be running.
    #[doc(hidden)]
    fn restarts_real_nodes(&self) -> bool {
        false
    }

    /// Why a simulation of so many nodes cannot inject it, although it has the capability.
    #[doc(hidden)]
    fn not_simulated(&self, _nodes: u32) -> Option<&'static str> {
        None
    }

    /// The size of the smallest cluster in which it makes sense.
    #[doc(hidden)]
    fn least_nodes(&self) -> u32 {
        if self.has_one_target() { 3 } else { 1 }
    }

    /// Its targets in a cluster of this size, if it takes no `target`.
    #[doc(hidden)]
    fn own_targets(&self, _nodes: u32) -> Option<Vec<Member>> {
        None
    }

    /// The nodes and services that its settings name. A run checks that they exist.
    #[doc(hidden)]
    fn names(&self) -> Vec<&str> {
        Vec::new()
    }

    /// Completes the settings that were read for this cluster, or says what is wrong, and what is expected.
    #[doc(hidden)]
    fn resolve(&mut self, _: &Cluster) -> Result<(), (String, String)> {
        Ok(())
    }

    /// Declares its settings, in the order in which they are written.
    #[doc(hidden)]
    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        Vec::new()
    }

    /// Its settings with their keys, in the order in which they are written.
    fn settings(&mut self) -> Settings<'_> {
        self.keys().into_iter().map(|FaultKey { key, setting }| (key.name, setting)).collect()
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
    fn unavailable(&self, driver: Driver) -> Option<&'static str> {
        self.capability().missing_with(driver, self.capability().typical_nodes())
    }

    /// Why this driver does not support all of its settings; `None` if it does.
    #[doc(hidden)]
    fn partly_unavailable(&self, _: Driver) -> Option<&'static str> {
        None
    }

    /// Which limit it needs that these nodes do not have, and what is expected instead; `None` if it can be injected.
    fn lacks(&self, limits: &NodeLimits) -> Option<(&'static str, &'static str)> {
        self.capability().missing_limit(limits)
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

    /// Whether it can be injected into the nodes of any system.
    fn suits_any_system(&self) -> bool {
        self.capability().restriction().is_none()
    }

    /// Whether the node loses data that it has synced. The others must then have it.
    #[doc(hidden)]
    fn destroys_data(&self) -> bool {
        false
    }

    /// Whether syncs fail, which leaves data in the page cache that is not on the disk.
    #[doc(hidden)]
    fn fails_syncs(&self) -> bool {
        false
    }

    /// Whether it limits the transfer rate of links.
    #[doc(hidden)]
    fn limits_bandwidth(&self) -> bool {
        false
    }

    /// Whether it takes the node out until it is healed and disturbs no other, so that the rest must go on serving.
    #[doc(hidden)]
    fn is_local_outage(&self) -> bool {
        false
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
