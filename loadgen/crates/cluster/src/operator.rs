//! What an operator does through a system's own interfaces. It needs no control of the nodes' processes.

use veil_types::NodeId;

use crate::{Cluster, DriverFuture, evidence::Observation};

/// An action that concerns one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Injects the fault that the scenario defines under this name.
    Inject(&'static str),
    /// Heals that fault.
    Heal(&'static str),
    /// Removes a node that has lost its data from the members.
    Remove,
    /// Announces its replacement, before that starts.
    Add,
    /// Makes the replacement a member, once it is ready.
    Join,
}

impl Action {
    /// The name of the scenario's own fault to which it belongs.
    pub fn fault(self) -> Option<&'static str> {
        match self {
            Self::Inject(name) | Self::Heal(name) => Some(name),
            Self::Remove | Self::Add | Self::Join => None,
        }
    }

    /// The key of its command in a scenario.
    pub fn key(self) -> &'static str {
        match self {
            Self::Inject(_) => "inject",
            Self::Heal(_) => "heal",
            Self::Remove => "remove",
            Self::Add => "add",
            Self::Join => "join",
        }
    }
}

/// Administers a system.
pub trait Operator: Send + Sync {
    /// Performs an action. One that the system does not need succeeds.
    fn perform(&self, action: Action, node: NodeId) -> DriverFuture<'_>;

    /// Whether an empty node is known to get its data back from the others.
    fn can_replace(&self) -> bool;

    /// Starts a node whose data was deleted, and has the others take it in.
    fn rejoin<'a>(&'a self, cluster: &'a dyn Cluster, node: NodeId) -> DriverFuture<'a>;

    /// What the fault of this name, and membership changes, have done at a node since the last call.
    fn take_effects(&self, fault: &str, node: NodeId) -> Vec<Observation>;
}
