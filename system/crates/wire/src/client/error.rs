//! The errors with which nodes answer.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};
use veil_crypto::{identity::KeyNumber, seal::OriginalError};
use veil_directory::{REQUEST_WINDOW_MS, Refusal};
use veil_env::Off;
use veil_types::{Member, NodeId, listed};

use super::Leadership;

/// Why a node has not carried out a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ServiceError {
    /// Another node leads. Nothing was changed.
    #[error("not the leader{}", .0.leader.as_ref().map_or(String::new(), |l| format!("; ask node {} at {}", l.id, l.client)))]
    NotLeader(
        /// The leader, as far as the node knows. Its term shows whether the client already knew it.
        Leadership,
    ),
    /// Too many requests are waiting. Nothing was changed.
    #[error("busy: {waiting} {what} are waiting, the limit is {limit}")]
    Busy {
        /// The kind of things that are waiting.
        what: String,
        /// How many are waiting.
        waiting: u64,
        /// How many may wait.
        limit: u64,
    },
    /// The directory has refused the request, and remembers this answer: every retry is refused in the same way, and
    /// nothing is changed.
    #[error(transparent)]
    Refused(Refusal),
    /// The file cannot be sealed. Nothing was changed.
    #[error(transparent)]
    BadOriginal(OriginalError),
    /// The node cannot tell whether the change will take effect, because the leadership has moved or the node is
    /// shutting down. Repeat the request with the same id.
    #[error("outcome unknown: {0}")]
    OutcomeUnknown(String),
    /// An error within the node. Nothing was changed.
    #[error("internal error: {0}")]
    Internal(String),
    /// The members cannot be changed as requested.
    #[error(transparent)]
    Membership(MemberError),
    /// The name, the password or the signature is wrong. For security, the answer does not say which.
    #[error("name, password or key is wrong")]
    NotProven,
    /// Too many attempts with a password were made.
    #[error("too many attempts: try again in {} s, or use your key instead of a password", wait_ms.div_ceil(1_000))]
    TooManyAttempts {
        /// How long to wait before the next attempt, in milliseconds.
        wait_ms: u64,
    },
    /// The peer cannot be listed as online.
    #[error(transparent)]
    Presence(PresenceError),
    /// The content keys cannot be wrapped with another key-encryption key.
    #[error(transparent)]
    Rewrap(RewrapError),
    /// The node lags behind, and does not know the session yet. Nothing was changed.
    #[error("this node does not know the session yet")]
    Behind,
    /// The leadership cannot be moved as requested.
    #[error(transparent)]
    Transfer(TransferError),
    /// Too many users have registered recently, from the same address or in total. Nothing was changed.
    #[error(
        "too many registrations: try again in {} s, or ask an operator to register the user", wait_ms.div_ceil(1_000)
    )]
    TooManyRegistrations {
        /// How long to wait before the next attempt, in milliseconds.
        wait_ms: u64,
    },
    /// The clock of the node or of the client may be wrong. Nothing was changed.
    #[error(transparent)]
    Clock(ClockError),
    /// The request was refused, but this answer is not remembered. This attempt has changed nothing; an earlier attempt
    /// of the same request may have taken effect, or may still do so.
    #[error(transparent)]
    Declined(Refusal),
    /// No majority has confirmed in time that the node leads, or that its data is current. Nothing was changed.
    #[error("not confirmed: {0}")]
    Unconfirmed(String),
}

impl ServiceError {
    /// The error [`Busy`](Self::Busy).
    pub fn busy(what: &str, waiting: u64, limit: u64) -> Self {
        Self::Busy { what: what.to_owned(), waiting, limit }
    }
}

/// Why the leadership was not moved as requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum TransferError {
    /// The node is not a member.
    #[error("node {id} is not a member: `veil member list` shows who is")]
    Unknown { id: NodeId },
    /// The node has no vote, and therefore cannot lead.
    #[error("node {id} is a learner and cannot lead: it has no vote")]
    NoVote { id: NodeId },
    /// The node is already the leader.
    #[error("node {id} is already the leader")]
    LeadsAlready { id: NodeId },
    /// There is no other voter.
    #[error("no other node has a vote")]
    Alone,
    /// The node is down or too slow. The old leader continues to lead.
    #[error("node {id} has not caught up within {waited:.1?} and was not made the leader: is it up?")]
    NotCaughtUp {
        id: NodeId,
        /// How long the leader has waited for it.
        waited: Duration,
    },
    /// The old leader has stepped down, but the node has not taken over. Any voter may now become the leader.
    #[error("node {id} has not taken over within {waited:.1?}: the nodes elect a leader among themselves")]
    NotTaken {
        id: NodeId,
        /// How long the old leader has waited for it.
        waited: Duration,
    },
    /// The leadership was moved to another node at the same time.
    #[error("node {leader} leads now, not node {id}: the leadership moved meanwhile")]
    Elsewhere {
        id: NodeId,
        /// The new leader.
        leader: NodeId,
    },
    /// The node's clock is wrong. The leader's clock becomes the directory's.
    #[error("node {id} cannot lead: its clock is {} those of a majority of the nodes", Off(*off_ms))]
    WrongClock {
        id: NodeId,
        /// How far its clock is ahead, in milliseconds.
        off_ms: i64,
    },
    /// The node's disk hangs, and a leader has to write.
    #[error("node {id} cannot lead: a write to its disk takes {waits:.1?}, or longer")]
    DiskHangs {
        id: NodeId,
        /// How long the pending write has taken so far.
        waits: Duration,
    },
}

/// Why the members cannot be changed as requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum MemberError {
    /// The node is not a member.
    #[error("node {id} is not a member")]
    Unknown { id: NodeId },
    /// There is a member with this id, but with other addresses.
    #[error("node {} is already a member, at {} for clients and {} for nodes", known.id, known.client, known.cluster)]
    OtherAddress { known: Member },
    /// The node is a member, but its disk is not the one with which it joined.
    #[error("node {id} is a member, but its disk ID has changed: remove it, then add it again")]
    OtherDisk { id: NodeId },
    /// Another node answers at the cluster address.
    #[error("the node at {cluster} is node {found}, not node {expected}")]
    OtherNode {
        /// The address for other nodes.
        cluster: String,
        /// The node to be added.
        expected: NodeId,
        /// The node that answers.
        found: NodeId,
    },
    /// The last voter cannot be removed.
    #[error("node {id} is the last voter: a cluster needs one")]
    Last {
        /// The last voter.
        id: NodeId,
    },
    /// Only one change of the members is possible at a time.
    #[error("another membership change is in progress")]
    InProgress,
    /// The node cannot be reached, or is too slow.
    #[error("node {id} has not caught up within {waited:.1?} and is not a member: {reason}")]
    NotCaughtUp {
        /// The node to be added.
        id: NodeId,
        /// How long the leader has waited for it.
        waited: Duration,
        /// What was still missing.
        reason: String,
    },
    /// An address is invalid.
    #[error("the address for {side}, {value}, is invalid: {reason}")]
    BadAddress {
        /// Which of the two addresses.
        side: AddressOf,
        /// The beginning of the given address.
        value: String,
        /// Why it is invalid.
        reason: String,
    },
    /// A member already uses the address.
    #[error("the address for {side}, {value}, is already that of node {node} for {of}")]
    AddressTaken {
        /// Which of the two addresses.
        side: AddressOf,
        value: String,
        /// The member that uses it.
        node: NodeId,
        /// Which of the member's addresses it is.
        of: AddressOf,
    },
    /// The address belongs to something other than the node.
    #[error("the address for {side}, {value}, does not belong to node {expected}: {found}")]
    OtherAnswers {
        /// Which of the two addresses.
        side: AddressOf,
        value: String,
        /// The node to be added.
        expected: NodeId,
        /// What answers there.
        found: String,
    },
    /// The node's data folder is from another cluster, or from before this cluster was recovered.
    #[error(
        "node {id} has log entries that this cluster does not have: its folder is from another cluster, or from \
         before this one was recovered. Start it with an empty folder, and add it again"
    )]
    OtherHistory {
        /// The node to be added.
        id: NodeId,
    },
}

/// One of the two addresses of a node, named after those who connect to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressOf {
    /// The address for clients.
    Clients,
    /// The address for other nodes.
    Nodes,
}

impl AddressOf {
    /// Both addresses.
    pub const BOTH: [Self; 2] = [Self::Clients, Self::Nodes];

    /// This address of a member.
    pub fn of(self, member: &Member) -> &str {
        match self {
            Self::Clients => &member.client,
            Self::Nodes => &member.cluster,
        }
    }
}

impl fmt::Display for AddressOf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Clients => "clients",
            Self::Nodes => "nodes",
        })
    }
}

/// Why a peer was not listed as online.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PresenceError {
    /// The address is invalid.
    #[error(
        "{address:?} is not an address: expected HOST:PORT in at most 260 printable characters, with a port other \
         than 0"
    )]
    BadAddress {
        /// The beginning of the given address.
        address: String,
    },
    /// The peer offers too many images.
    #[error("{offers} images are offered, the limit is {limit}")]
    TooManyOffers {
        /// How many it offers.
        offers: u64,
        /// How many a peer may offer.
        limit: u64,
    },
    /// The leader has no memory left for another peer.
    #[error("too many peers are online: tracking them needs {bytes} bytes, the limit is {limit}")]
    TooMany {
        /// The memory that all peers would need, in bytes.
        bytes: u64,
        /// The limit, in bytes.
        limit: u64,
    },
    /// The user's devices have announced too much.
    #[error("your devices announce too much: {bytes} bytes in total, the limit is {limit}")]
    TooMuch {
        /// The memory that all of them would need, in bytes.
        bytes: u64,
        /// The limit, in bytes.
        limit: u64,
    },
}

/// Why the content keys were not wrapped with another key-encryption key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RewrapError {
    /// A member does not have the new key.
    #[error(
        "node {node} does not have key-encryption key {number}: give every node the new cluster.key first"
    )]
    KeyMissing {
        /// The member without the key.
        node: NodeId,
        /// The number of the key.
        number: KeyNumber,
    },
    /// A member has not answered which keys it has.
    #[error("node {node} does not answer: every node needs the new key first")]
    Silent {
        /// The silent member.
        node: NodeId,
    },
}

/// Why a node accepts no changes: its clock may be wrong, and the directory would use it. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ClockError {
    /// The clocks of a majority of the nodes differ from this one.
    #[error(
        "this node's clock is {} the clocks of nodes {}: it accepts no changes until the clock is corrected",
        Off(*off_ms), listed(against)
    )]
    Wrong {
        /// How far this node's clock is ahead of the others, in milliseconds.
        off_ms: i64,
        /// The nodes with the other clocks.
        against: Vec<NodeId>,
    },
    /// The clocks of the client or of another node differ from this one, and no majority of the nodes shows which one
    /// is right.
    #[error(
        "this node's clock is {off_ms} ms away from another one, the limit is {REQUEST_WINDOW_MS} ms, and no majority of the \
         nodes says which one is right"
    )]
    Unsure {
        /// The difference, in milliseconds.
        off_ms: u64,
    },
    /// This node has not yet received the clocks of a majority.
    #[error("this node does not know the clocks of a majority of the nodes yet")]
    Unheard,
}
