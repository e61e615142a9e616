//! The functions of the replicated log that a node needs: also its directory, its time and the number of its disk.

use std::{collections::BTreeMap, fmt, ops::Deref, time::Duration};

use futures_util::future::BoxFuture;
use parking_lot::MappedRwLockReadGuard;
use serde::{Deserialize, Serialize};
use tokio::{sync::watch, time::Instant};
use veil_directory::{Action, Actor, Applied, Directory};
use veil_types::{Member, NodeId, RequestId};
use veil_wire::client::{ClockError, Leadership, MemberError, MemberRole, NodeTiming};

use crate::{
    error::{BarrierError, ChangeError, ProposeError, TransferFailure},
    news::News,
};

/// A log that all members agree on, and the directory that this node has built from it.
///
/// One member leads: it alone appends to the log. Every member applies the same changes in the same order.
pub trait ReplicatedLog: Send + Sync {
    /// If this node leads, appends a change on behalf of `actor`, and waits until it is committed and applied.
    ///
    /// # Errors
    /// If the proposal was not accepted, or its outcome is unknown. A refusal by the directory is an `Ok`: it is
    /// the answer to a committed change.
    fn propose(
        &self,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> BoxFuture<'_, Result<Applied, ProposeError>>;

    /// Has `leader` append a change, which may be this node or another one.
    ///
    /// # Errors
    /// Like [`propose`](Self::propose). The outcome is also unknown if the other node does not answer.
    fn propose_to<'a>(
        &'a self,
        leader: &'a Member,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> BoxFuture<'a, Result<Applied, ProposeError>>;

    /// Waits until the local directory reflects every change that any node acknowledged before the call.
    ///
    /// # Errors
    /// If this node knows no leader, or a majority does not confirm the leader in time.
    fn read_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>>;

    /// Like [`read_barrier`](Self::read_barrier), but fails unless this node leads.
    ///
    /// # Errors
    /// If this node does not lead, or a majority does not confirm it in time.
    fn leader_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>>;

    /// Waits until the directory of this leader reflects everything that was acknowledged before it was elected. Asks no
    /// other node, and returns at once after the first time in a term.
    ///
    /// # Errors
    /// If this node does not lead, or does not get that far in time.
    fn leader_caught_up(&self) -> BoxFuture<'_, Result<(), BarrierError>>;

    /// The directory as it is on this node.
    fn directory(&self) -> LocalDirectory<'_>;

    /// Wakes requests that wait for an inbox when this node applies a change to it.
    fn news(&self) -> &News;

    /// The age of the local directory: it reflects everything that was acknowledged this long ago. `None` if
    /// this node has not heard from a leader yet.
    fn age(&self) -> Option<Duration>;

    /// The state of log and directory on this node.
    fn progress(&self) -> Progress;

    /// Whether this node leads, as far as it knows.
    fn leads(&self) -> bool;

    /// Who leads, as far as this node knows; nobody once the log has stopped. The receiver is notified of changes, and
    /// its sender lasts as long as the log.
    fn leadership(&self) -> watch::Receiver<Leadership>;

    /// If this node leads, transfers the leadership to `to`, or to the most suitable member, and returns the new
    /// leader.
    ///
    /// # Errors
    /// If this node does not lead, no member can take over, or the transfer did not complete in time.
    fn transfer(&self, to: Option<NodeId>) -> BoxFuture<'_, Result<Leadership, TransferFailure>>;

    /// Transfers the leadership before this node stops, if it leads and another member takes over in time.
    fn hand_over(&self) -> BoxFuture<'_, ()>;

    /// How long ago this node last heard from its leader; `None` if it never has.
    fn leader_silence(&self) -> Option<Duration>;

    /// The highest index that another node has reported as applied while it led; 0 if that is not known.
    fn leader_index(&self) -> u64 {
        0
    }

    /// How long the most distant member may take to answer this node, by what was measured.
    fn round_trip(&self) -> Duration {
        Duration::ZERO
    }

    /// The measured round trips, and the timeouts in force.
    fn timing(&self) -> NodeTiming {
        NodeTiming::default()
    }

    /// Somebody waits for the leader, so this node checks that it answers. If that is `urgent`, the leader may be given up
    /// before its lease has ended.
    fn check_leader(&self, _urgent: bool) {}

    /// Somebody reads at this node, so it does not [rest](Self::rests) for a while.
    fn wake(&self) {}

    /// Whether the cluster is idle, and this node asks the others less often.
    fn rests(&self) -> bool {
        false
    }

    /// Whether the process of another node has ended: no connection to it is open, and it refuses a new one.
    fn is_gone(&self, node: NodeId) -> bool;

    /// Notifies when [`is_gone`](Self::is_gone) may have changed.
    fn departures(&self) -> watch::Receiver<()>;

    /// Whether this node lacks something that it had acknowledged, because its disk was replaced by an older copy.
    fn is_put_back(&self) -> bool;

    /// All members that this node knows.
    fn members(&self) -> Vec<Member>;

    /// All members and whether they have a vote, as known to the leader.
    ///
    /// # Errors
    /// If this node does not lead, or a majority does not confirm it.
    fn roles(&self) -> BoxFuture<'_, Result<Vec<MemberRole>, BarrierError>>;

    /// The disk of the node that is to become this member. Asks it at its address for nodes until `until`;
    /// `timeout` is only reported in the error.
    ///
    /// # Errors
    /// If another node, another program, or nothing answers there.
    fn disk_of_newcomer<'a>(
        &'a self,
        member: &'a Member,
        until: Instant,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<DiskId, MemberError>>;

    /// Adds a member, which gets a vote once it has caught up if it `votes`. Can be repeated.
    ///
    /// # Errors
    /// If this node does not lead, the member cannot be added or did not catch up within `timeout`, or the outcome
    /// is unknown.
    fn add_member(
        &self,
        member: Member,
        votes: bool,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<(), ChangeError>>;

    /// Removes a member. Can be repeated.
    ///
    /// # Errors
    /// If this node does not lead, the member cannot be removed, or the outcome is unknown.
    fn remove_member(&self, id: NodeId) -> BoxFuture<'_, Result<(), ChangeError>>;

    /// Compares this node's clock with those of the other members.
    fn clock(&self) -> Judgement;

    /// The best estimate of the current time.
    fn time(&self) -> Time;

    /// Creates the id of a request that this node makes itself. The low 80 bits of `random` are used.
    ///
    /// # Errors
    /// [`ClockError`]: there is no majority whose clocks would show that this one is wrong.
    fn own_request(&self, random: u128) -> Result<RequestId, ClockError> {
        match self.clock() {
            // Includes the time before any other node was heard.
            Judgement::Unknown { apart } => match apart.values().map(|ms| ms.unsigned_abs()).min() {
                Some(off_ms) => Err(ClockError::Unsure { off_ms }),
                None => Err(ClockError::Unheard),
            },
            _ => Ok(RequestId::new(self.time().now_ms, random)),
        }
    }

    /// Waits until this node can no longer be a member, for instance because its disk failed, and returns the
    /// reason.
    fn failed(&self) -> BoxFuture<'_, String>;

    /// Stops taking part. Everything that was acknowledged is already on disk.
    fn stop(&self) -> BoxFuture<'_, ()>;
}

/// The state of log and state machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Progress {
    /// The first index that is still in the log.
    pub first_log: u64,
    /// The last index in the log.
    pub last_log: u64,
    /// The last index that was applied.
    pub applied: u64,
    /// The last index that a snapshot covers.
    pub snapshot: u64,
}

/// The current time. Nodes that are connected to each other agree on it, even if their own clocks are minutes apart.
#[derive(Debug, Clone, Copy)]
pub struct Time {
    /// Milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// Whether this is the median of an agreeing majority. Otherwise, it is this node's own clock.
    pub agreed: bool,
}

/// How this node's clock compares to those of a majority of the voters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Judgement {
    /// It agrees with a majority, this node included.
    Right {
        /// How far it is ahead of their median, milliseconds.
        off_ms: i64,
    },
    /// The clocks of a majority agree with each other, but not with this one.
    Wrong {
        /// How far it is ahead of their median, milliseconds.
        off_ms: i64,
        /// The nodes that agree with each other.
        against: Vec<NodeId>,
    },
    /// No majority is known to agree.
    Unknown {
        /// For each node that disagrees with this one, how far this node's clock is ahead of it, milliseconds.
        apart: BTreeMap<NodeId, i64>,
    },
}

impl Judgement {
    /// How far the clock is ahead of the median of an agreeing majority, if there is one, milliseconds.
    pub fn off_ms(&self) -> Option<i64> {
        match self {
            Self::Right { off_ms } | Self::Wrong { off_ms, .. } => Some(*off_ms),
            Self::Unknown { .. } => None,
        }
    }
}

/// The directory as it is on this node. It is locked, so the log applies nothing in the meantime. Do not keep it for
/// long, and do not ask the log for anything except the time until it is dropped. For longer work, clone the
/// [`Directory`]. That is cheap, because the records are shared until they change.
pub struct LocalDirectory<'a> {
    directory: MappedRwLockReadGuard<'a, Directory>,
    applied: u64,
}

impl<'a> LocalDirectory<'a> {
    /// A locked directory that reflects the log up to the entry `applied`.
    pub fn new(directory: MappedRwLockReadGuard<'a, Directory>, applied: u64) -> Self {
        Self { directory, applied }
    }

    /// The index of the last applied entry.
    pub fn applied(&self) -> u64 {
        self.applied
    }
}

impl Deref for LocalDirectory<'_> {
    type Target = Directory;

    fn deref(&self) -> &Directory {
        &self.directory
    }
}

/// Identifies a disk. A node that finds its disk empty generates this number and stores it there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DiskId(u128);

impl DiskId {
    /// The number for a disk that was found empty at `unix_ms`, milliseconds since the Unix epoch. The time
    /// distinguishes two disks of one node even if the random bits come from a fixed seed.
    pub fn new(unix_ms: u64, random: u128) -> Self {
        Self(RequestId::new(unix_ms, random).0)
    }

    /// A number that was stored.
    pub(crate) fn from_bits(bits: u128) -> Self {
        Self(bits)
    }
}

impl fmt::Display for DiskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}
