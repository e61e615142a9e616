//! The records of a dump.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use veil_crypto::identity::{KeyNumber, PublicKey, WrappedKey};
use veil_types::{GroupName, ImageId, Media, UserName, codec};

use super::DumpCursor;
use crate::{Posted, Quotas, RegistrationPolicy, Role};

/// A record of a dump.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The settings of the cluster.
    Settings(SettingsRecord),
    /// A user.
    User(UserRecord),
    /// A group.
    Group(GroupRecord),
    /// An image whose permission blocks do not contain the hash of its body.
    Image(ImageRecord),
    /// An inbox.
    Inbox(InboxRecord),
    /// An image, and the hash of its body.
    Sealed(ImageRecord, Hex),
    /// The registration policy, if it was ever set.
    Registration(RegistrationPolicy),
}

impl Record {
    /// The start of the page after the one that ends with this record.
    pub fn next(&self) -> DumpCursor {
        match self {
            Self::Settings(_) | Self::Registration(_) => DumpCursor::Users(None),
            Self::User(record) => DumpCursor::Users(Some(record.user.clone())),
            Self::Group(record) => DumpCursor::Groups(Some(record.group.clone())),
            Self::Image(record) | Self::Sealed(record, _) => DumpCursor::Images(Some(record.image)),
            Self::Inbox(record) => DumpCursor::Inboxes(Some(record.user.clone())),
        }
    }

    /// The weight of the record in a page.
    pub fn weight(&self) -> u64 {
        let listed = match self {
            Self::Settings(_) | Self::Registration(_) => 0,
            Self::User(record) => record.blocked.len(),
            Self::Group(record) => record.members.len() + record.requests.len(),
            Self::Image(record) | Self::Sealed(record, _) => {
                let ImageRecord { grants, group_grants, views, requests, .. } = record;
                grants.len() + group_grants.len() + views.len() + requests.len()
            }
            Self::Inbox(record) => record.notices.len(),
        };
        listed as u64 + 1
    }

    /// Names the subject of the record.
    pub fn subject(&self) -> String {
        match self {
            Self::Settings(_) => "settings".to_owned(),
            Self::Registration(_) => "registration policy".to_owned(),
            Self::User(record) => format!("user {}", record.user),
            Self::Group(record) => format!("group {}", record.group),
            Self::Image(record) | Self::Sealed(record, _) => format!("image {}", record.image),
            Self::Inbox(record) => format!("inbox of {}", record.user),
        }
    }
}

/// The settings of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SettingsRecord {
    /// The number of the key-encryption key in use.
    pub wrapping_key: KeyNumber,
    /// The quotas, if they were ever set.
    pub quotas: Option<Quotas>,
}

/// A user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct UserRecord {
    pub user: UserName,
    /// When the user registered, in milliseconds since the Unix epoch.
    pub registered_ms: u64,
    /// The public key.
    pub key: Hex,
    /// Salt and argon2id hash of the password, if there is one.
    pub password_hash: Option<Hex>,
    /// How often the key or the password was changed.
    pub credentials: u64,
    /// The users whom this user has blocked, sorted by name.
    pub blocked: Vec<UserName>,
}

/// A group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct GroupRecord {
    pub group: GroupName,
    /// When the group was created, in milliseconds since the Unix epoch.
    pub founded_ms: u64,
    /// Sorted by name.
    pub members: Vec<GroupMemberRecord>,
    /// Requests to join, sorted by the names of the users.
    pub requests: Vec<JoinRecord>,
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct GroupMemberRecord {
    pub user: UserName,
    pub role: Role,
    /// When the user joined, in milliseconds since the Unix epoch.
    pub joined_ms: u64,
}

/// A request to join a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct JoinRecord {
    pub user: UserName,
    /// When the request was made, in milliseconds since the Unix epoch.
    pub asked_ms: u64,
    /// Whether an admin knows the user.
    pub known: bool,
}

/// An image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct ImageRecord {
    pub image: ImageId,
    pub owner: UserName,
    /// The owner's public key when the image was sealed.
    pub owner_key: Hex,
    pub title: String,
    pub description: String,
    /// The file format of the original.
    pub media: Media,
    /// The length of the original, in bytes.
    pub length: u64,
    /// The BLAKE3 hash of the original.
    pub digest: Hex,
    /// The number of the key-encryption key that wraps the content key.
    pub wrapped_under: KeyNumber,
    /// The wrapped content key: nonce, ciphertext, tag.
    pub wrapped_key: Hex,
    /// Increases with every view and every change of the grants.
    pub revision: u64,
    /// Grants of users, sorted by name.
    pub grants: Vec<GrantRecord<UserName>>,
    /// Grants of groups, sorted by name.
    pub group_grants: Vec<GrantRecord<GroupName>>,
    /// The latest views, oldest first.
    pub views: Vec<ViewRecord>,
    /// Open requests for views, sorted by user.
    pub requests: Vec<AskRecord>,
}

impl ImageRecord {
    /// The wrapped content key as in the log, if the digits are valid.
    pub fn key(&self) -> Option<WrappedKey> {
        let mut wrapped = codec::encode(&self.wrapped_under).ok()?;
        wrapped.extend(&self.wrapped_key.0);
        codec::decode(&wrapped).ok()
    }
}

/// A grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GrantRecord<Name> {
    /// The name of the user or the group.
    pub to: Name,
    /// The number of views left.
    pub left: u32,
    /// The number of views used.
    pub used: u64,
}

/// A view.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct ViewRecord {
    /// The number of the view, counted from 0 for each image.
    pub number: u64,
    pub viewer: UserName,
    /// The time of the view, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

/// A request for views.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct AskRecord {
    pub user: UserName,
    pub views: u32,
    /// The message to the owner.
    pub note: String,
    /// When the request was made, in milliseconds since the Unix epoch.
    pub asked_ms: u64,
    /// Whether the owner knows the user.
    pub known: bool,
}

/// An inbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct InboxRecord {
    pub user: UserName,
    /// The number of the latest notice.
    pub last: u64,
    /// All notices up to this number were acknowledged.
    pub read: u64,
    /// How many notices were dropped.
    pub dropped: u64,
    /// The highest number of a dropped notice.
    pub last_dropped: u64,
    /// The notices, sorted by number.
    pub notices: Vec<NoticeRecord>,
}

/// A notice.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct NoticeRecord {
    /// The number of the notice in the inbox.
    pub number: u64,
    pub posted: Posted,
}

/// Bytes that are written as hexadecimal digits.
#[derive(Clone, PartialEq, Eq)]
pub struct Hex(pub Vec<u8>);

impl fmt::Display for Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(&self.0))
    }
}

impl fmt::Debug for Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Password hashes do not belong in logs.
        write!(f, "Hex({} bytes)", self.0.len())
    }
}

impl Serialize for Hex {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Hex {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        let expected = |_| D::Error::custom("expected an even number of hexadecimal digits");
        hex::decode(text).map(Self).map_err(expected)
    }
}

/// The hexadecimal digits of a public key.
pub(crate) fn hex_of_key(key: &PublicKey) -> Hex {
    Hex(key.as_bytes().to_vec())
}
