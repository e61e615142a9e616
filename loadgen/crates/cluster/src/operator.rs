//! What an operator does through a system's own interfaces. It needs no control of the nodes' processes.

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
