//! The commands of log 6, and their answers. The answers have the same bytes as today's.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use veil_types::{
    GroupName, ImageId, RequestId, UserName,
    codec::{self, CodecError},
};

use super::{
    records::Record,
    state::{Media, PasswordHash, PublicKey, Role, SessionId, WrappedKey},
};

/// A command in a log of the first release.
#[derive(Debug)]
pub struct FirstCommand {
    pub(super) request: RequestId,
    pub(super) at_ms: u64,
    pub(super) actor: Actor,
    pub(super) action: Action,
    /// What tells it apart from another request with the same id, besides the user.
    pub(super) content: Vec<u8>,
}

impl FirstCommand {
    /// Decodes a command.
    ///
    /// # Errors
    /// If the bytes are something else.
    pub fn decode(mut bytes: &[u8]) -> Result<Self, CodecError> {
        let (request, at_ms, actor) = codec::decode_first(&mut bytes)?;
        let action = codec::decode(bytes)?;
        let content = match &action {
            Action::RecordImage { owner, digest, length, grants, .. } => {
                codec::encode(&("record", owner, digest, length, grants))?
            }
            Action::Register { user, key, password } => {
                codec::encode(&("register", user, key, password.is_some()))?
            }
            Action::SetPassword { user, .. } => codec::encode(&("password", user))?,
            Action::SetKey { user, key, .. } => codec::encode(&("key", user, key))?,
            _ => bytes.to_vec(),
        };
        Ok(Self { request, at_ms, actor, action, content })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
pub(super) enum Actor {
    Stranger,
    Session(SessionId),
    Operator,
    Node,
}

#[derive(Debug, Deserialize)]
#[rustfmt::skip]
pub(super) enum Action {
    Register { user: UserName, key: PublicKey, password: Option<PasswordHash> },
    RecordImage {
        owner: UserName, key: WrappedKey, media: Media, length: u64, digest: [u8; 32],
        grants: BTreeMap<UserName, u32>,
    },
    OpenView { viewer: UserName, image: ImageId },
    SetGrant { owner: UserName, image: ImageId, viewer: UserName, views: u32 },
    LogIn { user: UserName, session: SessionId, device: String, lifetime_ms: u64, credentials: u64 },
    Renew { user: UserName, session: SessionId, lifetime_ms: u64 },
    EndSession { user: UserName, session: SessionId },
    EndSessions { user: UserName, keep: Option<SessionId> },
    SetPassword { user: UserName, password: PasswordHash, credentials: u64, keep: Option<SessionId> },
    SetKey { user: UserName, key: PublicKey, credentials: u64, keep: Option<SessionId> },
    Rewrap { under: u32, keys: Vec<(ImageId, WrappedKey)> },
    CreateGroup { user: UserName, group: GroupName },
    AskToJoin { user: UserName, group: GroupName },
    AnswerJoin { admin: UserName, group: GroupName, user: UserName, accept: bool },
    LeaveGroup { user: UserName, group: GroupName },
    RemoveMember { admin: UserName, group: GroupName, member: UserName },
    SetRole { admin: UserName, group: GroupName, member: UserName, role: Role },
    SetGroupGrant { owner: UserName, image: ImageId, group: GroupName, views: u32 },
    Describe { owner: UserName, image: ImageId, title: String, description: String },
    Withdraw { owner: UserName, image: ImageId },
    AskForViews { user: UserName, image: ImageId, views: u32, note: String },
    AnswerRequest { owner: UserName, image: ImageId, user: UserName, views: Option<u32> },
    Acknowledge { user: UserName, upto: u64 },
    Restore { records: Vec<Record> },
}

pub(super) type Answer = Result<Effect, Refusal>;

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Effect {
    Registered,
    Recorded { key: WrappedKey, owner_key: PublicKey },
    Opened { image: ImageId, key: WrappedKey, views_left: Option<u32>, revision: u64 },
    Granted { views_left: u32, revision: u64 },
    LoggedIn { expires_ms: u64 },
    SessionsEnded { count: u64 },
    Rewrapped { count: u64 },
    Done,
    Restored { count: u64 },
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Refusal {
    NameTaken { user: UserName },
    UnknownUser { user: UserName },
    UnknownImage { image: ImageId },
    NotOwner { image: ImageId, user: UserName },
    NoGrant { image: ImageId, viewer: UserName },
    QuotaUsedUp { image: ImageId, viewer: UserName },
    NoSession,
    NotYou { user: UserName, you: UserName },
    OperatorsOnly,
    NodesOnly,
    UnknownSession,
    SessionTaken,
    CredentialsChanged { user: UserName },
    TooMuch { field: String, value: u64, limit: u64 },
    RequestReused { request: RequestId },
    RequestOutOfTime { request: RequestId, off_ms: u64 },
    GroupTaken { group: GroupName },
    UnknownGroup { group: GroupName },
    NotMember { group: GroupName, user: UserName },
    NotAdmin { group: GroupName, user: UserName },
    AlreadyMember { group: GroupName, user: UserName },
    NoJoinRequest { group: GroupName, user: UserName },
    LastAdmin { group: GroupName, user: UserName },
    OwnImage { image: ImageId },
    NoRequest { image: ImageId, user: UserName },
    TooLittle { field: String, value: u64, least: u64 },
    Unseen { field: String, at: u64 },
    OtherRecord { record: String },
    BadRecord { record: String, reason: String },
    OlderKey { in_use: u32 },
}

pub(super) fn at_most(field: &str, value: impl TryInto<u64>, limit: u64) -> Result<(), Refusal> {
    match value.try_into().unwrap_or(u64::MAX) {
        value if value > limit => Err(Refusal::TooMuch { field: field.to_owned(), value, limit }),
        _ => Ok(()),
    }
}

pub(super) fn not_zero(field: &str, value: u32) -> Result<(), Refusal> {
    match value {
        0 => Err(Refusal::TooLittle { field: field.to_owned(), value: 0, least: 1 }),
        _ => Ok(()),
    }
}

fn check_text(field: &str, text: &str, limit: u64) -> Result<(), Refusal> {
    at_most(&format!("length of the {field} in characters"), text.chars().count(), limit)?;
    let unseen = |c: char| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    match text.chars().position(unseen) {
        Some(at) => Err(Refusal::Unseen { field: field.to_owned(), at: at as u64 + 1 }),
        None => Ok(()),
    }
}

pub(super) fn check_views(views: u32) -> Result<(), Refusal> {
    at_most("views of a grant", views, 1_000_000)
}

pub(super) fn check_ask(views: u32, note: &str) -> Result<(), Refusal> {
    not_zero("views asked for", views)?;
    at_most("views asked for", views, 1_000_000)?;
    check_text("note", note, 200)
}

/// Title and description as they are stored.
pub(super) fn about(title: String, description: String) -> Result<Option<(String, String)>, Refusal> {
    check_text("title", &title, 100)?;
    check_text("description", &description, 1_000)?;
    Ok((!title.is_empty() || !description.is_empty()).then_some((title, description)))
}
