//! `load_bully`: the Bully algorithm, in which the least loaded node wins; of equally loaded ones, the one with the lowest
//! number.
//!
//! A node that does not hear the coordinator asks all others. Those that are less loaded answer, and then ask the
//! others themselves. A node that gets no answer in time coordinates, and announces this to all.

use std::time::Duration;

use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};

use crate::{Election, Epoch, Message, Outgoing, Situation};

/// The strategy `load_bully` on one node.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LoadBully {
    id: NodeId,
    /// The latest known epoch; 0 if there was none yet.
    epoch: Epoch,
    role: Role,
}

/// What a node does until a certain time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Role {
    /// It expects to hear the coordinator.
    Following { until: Duration },
    /// It has asked the others, and expects an answer. The load stays the same during an election, so that of two nodes
    /// only one is less loaded.
    Asking { load: u32, until: Duration },
    /// A less loaded node has answered, and should coordinate soon.
    Yielding { load: u32, until: Duration },
    /// It coordinates, and then sends the next heartbeat.
    Coordinating { until: Duration },
}

impl Role {
    fn until(self) -> Duration {
        match self {
            Self::Following { until }
            | Self::Asking { until, .. }
            | Self::Yielding { until, .. }
            | Self::Coordinating { until } => until,
        }
    }
}

impl LoadBully {
    /// Node `id`, which has just started. It looks for a coordinator at once.
    pub fn new(id: NodeId) -> Self {
        Self { id, epoch: Epoch::default(), role: Role::Following { until: Duration::ZERO } }
    }

    /// Whether this node had a coordinator and has not heard it for too long.
    pub(crate) fn is_deserted(&self, now: Duration) -> bool {
        self.epoch != Epoch::default() && matches!(self.role, Role::Following { until } if until <= now)
    }

    /// Follows the coordinator of a later epoch.
    pub(crate) fn catch_up(&mut self, epoch: Epoch, at: &Situation<'_>) {
        if epoch > self.epoch {
            self.follow(epoch, at);
        }
    }

    fn follow(&mut self, epoch: Epoch, at: &Situation<'_>) {
        self.epoch = epoch;
        self.role = Role::Following { until: at.now + at.timing.failure_timeout };
    }

    /// Coordinates from now on.
    pub(crate) fn take_over(&mut self, at: &Situation<'_>) -> Vec<Outgoing> {
        self.epoch = self.epoch.next(self.id);
        self.role = Role::Coordinating { until: at.now + at.timing.heartbeat };
        to_all(at, &self.announcement())
    }

    /// The announcement that this node coordinates.
    pub(crate) fn announcement(&self) -> Message {
        Message::Coordinator { epoch: self.epoch, line: Vec::new() }
    }

    /// The message with the latest known epoch.
    pub(crate) fn alive(&self) -> Message {
        Message::Alive { epoch: self.epoch }
    }

    fn ask(&mut self, at: &Situation<'_>) -> Vec<Outgoing> {
        if at.others.is_empty() {
            return self.take_over(at);
        }
        self.role = Role::Asking { load: at.load, until: at.now + at.timing.answer_timeout };
        to_all(at, &Message::Election { epoch: self.epoch, load: at.load })
    }

    /// Node `from` wants to coordinate.
    fn judge(&mut self, from: NodeId, load: u32, at: &Situation<'_>) -> Vec<Outgoing> {
        let (own, is_taking_part) = match self.role {
            Role::Coordinating { .. } => return vec![Outgoing { to: from, message: self.announcement() }],
            Role::Following { .. } => (at.load, false),
            Role::Asking { load, .. } | Role::Yielding { load, .. } => (load, true),
        };
        if (own, self.id) > (load, from) {
            return Vec::new();
        }
        let mut outgoing = vec![Outgoing { to: from, message: self.alive() }];
        if !is_taking_part {
            outgoing.extend(self.ask(at));
        }
        outgoing
    }
}

impl Election for LoadBully {
    fn hear(&mut self, from: NodeId, message: Message, at: &Situation<'_>) -> Vec<Outgoing> {
        match message {
            Message::Coordinator { epoch, .. } | Message::Heartbeat { epoch, .. } => {
                if epoch < self.epoch && !is_planted(Mutant::ObeyedPast) {
                    return vec![Outgoing { to: from, message: self.alive() }];
                }
                // Only this node itself can say that it coordinates.
                if epoch.node != self.id {
                    self.follow(epoch, at);
                }
                Vec::new()
            }
            Message::Alive { epoch } => {
                if epoch > self.epoch {
                    self.follow(epoch, at);
                } else if let Role::Asking { load, .. } = self.role {
                    // The other one has to ask as well before it coordinates.
                    self.role = Role::Yielding { load, until: at.now + at.timing.answer_timeout * 2 };
                }
                Vec::new()
            }
            Message::Election { epoch, load } => {
                self.catch_up(epoch, at);
                self.judge(from, load, at)
            }
            // This strategy has no line.
            Message::Probe { .. } => Vec::new(),
        }
    }

    fn tick(&mut self, at: &Situation<'_>) -> Vec<Outgoing> {
        if at.now < self.role.until() {
            return Vec::new();
        }
        match self.role {
            Role::Following { .. } | Role::Yielding { .. } => self.ask(at),
            Role::Asking { .. } => self.take_over(at),
            Role::Coordinating { .. } => {
                self.role = Role::Coordinating { until: at.now + at.timing.heartbeat };
                to_all(at, &Message::Heartbeat { epoch: self.epoch, line: Vec::new() })
            }
        }
    }

    fn lose(&mut self, node: NodeId, at: &Situation<'_>) {
        if self.epoch.node == node && matches!(self.role, Role::Following { .. }) {
            self.role = Role::Following { until: at.now };
        }
    }

    fn due(&self) -> Option<Duration> {
        Some(self.role.until())
    }

    fn epoch(&self) -> Option<Epoch> {
        (self.epoch != Epoch::default()).then_some(self.epoch)
    }

    fn coordinates(&self) -> bool {
        matches!(self.role, Role::Coordinating { .. })
    }
}

fn to_all(at: &Situation<'_>, message: &Message) -> Vec<Outgoing> {
    at.others.iter().map(|(to, _)| Outgoing { to: *to, message: message.clone() }).collect()
}
