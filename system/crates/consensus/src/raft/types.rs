//! The types with which openraft is instantiated.

use std::{fmt, time::Duration};

use bytes::Bytes;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use serde::{Deserialize, Serialize};

pub(super) use crate::DiskId;
use veil_directory::{Applied, Command, legacy::FirstCommand};
use veil_types::{
    Member, NodeId,
    codec::{self, CodecError},
};

/// A member as recorded in the log: a node with a disk. A node with another disk has forgotten its votes and
/// acknowledgements, so it is no longer this member.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MemberRecord {
    /// The node's number and addresses.
    pub member: Member,
    /// The number of its disk.
    pub disk: DiskId,
}

/// A command as stored in the log. The leader encodes it once; every node decodes it when it is applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal(Bytes);

impl Proposal {
    /// Encodes a command.
    ///
    /// # Errors
    /// If it is too large for any encoding.
    pub fn new(command: &Command) -> Result<Self, CodecError> {
        codec::encode(command).map(|bytes| Self(bytes.into()))
    }

    /// Size of the encoded command, bytes.
    pub fn size(&self) -> usize {
        self.0.len()
    }

    /// Decodes the command.
    ///
    /// # Errors
    /// If the bytes are not a command.
    pub fn command(&self) -> Result<Command, CodecError> {
        codec::decode(&self.0)
    }
}

impl Proposal {
    /// Marks a command of log 6. No number begins with 0xff, and so no other command does.
    const FIRST_RELEASE: &[u8] = b"\xff\x06";

    /// An encoded command of the first release that was not known to be committed when its log was migrated.
    pub(super) fn of_first_release(command: &[u8]) -> Self {
        Self([Self::FIRST_RELEASE, command].concat().into())
    }

    /// Decodes the command, if it is such a one.
    pub(super) fn first_release_command(&self) -> Option<Result<FirstCommand, CodecError>> {
        self.0.strip_prefix(Self::FIRST_RELEASE).map(FirstCommand::decode)
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a command of {} bytes", self.size())
    }
}

openraft::declare_raft_types!(
    /// Veil's Raft: directory commands in, directory answers out, at most one leader per term.
    pub TypeConfig:
        D = Proposal,
        R = Option<Applied>,
        NodeId = NodeId,
        Node = MemberRecord,
        LeaderId = openraft::impls::leader_id_std::LeaderId<u64, NodeId>,
);

/// A follower's answer to log entries or a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AppendAnswer {
    /// It has all entries of the request.
    Success,
    /// It has those up to this one.
    PartialSuccess(Option<LogId>),
    /// It lacks the entry before them.
    Conflict,
    /// It follows a later leader.
    HigherVote(Vote),
}

impl AppendAnswer {
    /// The answer to a request that ends with `end`.
    pub(super) fn of(result: AppendResult<TypeConfig>, end: Option<LogId>) -> Self {
        match result {
            Ok(accepted) if accepted == end => Self::Success,
            Ok(accepted) => Self::PartialSuccess(accepted),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }

    /// What it means for a request with the entries after `before`, up to `end`. `None` if it cannot be the answer:
    /// nothing conflicts with the beginning of the log.
    pub(super) fn result(
        &self,
        before: Option<LogId>,
        end: Option<LogId>,
    ) -> Option<AppendResult<TypeConfig>> {
        Some(match *self {
            Self::Success => Ok(end),
            Self::PartialSuccess(accepted) => Ok(accepted),
            Self::Conflict => Err(AppendError::Conflict { log_id: before?, hint: None }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

/// The last entry that a follower has once it accepts a request.
pub(super) fn end_of(request: &AppendEntriesRequest<TypeConfig>) -> Option<LogId> {
    request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)
}

pub(super) type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
pub(super) type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
pub(super) type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
pub(super) type Membership = openraft::Membership<NodeId, MemberRecord>;
pub(super) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
pub(super) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;
pub(super) type ServerMetrics = openraft::type_config::alias::WatchReceiverOf<
    TypeConfig,
    openraft::metrics::RaftServerMetrics<TypeConfig>,
>;

/// How a node acts if Raft says that it leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Acting {
    /// As the leader.
    #[default]
    AsRaftSays,
    /// Not as the leader, because it hears no majority. If it hears one again before another leader is
    /// elected, it continues.
    Resigned,
    /// Not as the leader, because another node leads. Raft here does not know that yet: it cannot record it
    /// before the hanging disk has finished.
    Replaced,
}

/// Time limit for a vote request, including the write of the vote. openraft also uses this value as the
/// leader's lease; here, [`suspicion`](super::tracking::suspicion) and
/// [`tenure`](super::election::tenure) decide how long a leader is trusted.
pub(super) const LONGEST_ELECTION: Duration = Duration::from_secs(10);

/// Time limit for the answer to a heartbeat, which may wait for the follower's disk.
pub(super) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(1);
