//! Decides which node coordinates, which means that it assigns sealing tasks. Pure: the input is messages and the time,
//! the output is messages.
//!
//! The strategies have one trait, [`Election`], and one file each. None replaces Raft for the log, and none needs a
//! majority. If nodes cannot hear each other, there may therefore be several coordinators, each in its own epoch. As
//! soon as they hear each other again, only the one with the highest epoch is left.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod balance;
mod load;
mod load_bully;
mod message;
mod next_in_line;
mod raft;
mod strategy;

#[cfg(test)]
mod tests;

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

pub use self::{
    load::load_score,
    load_bully::LoadBully,
    message::{CoordinatorAnswer, CoordinatorRequest, Message, NODES_MAX, Outgoing},
    next_in_line::NextInLine,
    raft::Raft,
    strategy::Strategy,
};
use veil_types::NodeId;
pub use veil_types::settings::{Detection, ElectionTiming};

/// The time in which one node coordinates. A later epoch is greater.
///
/// The number of the node makes it unique: two nodes that elect themselves at the same time do so in different epochs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Epoch {
    /// Grows with every election. With the strategy `raft`, it is the term.
    pub number: u64,
    /// The node that coordinates in this epoch.
    pub node: NodeId,
}

impl Epoch {
    /// Whether an order of this epoch must be refused by a node that has heard of the epoch `latest`.
    pub fn is_stale(self, latest: Option<Self>) -> bool {
        Some(self) < latest
    }

    /// The epoch that `node` begins after this one.
    fn next(self, node: NodeId) -> Self {
        Self { number: self.number.saturating_add(1), node }
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {} of node {}", self.number, self.node)
    }
}

/// Who coordinates, as far as a node knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Coordination {
    /// The latest epoch that the node has heard of.
    pub epoch: Option<Epoch>,
    /// Whether the node itself coordinates in this epoch.
    pub is_own: bool,
}

impl Coordination {
    /// What a node knows from its part in the elections.
    pub fn of(election: &dyn Election) -> Self {
        Self { epoch: election.epoch(), is_own: election.coordinates() }
    }
}

/// What a node knows when it acts.
#[derive(Debug, Clone, Copy)]
pub struct Situation<'a> {
    /// The time since any fixed moment. It never goes back.
    pub now: Duration,
    /// The [load](load_score) of this node.
    pub load: u32,
    /// The other members and their load; `u32::MAX` if it is unknown.
    pub others: &'a [(NodeId, u32)],
    /// The leader of the log and its term, if a leader is known.
    pub leader: Option<Epoch>,
    /// How often nodes send heartbeats, and how long they wait.
    pub timing: &'a ElectionTiming,
}

/// One node's part in the elections.
pub trait Election: Send {
    /// Handles a message of another node, and returns what to send.
    fn hear(&mut self, from: NodeId, message: Message, at: &Situation<'_>) -> Vec<Outgoing>;

    /// Reacts to the time and to new leaders of the log, and returns what to send. May be called at any time.
    fn tick(&mut self, at: &Situation<'_>) -> Vec<Outgoing>;

    /// The process of another node has ended. If it coordinated, the next [tick](Self::tick) looks for a successor.
    fn lose(&mut self, node: NodeId, at: &Situation<'_>);

    /// When the next tick is due; `None` if only a new leader of the log changes anything.
    fn due(&self) -> Option<Duration>;

    /// The latest epoch that this node has heard of. Orders of earlier ones are stale. It never goes back.
    fn epoch(&self) -> Option<Epoch>;

    /// Whether this node coordinates, in its [`epoch`](Self::epoch).
    fn coordinates(&self) -> bool;
}
