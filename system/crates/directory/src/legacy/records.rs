//! The records of dump 1, which are also in the log if a dump was loaded. Bytes are hexadecimal digits. Fields that are not
//! deserialised were added by dump 2, and get their default.

use serde::{Deserialize, Serialize};
use veil_types::{GroupName, ImageId, UserName};

use super::state::{Media, Posted, Role};

/// Rewrites a dump of version 1 as one of version 2.
pub(crate) fn dump_as_version_2(json: &[u8]) -> serde_json::Result<Vec<u8>> {
    serde_json::to_vec(&Dump { version: 2, ..serde_json::from_slice(json)? })
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Dump {
    pub version: u32,
    pub taken_ms: u64,
    pub settings: SettingsRecord,
    pub users: Vec<UserRecord>,
    pub groups: Vec<GroupRecord>,
    pub images: Vec<ImageRecord>,
    pub inboxes: Vec<InboxRecord>,
    pub consistent: bool,
}

#[derive(Debug, PartialEq, Deserialize)]
pub(super) enum Record {
    Settings(SettingsRecord),
    User(UserRecord),
    Group(GroupRecord),
    Image(Box<ImageRecord>),
    Inbox(InboxRecord),
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SettingsRecord {
    pub wrapping_key: u32,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct UserRecord {
    pub user: UserName,
    pub registered_ms: u64,
    pub key: String,
    pub password_hash: Option<String>,
    pub credentials: u64,
    #[serde(skip_deserializing)]
    pub blocked: Vec<UserName>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct GroupRecord {
    pub group: GroupName,
    pub founded_ms: u64,
    pub members: Vec<MemberRecord>,
    pub requests: Vec<JoinRecord>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MemberRecord {
    pub user: UserName,
    pub role: Role,
    pub joined_ms: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct JoinRecord {
    pub user: UserName,
    pub asked_ms: u64,
    #[serde(skip_deserializing)]
    pub known: bool,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ImageRecord {
    pub image: ImageId,
    pub owner: UserName,
    pub owner_key: String,
    pub title: String,
    pub description: String,
    pub media: Media,
    pub length: u64,
    pub digest: String,
    pub wrapped_under: u32,
    pub wrapped_key: String,
    pub revision: u64,
    pub grants: Vec<GrantRecord<UserName>>,
    pub group_grants: Vec<GrantRecord<GroupName>>,
    pub views: Vec<ViewRecord>,
    pub requests: Vec<AskRecord>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct GrantRecord<Name> {
    pub to: Name,
    pub left: u32,
    pub used: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ViewRecord {
    pub number: u64,
    pub viewer: UserName,
    pub at_ms: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AskRecord {
    pub user: UserName,
    pub views: u32,
    pub note: String,
    pub asked_ms: u64,
    #[serde(skip_deserializing)]
    pub known: bool,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct InboxRecord {
    pub user: UserName,
    pub last: u64,
    #[serde(skip_deserializing)]
    pub read: u64,
    pub dropped: u64,
    pub last_dropped: u64,
    pub notices: Vec<NoticeRecord>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NoticeRecord {
    pub number: u64,
    pub posted: Posted,
}
