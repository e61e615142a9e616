//! The directory as human-readable records, for backups. Sessions and the deduplication cache are left out, and
//! `extension::dump` has further kinds of records.
//!
//! In JSON, this is version [`DUMP_VERSION`] of the format. Content keys are wrapped with the cluster's key-encryption
//! key, as in the log, and passwords are hashed. So a dump contains no plain secrets.

mod load;
mod record;

use std::ops::Bound::{Excluded, Unbounded};

use serde::{Deserialize, Serialize};

use self::record::hex_of_key;
pub use self::record::{
    AskRecord, GrantRecord, GroupMemberRecord, GroupRecord, Hex, ImageRecord, InboxRecord, JoinRecord,
    NoticeRecord, Record, SettingsRecord, UserRecord, ViewRecord,
};
use veil_crypto::seal::BodyHash;
use veil_types::{
    GroupName, ImageId, StoredFormat, UserName,
    codec::{self, CodecError},
};

use crate::{Ask, Directory, Grant, Group, Image, MAX_NOTICES, PAGE_LIMIT, User, View};

/// The version of the format.
pub const DUMP_VERSION: u32 = 4;
/// The oldest readable version. Version 2 added quotas and blocked users, 3 the hash of the body, 4 the registration policy.
pub const FIRST_DUMP_VERSION: u32 = 1;
/// The versions of dumps.
pub const DUMP_FORMAT: StoredFormat =
    StoredFormat { name: "dump", oldest: FIRST_DUMP_VERSION, written: DUMP_VERSION };
/// The maximum number of records in a page, and in one [`Restore`](crate::Restore).
pub const MAX_RECORDS: usize = PAGE_LIMIT / 2;
/// The maximum weight of the records in a page, and in one [`Restore`](crate::Restore). Each record counts 1, and so
/// does each item in its lists. Every record within the limits of the directory fits.
pub const MAX_WEIGHT: u64 = 2 * MAX_NOTICES;

/// The start of a page of records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DumpCursor {
    /// The cluster's settings, which come first.
    Settings,
    /// The first user after this one.
    Users(Option<UserName>),
    /// The first group after this one.
    Groups(Option<GroupName>),
    /// The first image after this one.
    Images(Option<ImageId>),
    /// The first inbox after this one.
    Inboxes(Option<UserName>),
}

impl Directory {
    /// Returns a page of at most [`MAX_RECORDS`] records with a total weight of at most [`MAX_WEIGHT`]. If it is empty,
    /// continue with the next kind of record.
    ///
    /// # Errors
    /// If a record cannot be encoded, which does not happen in practice.
    pub fn dump(&self, from: &DumpCursor) -> Result<Vec<Record>, CodecError> {
        let records: Box<dyn Iterator<Item = Result<Record, CodecError>>> = match from {
            DumpCursor::Settings => {
                let settings = [Record::Settings(self.settings_record())];
                Box::new(settings.into_iter().chain(self.registration.map(Record::Registration)).map(Ok))
            }
            DumpCursor::Users(after) => {
                let users = self.users.range((bound(after), Unbounded));
                Box::new(users.map(|(name, user)| self.user_record(name, user).map(Record::User)))
            }
            DumpCursor::Groups(after) => {
                let groups = self.groups.range((bound(after), Unbounded));
                let groups = groups.filter(|(_, group)| !group.has_ended());
                Box::new(groups.map(|(name, group)| Ok(Record::Group(group_record(name, group)))))
            }
            DumpCursor::Images(after) => {
                let images = self.images.range((bound(after), Unbounded));
                Box::new(images.map(|(id, image)| self.record_of_image(*id, image)))
            }
            DumpCursor::Inboxes(after) => {
                let inboxes = self.mailboxes.range((bound(after), Unbounded));
                Box::new(inboxes.filter_map(|(name, _)| Some(Ok(Record::Inbox(self.inbox_record(name)?)))))
            }
        };
        let (mut page, mut weight) = (Vec::new(), 0);
        for record in records {
            let record = record?;
            weight += record.weight();
            if page.len() == MAX_RECORDS || (weight > MAX_WEIGHT && !page.is_empty()) {
                break;
            }
            page.push(record);
        }
        Ok(page)
    }

    /// The existing record about the same thing.
    pub(crate) fn present(&self, record: &Record) -> Result<Option<Record>, CodecError> {
        Ok(match record {
            Record::Settings(_) => Some(Record::Settings(self.settings_record())),
            Record::Registration(_) => self.registration.map(Record::Registration),
            Record::User(UserRecord { user, .. }) => {
                self.users.get(user).map(|known| self.user_record(user, known)).transpose()?.map(Record::User)
            }
            Record::Group(GroupRecord { group, .. }) => {
                self.group(group).map(|known| Record::Group(group_record(group, known)))
            }
            Record::Image(ImageRecord { image, .. }) | Record::Sealed(ImageRecord { image, .. }, _) => {
                self.images.get(image).map(|known| self.record_of_image(*image, known)).transpose()?
            }
            Record::Inbox(InboxRecord { user, .. }) => self.inbox_record(user).map(Record::Inbox),
        })
    }

    fn user_record(&self, name: &UserName, user: &User) -> Result<UserRecord, CodecError> {
        Ok(UserRecord {
            user: name.clone(),
            registered_ms: user.registered_ms,
            key: hex_of_key(&user.key),
            password_hash: user.password.as_ref().map(codec::encode).transpose()?.map(Hex),
            credentials: user.credentials,
            blocked: self.blocked(name),
        })
    }

    fn settings_record(&self) -> SettingsRecord {
        SettingsRecord { wrapping_key: self.wrapping_key, quotas: self.quotas }
    }

    fn record_of_image(&self, id: ImageId, image: &Image) -> Result<Record, CodecError> {
        let record = self.image_record(id, image)?;
        Ok(match image.body {
            Some(BodyHash(hash)) => Record::Sealed(record, Hex(hash.to_vec())),
            None => Record::Image(record),
        })
    }

    fn image_record(&self, id: ImageId, image: &Image) -> Result<ImageRecord, CodecError> {
        let about = image.about.as_deref().cloned().unwrap_or_default();
        let views = self.views_of(id).map(|(&(_, number), View { viewer, at_ms })| ViewRecord {
            number,
            viewer: viewer.clone(),
            at_ms: *at_ms,
        });
        let asks =
            self.asks_for(&image.owner, id).map(|(user, Ask { views, note, asked_ms, known })| AskRecord {
                user: user.clone(),
                views: *views,
                note: note.clone(),
                asked_ms: *asked_ms,
                known: *known,
            });
        let of_groups = image.group_grants.iter().filter(|(group, _)| self.group(group).is_some());
        Ok(ImageRecord {
            image: id,
            owner: image.owner.clone(),
            owner_key: hex_of_key(&image.owner_key),
            title: about.title,
            description: about.description,
            media: image.media,
            length: image.length,
            digest: Hex(image.digest.to_vec()),
            wrapped_under: image.key.under,
            wrapped_key: Hex(image.key.to_bytes()),
            revision: image.revision,
            grants: image.grants.iter().map(grant_record).collect(),
            group_grants: of_groups.map(grant_record).collect(),
            views: views.collect(),
            requests: asks.collect(),
        })
    }

    fn inbox_record(&self, user: &UserName) -> Option<InboxRecord> {
        let mailbox = self.mailboxes.get(user)?;
        let notices = self.notices_of(user, self.first_unread(user));
        let notices = notices.map(|(number, posted)| NoticeRecord { number, posted: posted.clone() });
        Some(InboxRecord {
            user: user.clone(),
            last: mailbox.last,
            read: mailbox.read,
            dropped: mailbox.dropped,
            last_dropped: mailbox.last_dropped,
            notices: notices.collect(),
        })
    }
}

fn bound<T: Clone>(after: &Option<T>) -> std::ops::Bound<T> {
    after.clone().map_or(Unbounded, Excluded)
}

fn group_record(name: &GroupName, group: &Group) -> GroupRecord {
    let members = group.members.iter().map(|(user, member)| GroupMemberRecord {
        user: user.clone(),
        role: member.role,
        joined_ms: member.joined_ms,
    });
    let requests = group.requests.iter();
    let requests = requests.map(|(user, request)| JoinRecord {
        user: user.clone(),
        asked_ms: request.asked_ms,
        known: request.known,
    });
    GroupRecord {
        group: name.clone(),
        founded_ms: group.founded_ms,
        members: members.collect(),
        requests: requests.collect(),
    }
}

fn grant_record<Name: Clone>((name, grant): (&Name, &Grant)) -> GrantRecord<Name> {
    GrantRecord { to: name.clone(), left: grant.left, used: grant.used }
}
