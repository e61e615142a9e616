//! `raft`: the leader of the log coordinates, in its term.

use std::time::Duration;

use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};

use crate::{Election, Epoch, Message, Outgoing, Situation};

/// The strategy `raft` on one node. It sends nothing: Raft has held the election already.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Raft {
    id: NodeId,
    leader: Option<Epoch>,
}

impl Raft {
    /// Node `id`, as long as this is the leader of the log.
    pub fn new(id: NodeId, leader: Option<Epoch>) -> Self {
        Self { id, leader }
    }
}

impl Election for Raft {
    fn hear(&mut self, _from: NodeId, _message: Message, _at: &Situation<'_>) -> Vec<Outgoing> {
        Vec::new()
    }

    fn tick(&mut self, at: &Situation<'_>) -> Vec<Outgoing> {
        // While no leader is known, the last one may still lead.
        self.leader = self.leader.max(at.leader);
        Vec::new()
    }

    fn lose(&mut self, _node: NodeId, _at: &Situation<'_>) {}

    fn due(&self) -> Option<Duration> {
        None
    }

    fn epoch(&self) -> Option<Epoch> {
        self.leader
    }

    fn coordinates(&self) -> bool {
        self.leader.is_some_and(|leader| leader.node == self.id || is_planted(Mutant::EverybodyCoordinates))
    }
}
