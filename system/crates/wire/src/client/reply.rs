//! The replies of nodes.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

#[cfg(doc)]
use super::{Change, Query, Request};
use veil_crypto::{
    ContentKey,
    identity::{Challenge, FinderKey, InvitationId, KeyNumber, PublicKey, SessionId},
};
use veil_directory::{
    Ask, ImageDetails, InboxPage, ListPage, Listing, Membership, OpenInvitation, QuotaStatus, Quotas, Record,
    RegistrationPolicy, Role, Session, Usage, View,
};
use veil_election::{Epoch, balance::TaskRecord};
use veil_types::{GroupName, ImageId, Member, RequestId, UserName};

use super::{
    ElectionCost, Holder, ImageSummary, Leadership, NodeStatus, NodeTiming, NodeVersions, OnlinePeer,
    ServiceError, StageTimes,
};

/// The answer to a request: a reply or an error.
pub type Answer = Result<Reply, ServiceError>;

/// The reply to a successful request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    /// Reply to [`Request::Status`].
    Status(Box<NodeStatus>),
    /// Reply to [`Request::WatchLeadership`] and [`Request::TransferLeadership`].
    Leadership(Leadership),
    /// Reply to [`Change::Register`].
    Registered,
    /// Reply to [`Change::OpenView`].
    Opened {
        /// The content key of the image.
        key: ContentKey,
        /// The number of views that the user has left; `None` for the owner.
        views_left: Option<u32>,
        /// The revision of the image.
        revision: u64,
    },
    /// Reply to [`Change::SetGrant`].
    Granted {
        /// The number of views that are left now.
        views_left: u32,
        /// The revision of the image.
        revision: u64,
    },
    /// Reply to [`Request::AssignWorker`], [`Request::AssignTask`] and [`Request::AwaitTask`].
    Worker(Member),
    /// Reply to [`Request::Seal`].
    Sealed {
        /// The id of the new image.
        image: ImageId,
        /// The sealed file, a PNG.
        png: Bytes,
    },
    /// Reply to [`Query::Owned`] and [`Query::GroupImages`].
    Listing(Vec<Listing>),
    /// Reply to [`Query::Users`].
    Users(Vec<UserName>),
    /// Reply to [`Query::Images`].
    Images(Vec<ImageSummary>),
    /// Reply to [`Query::Hash`].
    Hash {
        /// The last log index that the node has applied.
        applied: u64,
        /// The BLAKE3 hash of the directory at that index.
        hash: [u8; 32],
    },
    /// Reply to [`Request::Members`].
    Members(Vec<MemberRole>),
    /// Reply to [`Request::AddMember`] and [`Request::AddLearner`]: the node is a member now.
    MemberAdded,
    /// Reply to [`Request::RemoveMember`]: the node is no longer a member.
    MemberRemoved,
    /// Reply to [`Request::Keys`].
    Keys {
        /// Verifies the cluster's signatures.
        cluster: PublicKey,
        /// Finds the user's own grants in permission blocks.
        finder: FinderKey,
    },
    /// Reply to [`Query::Block`].
    Block {
        /// The block with its signature, as stored in sealed files.
        block: Bytes,
    },
    /// Reply to [`Request::Challenge`].
    Challenge(Challenge),
    /// Reply to [`Change::LogIn`] and [`Change::Renew`].
    LoggedIn {
        /// When the session expires, in milliseconds since the Unix epoch.
        expires_ms: u64,
    },
    /// Reply to [`Change::EndSession`], [`Change::EndSessions`], [`Change::SetPassword`] and [`Change::SetKey`].
    SessionsEnded {
        /// How many sessions have ended.
        count: u64,
    },
    /// Reply to [`Query::Sessions`].
    Sessions(Vec<(SessionId, Session)>),
    /// Reply to [`Request::Announce`], [`Request::Heartbeat`] and [`Request::Leave`].
    Heard {
        /// Whether the leader knows the address of the peer. If not, the peer has to announce itself again.
        known: bool,
        /// The time until the next heartbeat, in milliseconds.
        interval_ms: u64,
    },
    /// Reply to [`Request::Online`] and [`Request::Locate`].
    Online {
        /// Peers, sorted by the names of their users.
        peers: Vec<OnlinePeer>,
        /// Whether all peers have had enough time to announce themselves since the leader was elected.
        settled: bool,
    },
    /// Reply to [`Request::Rewrap`].
    Rewrapped {
        /// The number of the key-encryption key that is in use now.
        under: KeyNumber,
        /// How many content keys were wrapped with it.
        count: u64,
    },
    /// Reply to changes that return nothing else.
    Done,
    /// Reply to [`Change::Restore`].
    Restored {
        /// How many of the records did not exist yet.
        count: u64,
    },
    /// Reply to [`Query::Details`].
    Image(Box<ImageDetails>),
    /// Reply to [`Query::Views`]: each view with its number, newest first.
    Views(Vec<(u64, View)>),
    /// Reply to [`Query::Requests`].
    Requests(Vec<(ImageId, UserName, Ask)>),
    /// Reply to [`Query::Inbox`] and [`Request::AwaitNews`].
    Inbox(InboxPage),
    /// Reply to [`Query::Groups`].
    Groups(Vec<GroupName>),
    /// Reply to [`Query::MyGroups`].
    MyGroups(Vec<(GroupName, Role)>),
    /// Reply to [`Query::GroupMembers`].
    GroupMembers(Vec<(UserName, Membership)>),
    /// Reply to [`Query::JoinRequests`], with the times of the requests in milliseconds since the Unix epoch.
    JoinRequests(Vec<(UserName, u64)>),
    /// Reply to [`Query::Dump`].
    Dump {
        /// The last log index that the node has applied.
        applied: u64,
        /// A page of records; empty if there are no more of this kind.
        records: Vec<Record>,
    },
    /// Reply to a [`Request::Read`] that allows stale data.
    Stale {
        /// The maximum age of the data, in milliseconds: it reflects everything that was acknowledged this long before.
        /// `None` if the node has not heard of a leader yet.
        age_ms: Option<u64>,
        /// The reply to the query.
        reply: Box<Reply>,
    },
    /// Reply to [`Request::WriteStages`].
    WriteStages(Vec<StageTimes>),
    /// Reply to [`Query::Limits`].
    Limits(Box<QuotaStatus>),
    /// Reply to [`Query::Usage`].
    Usage {
        /// How much the user's records take up.
        usage: Usage,
        /// The limits for them.
        quotas: Box<Quotas>,
    },
    /// Reply to [`Query::List`].
    List(ListPage),
    /// Reply to [`Query::Blocked`].
    Blocked(Vec<UserName>),
    /// Reply to [`Change::SetClock`].
    ClockSet {
        /// What the directory's clock showed before, in milliseconds since the Unix epoch.
        was_ms: u64,
        /// What it shows now, in milliseconds since the Unix epoch.
        clock_ms: u64,
    },
    /// Reply to [`Change::RecordImage`].
    Recorded {
        /// The recorded content key.
        key: ContentKey,
        /// The recorded public key of the owner.
        owner_key: PublicKey,
    },
    /// Reply to [`Query::Ticket`].
    Ticket {
        /// The ticket with its signature.
        ticket: Bytes,
    },
    /// Reply to [`Request::Holders`].
    Holders {
        /// Peers that offer the image, followed by the owner's other peers.
        holders: Vec<Holder>,
        /// See [`Reply::Online`].
        settled: bool,
    },
    /// Reply to [`Change::Invite`].
    Invited {
        /// When the invitation expires, in milliseconds since the Unix epoch; `None` if everybody may register without
        /// one.
        expires_ms: Option<u64>,
    },
    /// Reply to [`Query::Registration`].
    Registration(RegistrationPolicy),
    /// Reply to [`Query::Invitations`].
    Invitations(Vec<(InvitationId, OpenInvitation)>),
    /// Reply to [`Request::Tasks`]: those that have not ended, the oldest first, and then those that ended recently,
    /// the latest first.
    Tasks(Vec<TaskRecord>),
    /// Reply to [`Request::Coordinator`]: the latest epoch that the node has heard of.
    Coordinator(Option<Epoch>),
    /// Reply to [`Request::ElectionCost`].
    ElectionCost(ElectionCost),
    /// Reply to [`Request::Working`]: the ids of the requests to seal.
    Working(Vec<RequestId>),
    /// Reply to [`Request::Versions`].
    Versions(NodeVersions),
    /// Reply to [`Request::Timing`].
    Timing(NodeTiming),
}

/// A member with its role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRole {
    /// The member record.
    pub member: Member,
    /// Whether the member has a vote. A learner has none.
    pub voter: bool,
}
