//! Counts what it costs this node to elect leaders.

use std::sync::Arc;

use serde::Serialize;
use veil_election::Message;
use veil_types::codec;

use super::message::{ClusterAnswer, ClusterRequest, RaftMessage};

/// The names of the kinds of messages that only these elections have.
pub const BALLOT_NAMES: [&str; 2] = [VOTE, RESIGN];
/// The answer to a candidate.
const VOTE: &str = "vote";
/// A leader asks for a successor, or takes that back.
const RESIGN: &str = "resign";

/// Is told what elections of leaders cost a node.
pub trait Tally: Send + Sync {
    /// The node sends a message of this kind for an election. The size is in bytes.
    fn count_message(&self, kind: &'static str, size: u64);

    /// The node leads from now on.
    fn count_victory(&self);
}

/// Counts nothing.
impl Tally for () {
    fn count_message(&self, _kind: &'static str, _size: u64) {}

    fn count_victory(&self) {}
}

/// Tells a [`Tally`] about the messages of Raft. Clones share it.
#[derive(Clone)]
pub(crate) struct Ballots(Arc<dyn Tally>);

impl Ballots {
    pub(crate) fn new(tally: Arc<dyn Tally>) -> Self {
        Self(tally)
    }

    /// Counts a request that is about to be sent for an election.
    pub(crate) fn request(&self, request: &ClusterRequest) {
        let ClusterRequest::Raft { message, .. } = request else { return };
        let kind = match message {
            RaftMessage::PreVote(_) | RaftMessage::Vote(_) => Message::ELECTION,
            RaftMessage::Append(_) => Message::COORDINATOR,
            RaftMessage::TransferLeader(_) | RaftMessage::Resign(_) | RaftMessage::LeadOn(_) => RESIGN,
            RaftMessage::Snapshot(_) | RaftMessage::Ping(_) | RaftMessage::Rest(_) => return,
        };
        self.count(kind, request);
    }

    /// Counts the answer to a candidate.
    pub(crate) fn vote(&self, answer: &ClusterAnswer) {
        self.count(VOTE, answer);
    }

    /// This node leads from now on.
    pub(crate) fn victory(&self) {
        self.0.count_victory();
    }

    fn count(&self, kind: &'static str, message: &impl Serialize) {
        let size = codec::encode(message).map_or(0, |bytes| bytes.len());
        self.0.count_message(kind, size as u64);
    }
}
