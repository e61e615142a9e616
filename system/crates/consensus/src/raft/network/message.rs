//! The messages between nodes.

use std::time::Duration;

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use veil_directory::{Action, Actor, Applied};
use veil_election::{CoordinatorAnswer, CoordinatorRequest};
use veil_types::{NodeId, RequestId};

use crate::raft::types::AppendAnswer;
use crate::{
    BarrierError, ProposeError,
    raft::{
        encoding,
        tracking::{
            age::Report,
            promise::{DiskState, Promise},
        },
        types::{DiskId, LogId, TypeConfig, Vote},
    },
};

/// A request to another node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ClusterRequest {
    /// A Raft message to a member.
    Raft {
        /// The disk of the intended member. A node with another disk must not answer.
        to: DiskId,
        /// What the sender remembers about that member's promises.
        told: Promise,
        /// The Raft message itself.
        message: RaftMessage,
    },
    /// To the leader: append this command to the log on behalf of another node.
    Propose {
        /// The id of the request.
        request: RequestId,
        /// The principal on whose behalf the change is made.
        actor: Actor,
        /// What is to be done to the directory.
        action: Action,
    },
    /// Asks a node to identify itself, before it becomes a member.
    Greet,
    /// Asks a node to answer after a short delay. This shows that node and connection are alive.
    Hold,
    /// To the leader: up to which index is the log committed? It asks a majority to confirm that it still
    /// leads.
    ReadIndex,
    /// To the part of the node that coordinates or elects the coordinator. It is only sent if another node than the
    /// leader may coordinate.
    Coordinate(CoordinatorRequest),
}

impl ClusterRequest {
    /// A vote request and a heartbeat, as an attacker would forge them to make node `leader` lead in `term`. Tests
    /// check that they are refused.
    pub fn forgeries(leader: NodeId, term: u64) -> [Self; 2] {
        let vote = Vote::new_committed(term, leader);
        [RaftMessage::Vote(VoteRequest::new(vote, None)), RaftMessage::probe(vote)]
            .map(|message| Self::Raft { to: DiskId::default(), told: Promise::default(), message })
    }
}

/// A Raft message between members.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum RaftMessage {
    /// Log entries, or a heartbeat without any.
    Append(#[serde(with = "encoding")] AppendEntriesRequest<TypeConfig>),
    /// Asks for a vote.
    Vote(#[serde(with = "encoding")] VoteRequest<TypeConfig>),
    /// Asks whether the receiver would vote for the sender.
    PreVote(#[serde(with = "encoding")] VoteRequest<TypeConfig>),
    /// Tells the receiver to take over the leadership, or who will.
    TransferLeader(#[serde(with = "encoding")] TransferLeaderRequest<TypeConfig>),
    /// A piece of a snapshot.
    Snapshot(SnapshotPiece),
    /// The leader with this vote cannot continue. Elect another one without waiting for its lease.
    Resign(#[serde(with = "encoding")] Vote),
    /// The leader with this vote had resigned, and continues after all.
    LeadOn(#[serde(with = "encoding")] Vote),
    /// To the leader with this vote: does it still run and lead? To a follower: the sender has no answer to that.
    Ping(#[serde(with = "encoding")] Vote),
    /// The leader with this vote is idle. If the receiver agrees, it expects no heartbeat for a second.
    Rest(#[serde(with = "encoding")] Vote),
}

impl RaftMessage {
    /// A heartbeat that says nothing about the log. It only asks whether the receiver still follows the leader with this
    /// vote, so the answer need not wait for a disk.
    pub(crate) fn probe(vote: Vote) -> Self {
        Self::Append(AppendEntriesRequest {
            vote,
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: None,
        })
    }
}

/// The identity of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeIdentity {
    /// The number of the node.
    pub node: NodeId,
    /// The number of its disk.
    pub disk: DiskId,
    /// Distinguishes this process from others that run from a copy of the disk.
    pub run: DiskId,
    /// Whether the disk contains neither entries nor a vote.
    pub empty: bool,
    /// The last entry that the node has applied.
    #[serde(with = "encoding")]
    pub held: Option<LogId>,
}

/// A piece of a snapshot. Pieces are sent in order over one connection.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SnapshotPiece {
    /// The vote of the leader that sends it.
    #[serde(with = "encoding")]
    pub vote: Vote,
    /// Distinguishes transfers.
    pub transfer: u64,
    /// Where the piece begins, bytes. 0 begins a new transfer.
    pub offset: u64,
    /// One chunk; in the first piece, preceded by the header of the snapshot.
    pub bytes: Bytes,
    /// Whether this is the last piece.
    pub last: bool,
}

/// The answer to a [`ClusterRequest`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ClusterAnswer {
    /// To [`RaftMessage::Append`].
    Append(#[serde(with = "encoding")] AppendAnswer),
    /// To [`RaftMessage::Vote`] and [`RaftMessage::PreVote`].
    Vote(#[serde(with = "encoding")] VoteResponse<TypeConfig>),
    /// To [`RaftMessage::TransferLeader`].
    TransferLeader(#[serde(with = "encoding")] openraft::raft::TransferLeaderResponse<TypeConfig>),
    /// To the last [`RaftMessage::Snapshot`].
    Snapshot(#[serde(with = "encoding")] SnapshotResponse<TypeConfig>),
    /// To every other [`RaftMessage::Snapshot`].
    MoreSnapshot,
    /// To [`ClusterRequest::Propose`].
    Proposed(Result<Applied, ProposeError>),
    /// To [`ClusterRequest::Greet`].
    Identity(NodeIdentity),
    /// To [`ClusterRequest::Hold`].
    Held {
        /// If the sender leads, how far the log is acknowledged.
        acknowledged: Option<Report>,
        /// How long a write to its log usually takes.
        pace: Duration,
        /// Its clock, milliseconds since the Unix epoch.
        clock_ms: u64,
        /// The number of its disk.
        disk: DiskId,
        /// What its disk contains.
        stand: DiskState,
    },
    /// The request was invalid or meant for another disk, or Raft has stopped.
    Failed(String),
    /// To [`ClusterRequest::ReadIndex`].
    ReadIndex(Result<u64, BarrierError>),
    /// To [`RaftMessage::Resign`] and [`RaftMessage::LeadOn`]: received.
    Resigned,
    /// The cluster was recovered from this node alone, and the sender still uses the number that its disk had
    /// before. The sender is no longer a member and must stop.
    Outlived(String),
    /// To [`ClusterRequest::Coordinate`].
    Coordinated(CoordinatorAnswer),
    /// To [`RaftMessage::Ping`] and [`RaftMessage::Rest`]: yes.
    Noted,
}

#[cfg(test)]
mod tests {
    use veil_election::{
        Epoch, Message,
        balance::{TaskAnswer, TaskRequest},
    };
    use veil_types::codec;

    use super::*;

    /// The numbers of the variants are the format. Requests from 5 on and answers from 12 on only exist if a
    /// coordinator is elected.
    #[test]
    fn golden_bytes_of_messages_between_nodes() {
        let epoch = Epoch { number: 7, node: 2 };
        let (message, task) = (Message::Alive { epoch }, RequestId(9));
        let asks = |request| ClusterRequest::Coordinate(CoordinatorRequest::Task(request));
        let tells = |answer| ClusterAnswer::Coordinated(CoordinatorAnswer::Task(answer));
        for (request, bytes) in [
            (ClusterRequest::Greet, &[2_u8][..]),
            (ClusterRequest::Hold, &[3]),
            (ClusterRequest::ReadIndex, &[4]),
            (
                ClusterRequest::Coordinate(CoordinatorRequest::Election { from: 3, message }),
                &[5, 0, 3, 1, 7, 2],
            ),
            (asks(TaskRequest::Assign { task: Some(task), avoid: vec![3] }), &[5, 1, 0, 1, 9, 1, 3]),
            (asks(TaskRequest::Await { task, worker: 3 }), &[5, 1, 1, 9, 3]),
            (asks(TaskRequest::End { tasks: vec![task] }), &[5, 1, 2, 1, 9]),
            (asks(TaskRequest::List), &[5, 1, 3]),
            (ClusterRequest::Coordinate(CoordinatorRequest::Order { epoch }), &[5, 2, 7, 2]),
        ] {
            assert_eq!(codec::encode(&request).unwrap(), bytes, "{request:?}");
        }
        for (answer, bytes) in [
            (ClusterAnswer::MoreSnapshot, &[4_u8][..]),
            (ClusterAnswer::Failed("x".to_owned()), &[8, 1, b'x']),
            (ClusterAnswer::Resigned, &[10]),
            (ClusterAnswer::Outlived("x".to_owned()), &[11, 1, b'x']),
            (ClusterAnswer::Coordinated(CoordinatorAnswer::Heard { load: 5 }), &[12, 0, 5]),
            (tells(TaskAnswer::Worker { node: 3 }), &[12, 1, 0, 3]),
            (tells(TaskAnswer::Ended), &[12, 1, 1]),
            (tells(TaskAnswer::Tasks(Vec::new())), &[12, 1, 2, 0]),
            (ClusterAnswer::Coordinated(CoordinatorAnswer::Taken), &[12, 2]),
            (ClusterAnswer::Coordinated(CoordinatorAnswer::Refused { latest: None }), &[12, 3, 0]),
            (
                ClusterAnswer::Coordinated(CoordinatorAnswer::Refused { latest: Some(epoch) }),
                &[12, 3, 1, 7, 2],
            ),
        ] {
            assert_eq!(codec::encode(&answer).unwrap(), bytes, "{answer:?}");
        }
    }
}
