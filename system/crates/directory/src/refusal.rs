//! The reasons for refusing commands and questions.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{KeyNumber, PublicKey};
use veil_types::{GroupName, ImageId, RequestId, UserName};

use crate::{Quota, REQUEST_WINDOW_MS};

/// Why a command or a question was refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum Refusal {
    /// The name belongs to another user.
    #[error("user {user} already exists")]
    NameTaken { user: UserName },
    /// No user has this name.
    #[error("no user {user}")]
    UnknownUser { user: UserName },
    /// The image does not exist, or was withdrawn.
    #[error("no image {image}")]
    UnknownImage { image: ImageId },
    /// Only the owner of the image may do this.
    #[error("image {image} does not belong to {user}")]
    NotOwner {
        image: ImageId,
        /// The user who tried.
        user: UserName,
    },
    /// The user was never granted a view of the image.
    #[error("{viewer} has no grant for image {image}")]
    NoGrant { image: ImageId, viewer: UserName },
    /// The user has used up all views of the image, or the owner has revoked them.
    #[error("{viewer} has no views left of image {image}")]
    QuotaUsedUp { image: ImageId, viewer: UserName },
    /// The client is not logged in, or the session has ended.
    #[error("not logged in, or the session has ended: log in")]
    NoSession,
    /// The client is logged in as another user.
    #[error("only {user} may do this; you are logged in as {you}")]
    NotYou {
        /// The user who may do this.
        user: UserName,
        /// The user who tried.
        you: UserName,
    },
    /// Only operators may do this.
    #[error("only operators may do this")]
    OperatorsOnly,
    /// Only nodes may do this.
    #[error("only nodes may do this")]
    NodesOnly,
    /// The user has no such session.
    #[error("you have no such session")]
    UnknownSession,
    /// The id of the session is in use.
    #[error("this session already exists: generate a new token")]
    SessionTaken,
    /// The password or the key was changed after the proof was checked.
    #[error("the password or key of {user} has just been changed")]
    CredentialsChanged { user: UserName },
    /// A value is above its limit.
    #[error("{field} is {value}, the limit is {limit}")]
    TooMuch {
        /// What the value describes.
        field: String,
        value: u64,
        limit: u64,
    },
    /// The request id was used for another request.
    #[error("request id {request} was used for another request")]
    RequestReused { request: RequestId },
    /// The request id is too old for a remembered answer, or is in the future.
    #[error(
        "request id {request} is {off_ms} ms away from the cluster's clock, the limit is {REQUEST_WINDOW_MS} ms"
    )]
    RequestOutOfTime {
        request: RequestId,
        /// The distance from the directory's clock, in milliseconds.
        off_ms: u64,
    },
    /// The name belongs to another group.
    #[error("group {group} already exists")]
    GroupTaken { group: GroupName },
    /// No group has this name.
    #[error("no group {group}")]
    UnknownGroup { group: GroupName },
    /// Only members of the group may do this.
    #[error("{user} is not a member of group {group}")]
    NotMember {
        group: GroupName,
        /// The user who tried.
        user: UserName,
    },
    /// Only admins of the group may do this.
    #[error("{user} is not an admin of group {group}")]
    NotAdmin {
        group: GroupName,
        /// The user who tried.
        user: UserName,
    },
    /// The user is already a member of the group.
    #[error("{user} is already a member of group {group}")]
    AlreadyMember { group: GroupName, user: UserName },
    /// The user has not asked to join the group, or was answered already.
    #[error("{user} has no open request to join group {group}")]
    NoJoinRequest { group: GroupName, user: UserName },
    /// The last admin of a group cannot become a plain member.
    #[error("{user} is the only admin of group {group}: make another member one first")]
    LastAdmin { group: GroupName, user: UserName },
    /// Owners need no views of their own images.
    #[error("image {image} is your own")]
    OwnImage { image: ImageId },
    /// The user has not asked for views of the image, or was answered already.
    #[error("{user} has no open request for image {image}")]
    NoRequest { image: ImageId, user: UserName },
    /// A value is below its minimum.
    #[error("{field} is {value}, the minimum is {least}{}", upgrade_advice(field))]
    TooLittle {
        /// What the value describes.
        field: String,
        value: u64,
        /// The smallest value that is allowed.
        least: u64,
    },
    /// A text contains an invisible character.
    #[error("{field} refused: character {at} is a control character, such as a line break")]
    Unseen {
        /// What the text describes.
        field: String,
        /// The position of the character, from 1.
        at: u64,
    },
    /// A restored record differs from the existing one.
    #[error("{record} already exists, and differs")]
    OtherRecord {
        /// What the record is about.
        record: String,
    },
    /// A restored record is invalid.
    #[error("{record} refused: {reason}")]
    BadRecord {
        /// What the record is about.
        record: String,
        reason: String,
    },
    /// The content key was wrapped with a key-encryption key that is no longer in use. This answer is not remembered:
    /// the request can be repeated with the key wrapped anew.
    #[error("content keys are now wrapped with key-encryption key {in_use}")]
    OlderKey {
        /// The number of the key in use.
        in_use: KeyNumber,
    },
    /// The quota does not allow another record.
    #[error("{field} is {value}, the quota is {limit}: {}", .quota.remedy())]
    QuotaReached {
        quota: Quota,
        /// What is counted, in words.
        field: String,
        /// The value after the change.
        value: u64,
        limit: u64,
    },
    /// There is no space to remember the answer, so the command was not executed. This refusal is not remembered: the
    /// request can be repeated later.
    #[error("the deduplication cache is full: it has {value} bytes, the limit is {limit}; try again later")]
    AnswersFull {
        /// The size of all remembered answers, in bytes.
        value: u64,
        /// The limit, in bytes.
        limit: u64,
    },
    /// The last group with this name has just ended, and its grants are still being deleted.
    #[error("group {group} has just ended, and its grants are still being deleted: try again in a moment")]
    GroupEnding { group: GroupName },
    /// The user has blocked the one who sends the request.
    #[error("{user} has blocked you")]
    Blocked {
        /// The user who has blocked the other one.
        user: UserName,
    },
    /// Users cannot do this to themselves.
    #[error("expected another user, not yourself")]
    OwnSelf,
    /// The request id is from a period before the directory's clock was set back. The answers of that period are
    /// forgotten.
    #[error(
        "request id {request} is from a period before the cluster's clock was set back: use a new one in {} s",
        (until_ms - request.unix_ms()).div_ceil(1_000).max(1)
    )]
    RequestForgotten {
        request: RequestId,
        /// The end of the period, in milliseconds since the Unix epoch.
        until_ms: u64,
    },
    /// The request was answered before, but the answer is not released again: the session has ended since then, the
    /// image was withdrawn, or the client has acknowledged the answer. This says nothing about the answer.
    #[error(
        "request {request} was answered before, and the answer is not repeated: the session has ended since, or the \
         image was withdrawn"
    )]
    AnsweredBefore { request: RequestId },
    /// The image was sealed with an earlier public key of its owner. This answer is not remembered: the request can be
    /// repeated after sealing the image again.
    #[error("the owner's public key is {in_use} now")]
    OtherOwnerKey {
        /// The owner's current public key.
        in_use: PublicKey,
    },
    /// The cluster only accepts images that nodes have sealed. This answer is not remembered.
    #[error("this cluster does not accept images that were sealed on a user's device")]
    SealedByNodesOnly,
    /// Only operators can register users.
    #[error("registration is closed: only operators can register users")]
    RegistrationClosed,
    /// Only users with an invitation can register.
    #[error(
        "only users with an invitation can register: ask a user of this cluster for one (`veil invite`). An operator adds --operator"
    )]
    InvitationNeeded,
    /// The invitation does not exist, or is no longer valid.
    #[error(
        "this invitation is no longer valid: it was used or revoked, or has expired. Ask for another one"
    )]
    InvitationOver,
}

impl Refusal {
    /// Whether the directory remembers this refusal as the answer to the request, so that every retry gets it too. Any
    /// other refusal only means that this attempt has changed nothing.
    pub fn is_remembered(&self) -> bool {
        !matches!(
            self,
            // It is remembered for unauthenticated clients, but not for sessions that have ended.
            Self::NoSession
                | Self::AnsweredBefore { .. }
                | Self::RequestOutOfTime { .. }
                | Self::RequestForgotten { .. }
                | Self::AnswersFull { .. }
                | Self::OlderKey { .. }
                | Self::OtherOwnerKey { .. }
                | Self::SealedByNodesOnly
        )
    }
}

pub(crate) fn at_most(field: &str, value: u64, limit: u64) -> Result<(), Refusal> {
    if value <= limit { Ok(()) } else { Err(Refusal::TooMuch { field: field.to_owned(), value, limit }) }
}

/// The field of a refusal that asks for a higher cluster version. The text is part of the protocol.
pub(crate) const VERSION_FIELD: &str = "the cluster version";

/// What a cluster version means to a user.
fn upgrade_advice(field: &str) -> &'static str {
    if field == VERSION_FIELD { ": ask the operator to finish upgrading the cluster" } else { "" }
}

pub(crate) fn at_least(field: &str, value: u64, least: u64) -> Result<(), Refusal> {
    if value >= least { Ok(()) } else { Err(Refusal::TooLittle { field: field.to_owned(), value, least }) }
}

impl Quota {
    /// Refuses a value above the quota.
    pub(crate) fn check(self, user: Option<&UserName>, value: u64, limit: u64) -> Result<(), Refusal> {
        match value <= limit {
            true => Ok(()),
            false => Err(Refusal::QuotaReached { quota: self, field: self.field(user), value, limit }),
        }
    }
}
