//! The types and the configuration with which openraft is instantiated.

use std::{fmt, sync::Arc, time::Duration};

use bytes::Bytes;
use openraft::{Config, SnapshotPolicy};
use serde::{Deserialize, Serialize};
use veil_config::Timing;

use super::error::StartError;

pub(super) use crate::DiskId;
use veil_directory::{Applied, Command};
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

/// Time limit for a vote request, including the write of the vote. openraft also uses this value as the
/// leader's lease; here, [`suspicion`](super::election::suspicion) and
/// [`tenure`](super::election::tenure) decide how long a leader is trusted.
pub(super) const LONGEST_ELECTION: Duration = Duration::from_secs(10);

/// The configuration of openraft.
pub(super) fn config(timing: &Timing) -> Result<Arc<Config>, StartError> {
    let millis = |duration: Duration| duration.as_millis() as u64;
    let config = Config {
        cluster_name: "veil".to_owned(),
        heartbeat_interval: millis(timing.heartbeat),
        election_timeout_min: millis(timing.lease.max(LONGEST_ELECTION)).saturating_sub(1),
        election_timeout_max: millis(timing.lease.max(LONGEST_ELECTION)),
        enable_pre_vote: Some(true),
        // See `campaign`.
        enable_elect: false,
        // A member that was restored from a copy has to receive again what it lacks. See `promise`.
        allow_log_reversion: Some(true),
        // A leader that was restarted has to be elected again, so that each tenure has its own term.
        enable_leader_restore: Some(false),
        // See `Consensus::make_snapshots`.
        snapshot_policy: SnapshotPolicy::Never,
        // See `housekeeping`.
        max_in_snapshot_log_to_keep: u64::MAX,
        max_payload_entries: 512,
        backoff: "20ms 40ms 80ms ...160ms".to_owned(),
        ..Config::default()
    };
    let config = config.validate().map_err(|error| StartError::Config(error.to_string()))?;
    Ok(Arc::new(config))
}
