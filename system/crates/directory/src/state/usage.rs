//! The size of each user's records. It is updated with every change, and recounted only when a snapshot is read.
//!
//! A record counts for roughly the memory that it needs, including its index entries, plus the length of its texts. The
//! user who caused it pays: the owner for an image, its grants and its log of views; the requester for a request and
//! the notice about it; a member for the membership. The reader only pays for notices without a sender.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use veil_types::{GroupName, UserName};

use crate::{About, Ask, Image, Notice, Quota, Session, User};

/// An image without grants, bytes.
const IMAGE: u64 = 256;
/// A grant of one user or group, bytes. It also covers why the grant has ended, because revoking must need no space.
const GRANT: u64 = 64;
/// A view in the log of an image, bytes.
const VIEW: u64 = 96;
/// An album, or an earlier title of an image, without its text, bytes.
const TEXT: u64 = 64;
const USER: u64 = 256;
const PASSWORD: u64 = 48;
const SESSION: u64 = 256;
/// A device with the longest name, bytes.
const DEVICE: u64 = 256;
const RECOVERY_KEY: u64 = 64;
const ASK: u64 = 256;
const NOTICE: u64 = 320;
/// The membership of a user in a group, bytes. It also covers the group, which has at least one member.
const MEMBERSHIP: u64 = 256;
const JOIN_REQUEST: u64 = 256;
const BLOCK: u64 = 64;
const INVITATION: u64 = 256;
const KEEPER: u64 = 64;

/// How much the records of a user take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Usage {
    pub images: u32,
    /// Groups with the user as a member.
    pub groups: u32,
    /// Open requests of the user, for views and to join groups.
    pub requests: u32,
    /// Users whom the user has blocked.
    pub blocked: u32,
    /// The size of all records, in bytes.
    pub bytes: u64,
}

impl Usage {
    /// The used part of a quota of one user; `None` for quotas of the whole cluster.
    pub fn used(&self, quota: Quota) -> Option<u64> {
        match quota {
            Quota::ImagesPerUser => Some(u64::from(self.images)),
            Quota::GroupsPerUser => Some(u64::from(self.groups)),
            Quota::RequestsPerUser => Some(u64::from(self.requests)),
            Quota::BytesPerUser => Some(self.bytes),
            Quota::ImagesToStranger | Quota::Users | Quota::Bytes | Quota::AnswerBytes => None,
        }
    }

    pub(crate) fn bytes(bytes: u64) -> Self {
        Self { bytes, ..Self::default() }
    }

    pub(crate) fn of_user(name: &UserName, user: &User) -> Self {
        let password = if user.password.is_some() { PASSWORD } else { 0 };
        Self::bytes(USER + name.as_str().len() as u64 + password)
    }

    pub(crate) fn of_session(session: &Session) -> Self {
        Self::bytes(SESSION + session.device.len() as u64)
    }

    pub(crate) fn of_device() -> Self {
        Self::bytes(DEVICE)
    }

    pub(crate) fn of_recovery_key() -> Self {
        Self::bytes(RECOVERY_KEY)
    }

    pub(crate) fn of_image(image: &Image) -> Self {
        let about = image.about.as_ref().map_or(0, |about| about.title.len() + about.description.len());
        let grants = (image.grants.len() + image.group_grants.len()) as u64;
        Self { images: 1, bytes: IMAGE + grants * GRANT + about as u64, ..Self::default() }
    }

    pub(crate) fn of_grant() -> Self {
        Self::bytes(GRANT)
    }

    pub(crate) fn of_name(name: &str) -> Self {
        Self::bytes(TEXT + name.len() as u64)
    }

    pub(crate) fn of_about(about: &About) -> Self {
        Self::bytes(TEXT + (about.title.len() + about.description.len()) as u64)
    }

    pub(crate) fn of_view() -> Self {
        Self::of_views(1)
    }

    pub(crate) fn of_views(count: usize) -> Self {
        Self::bytes(VIEW * count as u64)
    }

    pub(crate) fn of_ask(ask: &Ask) -> Self {
        Self { requests: 1, bytes: ASK + ask.note.len() as u64, ..Self::default() }
    }

    pub(crate) fn of_join_request() -> Self {
        Self { requests: 1, bytes: JOIN_REQUEST, ..Self::default() }
    }

    pub(crate) fn of_membership(group: &GroupName) -> Self {
        Self { groups: 1, bytes: MEMBERSHIP + group.as_str().len() as u64, ..Self::default() }
    }

    pub(crate) fn of_notice(notice: &Notice) -> Self {
        let note = match notice {
            Notice::Requested { note, .. } => note.len(),
            _ => 0,
        };
        Self::bytes(NOTICE + note as u64)
    }

    pub(crate) fn of_block() -> Self {
        Self { blocked: 1, bytes: BLOCK, ..Self::default() }
    }

    pub(crate) fn of_keepers(count: usize) -> Self {
        Self::bytes(KEEPER * count as u64)
    }

    pub(crate) fn of_invitation() -> Self {
        Self::bytes(INVITATION)
    }

    pub(crate) fn plus(self, more: Self) -> Self {
        Self {
            images: self.images.saturating_add(more.images),
            groups: self.groups.saturating_add(more.groups),
            requests: self.requests.saturating_add(more.requests),
            blocked: self.blocked.saturating_add(more.blocked),
            bytes: self.bytes.saturating_add(more.bytes),
        }
    }

    pub(crate) fn minus(self, less: Self) -> Self {
        Self {
            images: self.images.saturating_sub(less.images),
            groups: self.groups.saturating_sub(less.groups),
            requests: self.requests.saturating_sub(less.requests),
            blocked: self.blocked.saturating_sub(less.blocked),
            bytes: self.bytes.saturating_sub(less.bytes),
        }
    }
}

/// The size of all users' records.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Accounts {
    users: OrdMap<UserName, Usage>,
    bytes: u64,
}

impl Accounts {
    pub(crate) fn of(&self, user: &UserName) -> Usage {
        self.users.get(user).copied().unwrap_or_default()
    }

    /// The total size, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn charge(&mut self, user: &UserName, more: Usage) {
        self.bytes += more.bytes;
        match self.users.get_mut(user) {
            Some(usage) => *usage = usage.plus(more),
            None => drop(self.users.insert(user.clone(), more)),
        }
    }

    /// Takes back what was charged. If that is more than was charged, there is a bug, and tests stop here. In
    /// production the result is 0: all nodes apply the same entries, so a panic would stop all of them, again and
    /// again.
    pub(crate) fn release(&mut self, user: &UserName, less: Usage) {
        debug_assert_eq!(less.minus(self.of(user)), Usage::default(), "{user} was not charged for this");
        debug_assert!(self.bytes >= less.bytes, "{less:?} was never charged");
        self.bytes = self.bytes.saturating_sub(less.bytes);
        let Some(usage) = self.users.get_mut(user) else { return };
        *usage = usage.minus(less);
        if *usage == Usage::default() {
            self.users.remove(user);
        }
    }
}
