//! What the directory held. Fields that are not deserialised were added by the next format, and get their default.

use std::collections::BTreeMap;

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use veil_types::{GroupName, ImageId, RequestId, UserName};

pub(super) type PublicKey = [u8; 32];
pub(super) type SessionId = [u8; 32];
/// Salt and hash.
pub(super) type PasswordHash = ([u8; 16], [u8; 32]);
pub(super) type Fingerprint = [u8; 8];

/// The directory as the first release kept it.
#[derive(Debug, Clone)]
pub struct FirstDirectory {
    pub(super) clock_ms: u64,
    pub(super) wrapping_key: u32,
    pub(super) users: OrdMap<UserName, User>,
    pub(super) images: OrdMap<ImageId, Image>,
    pub(super) sessions: OrdMap<SessionId, Session>,
    /// The answers are encoded.
    pub(super) answers: OrdMap<RequestId, (Fingerprint, Vec<u8>)>,
    pub(super) groups: OrdMap<GroupName, Group>,
    pub(super) views: OrdMap<(ImageId, u64), View>,
    pub(super) asks: OrdMap<(UserName, ImageId, UserName), Ask>,
    pub(super) mailboxes: OrdMap<UserName, Mailbox>,
    pub(super) notices: OrdMap<(UserName, u64), Posted>,
    pub(super) index: Index,
}

impl Default for FirstDirectory {
    fn default() -> Self {
        Self {
            clock_ms: 0,
            wrapping_key: 1,
            users: OrdMap::new(),
            images: OrdMap::new(),
            sessions: OrdMap::new(),
            answers: OrdMap::new(),
            groups: OrdMap::new(),
            views: OrdMap::new(),
            asks: OrdMap::new(),
            mailboxes: OrdMap::new(),
            notices: OrdMap::new(),
            index: Index::default(),
        }
    }
}

/// What follows from the rest.
#[derive(Debug, Clone, Default)]
pub(super) struct Index {
    pub sessions_of: OrdSet<(UserName, SessionId)>,
    pub expiries: OrdSet<(u64, SessionId)>,
    pub groups_of: OrdSet<(UserName, GroupName)>,
    pub group_images: OrdSet<(GroupName, ImageId)>,
    pub subjects: OrdMap<(UserName, Subject), u64>,
}

impl FirstDirectory {
    pub(super) fn insert_session(&mut self, id: SessionId, session: Session) {
        self.index.sessions_of.insert((session.user.clone(), id));
        self.index.expiries.insert((session.expires_ms, id));
        self.sessions.insert(id, session);
    }

    pub(super) fn insert_image(&mut self, id: ImageId, image: Image) {
        self.index.group_images.extend(image.group_grants.keys().map(|group| (group.clone(), id)));
        self.images.insert(id, image);
    }

    pub(super) fn insert_group(&mut self, name: GroupName, group: Group) {
        self.index.groups_of.extend(group.members.keys().map(|member| (member.clone(), name.clone())));
        self.groups.insert(name, group);
    }

    /// The mailbox must exist.
    pub(super) fn insert_notice(&mut self, (user, number): (UserName, u64), posted: Posted) {
        self.mailboxes.entry(user.clone()).or_default().held += 1;
        self.index.subjects.insert((user.clone(), posted.notice.subject()), number);
        self.notices.insert((user, number), posted);
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct User {
    pub registered_ms: u64,
    pub key: PublicKey,
    pub password: Option<PasswordHash>,
    pub credentials: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Session {
    pub user: UserName,
    pub device: String,
    pub began_ms: u64,
    pub expires_ms: u64,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct WrappedKey {
    pub under: u32,
    /// Nonce, ciphertext and tag.
    pub sealed: ([u8; 12], [u8; 32], [u8; 16]),
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Media {
    Png,
    Jpeg,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Image {
    pub owner: UserName,
    pub key: WrappedKey,
    pub media: Media,
    pub length: u64,
    pub digest: [u8; 32],
    pub revision: u64,
    pub grants: BTreeMap<UserName, Grant>,
    pub owner_key: PublicKey,
    pub group_grants: BTreeMap<GroupName, Grant>,
    /// Title and description.
    pub about: Option<(String, String)>,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Grant {
    pub left: u32,
    pub used: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct View {
    pub viewer: UserName,
    pub at_ms: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Ask {
    pub views: u32,
    pub note: String,
    pub asked_ms: u64,
    #[serde(skip_deserializing)]
    pub known: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Role {
    Member,
    Admin,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Membership {
    pub role: Role,
    pub joined_ms: u64,
}

/// A request to join is the time at which it was made.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Group<Request = u64> {
    pub founded_ms: u64,
    pub members: BTreeMap<UserName, Membership>,
    pub requests: BTreeMap<UserName, Request>,
}

impl<Request> Group<Request> {
    pub fn admins(&self) -> Vec<UserName> {
        let admins = self.members.iter().filter(|(_, member)| member.role == Role::Admin);
        admins.map(|(name, _)| name.clone()).collect()
    }

    pub fn map_requests<T>(self, map: impl Fn(Request) -> T) -> Group<T> {
        let requests = self.requests.into_iter().map(|(user, request)| (user, map(request))).collect();
        Group { founded_ms: self.founded_ms, members: self.members, requests }
    }
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Mailbox {
    pub last: u64,
    /// The number of notices. The next format has the last acknowledged one here.
    pub held: u64,
    pub dropped: u64,
    pub last_dropped: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Posted {
    pub at_ms: u64,
    pub notice: Notice,
    #[serde(skip_deserializing)]
    pub known: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum Notice {
    Requested { image: ImageId, user: UserName, views: u32, note: String },
    Granted { image: ImageId, owner: UserName, views_left: u32 },
    Refused { image: ImageId, owner: UserName },
    Withdrawn { image: ImageId, owner: UserName },
    JoinRequested { group: GroupName, user: UserName },
    Joined { group: GroupName },
    JoinRefused { group: GroupName },
    Removed { group: GroupName },
    NowAdmin { group: GroupName },
}

/// A later notice about the same subject replaces an earlier one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Ask(ImageId, UserName),
    Grant(ImageId),
    Join(GroupName, UserName),
    Standing(GroupName),
}

impl Notice {
    pub fn subject(&self) -> Subject {
        match self {
            Self::Requested { image, user, .. } => Subject::Ask(*image, user.clone()),
            Self::Granted { image, .. } | Self::Refused { image, .. } | Self::Withdrawn { image, .. } => {
                Subject::Grant(*image)
            }
            Self::JoinRequested { group, user } => Subject::Join(group.clone(), user.clone()),
            Self::Joined { group }
            | Self::JoinRefused { group }
            | Self::Removed { group }
            | Self::NowAdmin { group } => Subject::Standing(group.clone()),
        }
    }
}
