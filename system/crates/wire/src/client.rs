//! The messages between clients and nodes.

mod convert;
mod error;
pub mod extension;
pub mod inventory;
pub mod rendezvous;
mod reply;
mod seen;
mod status;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use self::{
    convert::{Stale, Unexpected},
    error::{AddressOf, ClockError, MemberError, PresenceError, RewrapError, ServiceError, TransferError},
    reply::{Answer, MemberRole, Reply},
    seen::with_seen,
    status::{ElectionCost, Leadership, NodeStatus, NodeTiming, NodeVersions, StageTimes},
};
use veil_crypto::identity::{KeyNumber, PublicKey, SessionId, SessionToken, WrappedKey};
pub use veil_directory::{Change, Proof, question::ImageSummary};
use veil_directory::{MAX_GRANTS, Query};
use veil_election::balance::{AVOID_MAX, ENDED_MAX};
use veil_types::{GroupName, ImageId, Member, NodeId, RequestId, UserName, codec::untrusted};

use self::extension::ExtensionRequest;

/// Maximum number of content keys in [`Request::CheckKeys`].
pub const CHECKED_MAX: usize = 1_024;
/// Longer lists of grants and offers are not even decoded. Up to this length, the error can state how many there are.
const GRANTS_MAX: usize = 4 * MAX_GRANTS;
const OFFERS_MAX: usize = 4_096;
/// Maximum number of addresses of a peer.
pub const MAX_ADDRESSES: usize = 8;
/// Maximum number of images that a peer can offer.
pub const MAX_OFFERS: usize = 1_000;

/// A request with the session in which it is sent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Asked {
    /// The session token, if the user is logged in.
    pub session: Option<SessionToken>,
    /// What the client asks for.
    pub request: Request,
}

impl Asked {
    /// A request without a session.
    pub fn unauthenticated(request: Request) -> Self {
        Self { session: None, request }
    }
}

/// The requests of clients.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum Request {
    /// Asks for the status of a node. Any node answers.
    Status,
    /// Waits for a change of the leadership. Any node answers, as soon as its view differs from `seen`, and after
    /// [`WATCH_TIMEOUT_MS`] at the latest.
    WatchLeadership {
        /// The leadership that the client knows.
        seen: Leadership,
    },
    /// Changes the directory. The leader answers when the change is committed.
    Execute {
        /// The id of the request. Retries carry the same one.
        request: RequestId,
        /// The requested change.
        change: Change,
    },
    /// Like [`Request::AssignTask`] without a task. No client sends it, but it holds its place in the encoding.
    AssignWorker {
        /// Workers that just failed for this client.
        #[serde(deserialize_with = "untrusted::list::<_, _, AVOID_MAX>")]
        avoid: Vec<NodeId>,
    },
    /// Seals an image. Any node can do so; send it to the one that [`Request::AssignTask`] returned.
    Seal {
        /// The id of the request, which also becomes the id of the image.
        request: RequestId,
        /// Owner, title and grants.
        image: NewImage,
        /// The original file, of at most 16 MiB.
        original: Bytes,
        /// How long the client still waits for the result, milliseconds. A node whose queue is too long for that says
        /// that it is busy.
        time_left_ms: u64,
    },
    /// Reads from the directory.
    Read {
        /// What to read.
        query: Query,
        /// How current the answer must be.
        consistency: Consistency,
    },
    /// Lists the members. The leader answers.
    Members,
    /// Adds a node to the cluster. The leader answers when the node has caught up and has a vote.
    AddMember {
        /// The node to add.
        member: Member,
        /// How long the node may take to catch up, in milliseconds; at most [`ADD_TIMEOUT_MAX_MS`].
        timeout_ms: u64,
    },
    /// Removes a node from the cluster. The leader answers.
    RemoveMember {
        /// The node to remove.
        id: NodeId,
    },
    /// Asks for the cluster's public key and the user's [finder key](veil_crypto::identity::FinderKey). Any node in contact
    /// with a leader answers, after a majority has confirmed the session.
    Keys,
    /// Asks for a challenge to sign, as the proof of a key. Any node answers.
    Challenge,
    /// Announces that the user's peer is online. The leader answers with [`Reply::Heard`].
    Announce {
        /// Addresses of the peer: up to [`MAX_ADDRESSES`], separated by commas, the best one first. `0.0.0.0:PORT` and
        /// `[::]:PORT` stand for the address from which the leader sees the client connect.
        address: String,
        /// Sealed images that the peer offers, up to [`MAX_OFFERS`].
        #[serde(deserialize_with = "untrusted::list::<_, _, OFFERS_MAX>")]
        offers: Vec<ImageId>,
    },
    /// Announces that the peer is still online. The leader answers with [`Reply::Heard`].
    Heartbeat,
    /// Announces that the peer is going offline. The leader answers with [`Reply::Heard`].
    Leave,
    /// Lists the peers that are online, one page at a time. The leader answers with [`Reply::Online`].
    Online {
        /// The last peer of the previous page.
        after: Option<(UserName, SessionId)>,
    },
    /// Lists the peers of one user. The leader answers with [`Reply::Online`].
    Locate {
        /// The user whose peers are listed.
        user: UserName,
    },
    /// Wraps all content keys with the newest key-encryption key. The leader answers when it is done.
    Rewrap,
    /// Moves the leadership to another node. The leader answers with [`Reply::Leadership`] when that node leads. A
    /// leader of a later term answers at once.
    TransferLeadership {
        /// The term whose leader should hand over.
        term: u64,
        /// The new leader; `None` selects the voter with the most complete log.
        to: Option<NodeId>,
    },
    /// Asks how long writes have spent in each stage while this node led. Any node answers.
    WriteStages,
    /// Checks that the cluster has the key-encryption keys of a dump. The leader answers. Nothing is changed.
    CheckKeys {
        /// The number of the key-encryption key in use, according to the dump.
        in_use: KeyNumber,
        /// Wrapped content keys of the dump, with their images.
        #[serde(deserialize_with = "untrusted::list::<_, _, CHECKED_MAX>")]
        keys: Vec<(ImageId, WrappedKey)>,
    },
    /// Asks which peers may have the file of an image. Only for users who may open it. The leader answers with
    /// [`Reply::Holders`].
    Holders {
        /// The image to be fetched.
        image: ImageId,
    },
    /// Waits for notices in the inbox. The leader answers with a page of them in [`Reply::Inbox`], as soon as there are
    /// any, and after [`NEWS_TIMEOUT_MS`] at the latest.
    AwaitNews {
        /// The number of the last notice that the client has seen.
        after: Option<u64>,
    },
    /// Asks which node should do a sealing task. The leader answers for the coordinator. It names the same node again until
    /// the client avoids that one.
    AssignTask {
        /// The id of the request to seal.
        task: RequestId,
        /// Workers that just failed for this task.
        #[serde(deserialize_with = "untrusted::list::<_, _, AVOID_MAX>")]
        avoid: Vec<NodeId>,
    },
    /// Waits until a task is given to another worker. The leader answers for the coordinator with [`Reply::Worker`] when that
    /// happens, and after [`TASK_TIMEOUT_MS`] at the latest.
    AwaitTask {
        /// The id of the request to seal.
        task: RequestId,
        /// The worker to which the client has sent it.
        worker: NodeId,
    },
    /// Acknowledges the results of tasks. The leader answers for the coordinator.
    EndTasks {
        /// The ids of the requests to seal.
        #[serde(deserialize_with = "untrusted::list::<_, _, ENDED_MAX>")]
        tasks: Vec<RequestId>,
    },
    /// Lists the sealing tasks. The leader answers for the coordinator.
    Tasks,
    /// Adds a node without a vote to the cluster. The leader answers when the node has caught up.
    AddLearner {
        /// The node to add.
        member: Member,
        /// See [`Request::AddMember`].
        timeout_ms: u64,
    },
    /// Asks who coordinates, as far as the node knows. Any node answers.
    Coordinator,
    /// Asks what elections of coordinators have cost the node. Any node answers.
    ElectionCost,
    /// A new coordinator asks which sealing tasks the node is working on. Any node answers. Only nodes and operators may ask.
    Working,
    /// Asks for the versions of the node and of the cluster. Any node answers.
    Versions,
    /// Asks for the round trips that the node has measured, and its timeouts. Any node answers.
    Timing,
    /// Tells a follower that the leader's answer to a request is overdue, so that it checks the leader. Any node answers at
    /// once, with [`Reply::Done`].
    Overdue,
    /// One of the requests that share variant 250.
    #[serde(skip)]
    Extension(ExtensionRequest),
}

veil_directory::encode_with_extension!(Request);

/// The description of an image that a node seals.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewImage {
    /// The owner of the image.
    pub owner: UserName,
    /// Number of views for each user.
    #[serde(deserialize_with = "untrusted::map::<_, _, _, GRANTS_MAX>")]
    pub grants: BTreeMap<UserName, u32>,
    /// Number of views for each group. The owner must be a member of these groups.
    #[serde(deserialize_with = "untrusted::map::<_, _, _, GRANTS_MAX>")]
    pub group_grants: BTreeMap<GroupName, u32>,
    /// The title; may be empty.
    pub title: String,
}

impl NewImage {
    /// An image without a title and without grants.
    pub fn of(owner: UserName) -> Self {
        Self { owner, grants: BTreeMap::new(), group_grants: BTreeMap::new(), title: String::new() }
    }
}

/// A peer that is online.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OnlinePeer {
    /// The user of the peer.
    pub user: UserName,
    /// The session in which the peer has announced itself. Each device of a user has its own.
    pub session: SessionId,
    /// Its addresses, separated by commas, the best one first.
    pub address: String,
    /// Sealed images that it offers.
    pub offers: Vec<ImageId>,
}

/// A peer that is online and may have the file of an image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// The user of the peer.
    pub user: UserName,
    /// The public key with which the peer identifies itself.
    pub key: PublicKey,
    /// Its addresses, separated by commas, the best one first.
    pub address: String,
    /// Whether the peer offers the image. The owner's peers are listed in any case.
    pub offers: bool,
}

impl Request {
    /// Whether the node holds back the answer, which is small, until there is news.
    pub fn is_long_poll(&self) -> bool {
        match self {
            Self::WatchLeadership { .. } | Self::AwaitNews { .. } | Self::AwaitTask { .. } => true,
            Self::Extension(ExtensionRequest::Rendezvous(request)) => {
                matches!(**request, rendezvous::RendezvousRequest::AwaitSignals(_))
            }
            _ => false,
        }
    }

    /// The size of the file in the request, in bytes.
    pub fn payload(&self) -> usize {
        match self {
            Self::Seal { original, .. } => original.len(),
            _ => 0,
        }
    }

    /// Whether the request waits for one of the node's sealing threads.
    pub fn takes_thread(&self) -> bool {
        match self {
            Self::Seal { .. } => true,
            Self::Execute { change, .. } => change.takes_hashing(),
            _ => false,
        }
    }

    /// Whether the request can change anything.
    pub fn has_effect(&self) -> bool {
        match self {
            Self::Execute { .. }
            | Self::Seal { .. }
            | Self::AddMember { .. }
            | Self::AddLearner { .. }
            | Self::RemoveMember { .. }
            | Self::TransferLeadership { .. }
            | Self::Rewrap
            | Self::Announce { .. }
            | Self::Heartbeat
            | Self::Leave => true,
            Self::Status
            | Self::WriteStages
            | Self::WatchLeadership { .. }
            | Self::AssignWorker { .. }
            | Self::Read { .. }
            | Self::CheckKeys { .. }
            | Self::Members
            | Self::Keys
            | Self::Challenge
            | Self::Online { .. }
            | Self::Locate { .. }
            | Self::Holders { .. }
            | Self::AwaitNews { .. }
            | Self::AssignTask { .. }
            | Self::AwaitTask { .. }
            | Self::EndTasks { .. }
            | Self::Tasks
            | Self::Coordinator
            | Self::ElectionCost
            | Self::Working
            | Self::Versions
            | Self::Timing
            | Self::Overdue => false,
            Self::Extension(request) => matches!(request, ExtensionRequest::Execute(..)),
        }
    }

    /// How long the node may work on the request in addition to the usual time, in milliseconds.
    pub fn timeout_ms(&self) -> u64 {
        match self {
            Self::AddMember { timeout_ms, .. } | Self::AddLearner { timeout_ms, .. } => *timeout_ms,
            Self::RemoveMember { .. } => REMOVE_TIMEOUT_MS,
            Self::Rewrap => REWRAP_TIMEOUT_MS,
            Self::TransferLeadership { .. } => TRANSFER_TIMEOUT_MS,
            Self::AwaitNews { .. } => NEWS_TIMEOUT_MS,
            Self::Extension(_) if self.is_long_poll() => NEWS_TIMEOUT_MS,
            Self::AwaitTask { .. } => TASK_TIMEOUT_MS,
            Self::Execute { change, .. } if change.takes_hashing() => HASHING_TIMEOUT_MS,
            _ => 0,
        }
    }
}

/// Removing a member may take this long: a leader hands over first, and the removed node is informed.
const REMOVE_TIMEOUT_MS: u64 = 2_000;

/// Wrapping all content keys again may take this long.
const REWRAP_TIMEOUT_MS: u64 = 600_000;

/// A password may wait this long until it is hashed, because hashing shares its threads with sealing.
const HASHING_TIMEOUT_MS: u64 = 4_000;

/// A transfer of the leadership may take this long: the new leader has to catch up and to be elected.
const TRANSFER_TIMEOUT_MS: u64 = 4_000;

/// The maximum time for a new member to catch up, in milliseconds.
pub const ADD_TIMEOUT_MAX_MS: u64 = 3_600_000;

/// How long a node holds back the answer to [`Request::WatchLeadership`], in milliseconds.
pub const WATCH_TIMEOUT_MS: u64 = 1_000;

/// How long a node holds back the answer to [`Request::AwaitNews`], in milliseconds.
pub const NEWS_TIMEOUT_MS: u64 = 20_000;

/// How long the leader holds back the answer to [`Request::AwaitTask`], in milliseconds.
pub const TASK_TIMEOUT_MS: u64 = 5_000;

/// How current an answer must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consistency {
    /// The answer reflects every change that was acknowledged before the request was sent. Any node in contact with a
    /// leader answers.
    Linearizable,
    /// The answer reflects whatever the node has. Any node answers, with [`Reply::Stale`].
    Stale,
}
