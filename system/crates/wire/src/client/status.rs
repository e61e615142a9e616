//! The status of a node.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use veil_crypto::identity::KeyNumber;
use veil_election::balance::HealthSample;
use veil_types::{Member, NodeId, VersionRange};

use crate::alarm::ActiveAlarm;

/// The leadership as seen by the answering node.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Leadership {
    /// The Raft term.
    pub term: u64,
    /// The leader of that term, if it is known.
    pub leader: Option<Member>,
}

/// The time that writes have spent in one stage while this node led, since it was started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageTimes {
    /// The name of the stage.
    pub stage: String,
    /// How many writes went through it; for `replicate`, how many batches.
    pub count: u64,
    /// The median, in microseconds.
    pub p50_us: u64,
    /// The 99th percentile, in microseconds.
    pub p99_us: u64,
    /// The maximum, in microseconds.
    pub max_us: u64,
}

/// What elections of coordinators have cost a node since it was started. If the leader coordinates, these are the elections of
/// Raft.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElectionCost {
    /// How many the node has won.
    pub won: u64,
    /// How many messages it has sent for them, without heartbeats.
    pub messages: u64,
    /// The size of these messages, in bytes.
    pub bytes: u64,
}

/// The status of a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The id of the node.
    pub node: NodeId,
    /// A random number that the node has drawn for its empty disk.
    pub disk: String,
    /// The version of the program.
    pub version: String,
    /// The leadership as seen by this node.
    pub leadership: Leadership,
    /// The members of the cluster.
    pub members: Vec<Member>,
    /// The last log index that was applied.
    pub applied: u64,
    /// The first log index that is still in the log.
    pub first_log: u64,
    /// The last log index that was written.
    pub last_log: u64,
    /// The last log index that a snapshot covers.
    pub snapshot: u64,
    /// How busy the node is.
    pub health: HealthSample,
    /// Number of users in the directory.
    pub users: u64,
    /// Number of images in the directory.
    pub images: u64,
    /// The numbers of the key-encryption keys that the node has.
    pub wrapping_keys: Vec<KeyNumber>,
    /// The active alarms.
    pub alarms: Vec<ActiveAlarm>,
    /// How far the node's clock is ahead of the median of the clocks of a majority, in milliseconds. `None` if no
    /// majority agrees.
    pub clock_off_ms: Option<i64>,
}

/// The round trips that a node has measured, and the timeouts that it derives from them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeTiming {
    /// The smoothed round trip to each connected member, in microseconds.
    pub round_trips_us: BTreeMap<NodeId, u64>,
    /// The timeouts in force by their names, in microseconds.
    pub timeouts_us: BTreeMap<String, u64>,
}

/// What a node knows about the [cluster version](veil_directory::CLUSTER_VERSIONS).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeVersions {
    /// The version of the cluster, as far as the node has applied the log.
    pub cluster: u16,
    /// The cluster versions that its program supports.
    pub supported: VersionRange,
    /// The version above which its operator does not let the cluster rise.
    pub held_at: Option<u16>,
}

impl NodeVersions {
    /// The highest version to which this node lets the cluster rise.
    pub fn allowed(&self) -> u16 {
        self.supported.newest.min(self.held_at.unwrap_or(u16::MAX))
    }
}
