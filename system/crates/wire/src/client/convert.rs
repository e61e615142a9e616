//! Reads the result of a request from the reply, by its type.

use std::time::Duration;

use bytes::Bytes;
use veil_crypto::{
    ContentKey,
    identity::{Challenge, InvitationId, KeyNumber, PublicKey, SessionId},
    seal::SignedBlock,
};
use veil_directory::{
    Ask, ImageDetails, InboxPage, ListPage, Listing, Membership, OpenInvitation, Opened, QuotaStatus, Quotas,
    Record, RegistrationPolicy, Role, Session, Usage, View,
    question::{BlockedUsers, SignedTicket},
};
use veil_election::{Epoch, balance::TaskRecord};
use veil_types::{GroupName, ImageId, Member, UserName};

use super::{
    ElectionCost, Holder, ImageSummary, Leadership, MemberRole, NodeStatus, NodeTiming, NodeVersions,
    OnlinePeer, Reply, StageTimes,
};

/// A reply that does not belong to the request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unexpected reply from the node: {reply}")]
pub struct Unexpected {
    /// The name of the reply, without its content, which may be long or secret.
    pub reply: String,
}

/// A reply that may be out of date.
#[derive(Debug, Clone, PartialEq)]
pub struct Stale {
    /// See [`Reply::Stale`].
    pub age_ms: Option<u64>,
    /// The reply to the query.
    pub reply: Reply,
}

impl From<&Reply> for Unexpected {
    fn from(reply: &Reply) -> Self {
        let text = format!("{reply:?}");
        Self { reply: text.split([' ', '(', '{']).next().unwrap_or_default().to_owned() }
    }
}

/// Implements reading a type from a reply.
macro_rules! told {
    ($($told:ty: $($reply:pat => $value:expr),+;)*) => {
        $(impl TryFrom<Reply> for $told {
            type Error = Unexpected;

            fn try_from(reply: Reply) -> Result<Self, Unexpected> {
                match reply {
                    $($reply => Ok($value),)+
                    other => Err(Unexpected::from(&other)),
                }
            }
        })*
    };
}

/// The same for types that nodes also put into a reply.
macro_rules! answers {
    ($($told:ty: $value:tt = $reply:ident $content:tt;)*) => {
        told! { $($told: Reply::$reply $content => $value;)* }

        $(impl From<$told> for Reply {
            fn from($value: $told) -> Self {
                Self::$reply $content
            }
        })*
    };
}

// Results of questions to the directory.
answers! {
    ListPage: page = List(page);
    Vec<Listing>: lines = Listing(lines);
    Vec<UserName>: users = Users(users);
    Vec<ImageSummary>: images = Images(images);
    (u64, [u8; 32]): (applied, hash) = Hash { applied, hash };
    Vec<(SessionId, Session)>: sessions = Sessions(sessions);
    Vec<(u64, View)>: views = Views(views);
    Vec<(ImageId, UserName, Ask)>: requests = Requests(requests);
    InboxPage: page = Inbox(page);
    Vec<GroupName>: groups = Groups(groups);
    Vec<(GroupName, Role)>: groups = MyGroups(groups);
    Vec<(UserName, Membership)>: members = GroupMembers(members);
    Vec<(UserName, u64)>: requests = JoinRequests(requests);
    (u64, Vec<Record>): (applied, records) = Dump { applied, records };
    RegistrationPolicy: policy = Registration(policy);
    Vec<(InvitationId, OpenInvitation)>: invitations = Invitations(invitations);
}

impl From<ImageDetails> for Reply {
    fn from(details: ImageDetails) -> Self {
        Self::Image(Box::new(details))
    }
}

impl From<QuotaStatus> for Reply {
    fn from(limits: QuotaStatus) -> Self {
        Self::Limits(Box::new(limits))
    }
}

impl From<(Usage, Quotas)> for Reply {
    fn from((usage, quotas): (Usage, Quotas)) -> Self {
        Self::Usage { usage, quotas: Box::new(quotas) }
    }
}

impl From<BlockedUsers> for Reply {
    fn from(BlockedUsers(users): BlockedUsers) -> Self {
        Self::Blocked(users)
    }
}

impl From<SignedTicket> for Reply {
    fn from(SignedTicket(ticket): SignedTicket) -> Self {
        Self::Ticket { ticket: ticket.into() }
    }
}

impl From<SignedBlock> for Reply {
    fn from(block: SignedBlock) -> Self {
        Self::Block { block: Bytes::copy_from_slice(block.as_bytes()) }
    }
}

impl TryFrom<Reply> for SignedBlock {
    type Error = Unexpected;

    fn try_from(reply: Reply) -> Result<Self, Unexpected> {
        match &reply {
            Reply::Block { block } => Self::decode(block).map_err(|_| Unexpected::from(&reply)),
            other => Err(Unexpected::from(other)),
        }
    }
}

told! {
    ImageDetails: Reply::Image(details) => *details;
    QuotaStatus: Reply::Limits(limits) => *limits;
    (Usage, Quotas): Reply::Usage { usage, quotas } => (usage, *quotas);
    BlockedUsers: Reply::Blocked(users) => Self(users);
    SignedTicket: Reply::Ticket { ticket } => Self(ticket.into());

    // Results of changes of the directory. `()` stands for success without a further result.
    (): Reply::Done | Reply::Registered | Reply::SessionsEnded { .. } | Reply::MemberAdded | Reply::MemberRemoved => ();
    u32: Reply::Granted { views_left, .. } => views_left;
    Option<u32>: Reply::Granted { views_left, .. } => Some(views_left), Reply::Done => None;
    u64: Reply::LoggedIn { expires_ms: number }
        | Reply::SessionsEnded { count: number }
        | Reply::Restored { count: number } => number;
    Option<u64>: Reply::Invited { expires_ms } => expires_ms;
    (u64, u64): Reply::ClockSet { was_ms, clock_ms } => (was_ms, clock_ms);
    Opened: Reply::Opened { key, views_left, revision } => Self { key, views_left, revision };

    // Results of requests about the cluster.
    NodeStatus: Reply::Status(status) => *status;
    NodeTiming: Reply::Timing(timing) => timing;
    NodeVersions: Reply::Versions(versions) => versions;
    Vec<StageTimes>: Reply::WriteStages(times) => times;
    Vec<TaskRecord>: Reply::Tasks(tasks) => tasks;
    Option<Epoch>: Reply::Coordinator(epoch) => epoch;
    ElectionCost: Reply::ElectionCost(cost) => cost;
    Leadership: Reply::Leadership(leadership) => leadership;
    Vec<MemberRole>: Reply::Members(members) => members;
    Member: Reply::Leadership(Leadership { leader: Some(leader), .. }) => leader;
    Challenge: Reply::Challenge(challenge) => challenge;
    (KeyNumber, u64): Reply::Rewrapped { under, count } => (under, count);
    (Vec<OnlinePeer>, bool): Reply::Online { peers, settled } => (peers, settled);
    (Vec<Holder>, bool): Reply::Holders { holders, settled } => (holders, settled);
    Stale: Reply::Stale { age_ms, reply } => Self { age_ms, reply: *reply };
    (ContentKey, PublicKey): Reply::Recorded { key, owner_key } => (key, owner_key);
    (bool, Duration): Reply::Heard { known, interval_ms } => (known, Duration::from_millis(interval_ms));
}
