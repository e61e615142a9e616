//! The state of the directory, and changes that several commands have in common.

mod albums;
pub(crate) mod answers;
mod barred;
mod crowd;
mod deletions;
mod devices;
mod ended_grants;
mod forgotten;
mod gather;
mod groups;
pub(crate) mod holds;
mod inbox;
mod index;
mod quotas;
mod sections;
mod sessions;
mod upkeep;
mod usage;
mod view_log;

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};

pub use self::answers::Pace;
pub use self::{
    answers::in_time,
    groups::{MAX_BLOCKED, MAX_KEEPERS},
    quotas::{QuotaStatus, Quotas},
    sections::{Export, Import, ImportError},
    upkeep::{CLEARED_AT_ONCE, MAX_WORK},
    usage::Usage,
};
pub(crate) use self::{
    answers::{Answers, Fingerprint, Payer},
    inbox::Notified,
    index::Index,
    upkeep::Work,
};
#[cfg(test)]
pub(crate) use self::{forgotten::Forgotten, sections::EarlierImage};
use veil_crypto::identity::{FIRST_KEY, InvitationId, KeyNumber, PublicKey, SessionId};
use veil_types::{GroupName, ImageId, RequestId, UserName};

use crate::{
    Ask, Group, Image, Mailbox, OpenInvitation, Posted, Refusal, RegistrationPolicy, Session, User, View,
    model::{
        album::AlbumId,
        device::{DeviceId, DeviceRecord},
        ended_grant::{EndedGrant, Grantee},
        restored::{BackedUp, Restored},
    },
};

/// The state of the directory. Clones are cheap because they share structure, so snapshots and hashes are made from a
/// clone while further commands are applied.
#[derive(Debug, Clone, PartialEq)]
pub struct Directory {
    pub(crate) cluster_version: u16,
    pub(crate) clock_ms: u64,
    /// The number of the key-encryption key that wraps new content keys.
    pub(crate) wrapping_key: KeyNumber,
    pub(crate) users: OrdMap<UserName, User>,
    /// Behind pointers, so that little is copied when the tree is shared with a snapshot, and the nodes of the tree
    /// waste little space.
    pub(crate) images: OrdMap<ImageId, Arc<Image>>,
    pub(crate) sessions: OrdMap<SessionId, Session>,
    pub(crate) devices: OrdMap<(UserName, DeviceId), DeviceRecord>,
    /// The sessions that devices have claimed.
    pub(crate) session_devices: OrdMap<SessionId, DeviceId>,
    /// The public keys of users' recovery codes.
    pub(crate) recovery_keys: OrdMap<UserName, PublicKey>,
    pub(crate) answers: Answers,
    pub(crate) groups: OrdMap<GroupName, Group>,
    /// The latest views of each image, with their numbers.
    pub(crate) views: OrdMap<(ImageId, u64), View>,
    /// Open requests for views, by owner, image and user.
    pub(crate) asks: OrdMap<(UserName, ImageId, UserName), Ask>,
    pub(crate) mailboxes: OrdMap<UserName, Mailbox>,
    /// Notices in inboxes, by user and number.
    pub(crate) notices: OrdMap<(UserName, u64), Posted>,
    /// `None` until quotas are set.
    pub(crate) quotas: Option<Quotas>,
    /// Users with those whom they have blocked.
    pub(crate) blocked: OrdSet<(UserName, UserName)>,
    /// `None` until a policy is set.
    pub(crate) registration: Option<RegistrationPolicy>,
    pub(crate) invitations: OrdMap<InvitationId, OpenInvitation>,
    /// Owners with their keepers.
    pub(crate) keepers: OrdSet<(UserName, UserName)>,
    /// Groups with the members whose images the others keep.
    pub(crate) keeper_groups: OrdSet<(GroupName, UserName)>,
    /// When the directory was restored from backups, so that devices can repeat what was lost.
    pub(crate) restores: OrdSet<Restored>,
    /// The times between two commands, each as the loss that it would be if a device had seen a command within it.
    pub(crate) gaps: OrdSet<Restored>,
    /// The last backup. It is in no dump, so a restored directory knows of none.
    pub(crate) backed_up: Option<BackedUp>,
    /// The owners whose photos are closed after a restore. They are in no dump: the next restore decides anew.
    pub(crate) holds: OrdMap<UserName, holds::Hold>,
    /// When a photo under each key-encryption key was last deleted, milliseconds since the Unix epoch. It is in no dump.
    pub(crate) last_deletions: OrdMap<KeyNumber, u64>,
    /// When each image that had bars was last deleted, or loaded from a dump, milliseconds since the Unix epoch.
    pub(crate) deleted_with_bars: OrdMap<ImageId, u64>,
    /// The same, the oldest first.
    pub(crate) bars_by_age: OrdSet<(u64, ImageId)>,
    /// The ids of albums, by owner and name.
    pub(crate) albums: OrdMap<(UserName, String), AlbumId>,
    pub(crate) ended_grants: OrdMap<(ImageId, Grantee), EndedGrant>,
    /// The names under which renamed photos were sealed, so that their files are still recognised.
    pub(crate) first_names: OrdMap<ImageId, String>,
    pub(crate) index: Index,
    /// The work of the last command.
    pub(crate) work: Work,
    /// The users whom the last command has notified.
    pub(crate) told: Notified,
    /// Users with their sessions. Follows from `sessions`.
    pub(crate) sessions_by_user: OrdSet<(UserName, SessionId)>,
    /// Sessions, sorted by when they expire. Follows from `sessions`.
    pub(crate) sessions_by_expiry: OrdSet<(u64, SessionId)>,
}

impl Default for Directory {
    fn default() -> Self {
        Self {
            cluster_version: 1,
            clock_ms: 0,
            wrapping_key: FIRST_KEY,
            users: OrdMap::new(),
            images: OrdMap::new(),
            sessions: OrdMap::new(),
            devices: OrdMap::new(),
            session_devices: OrdMap::new(),
            recovery_keys: OrdMap::new(),
            answers: Answers::default(),
            groups: OrdMap::new(),
            views: OrdMap::new(),
            asks: OrdMap::new(),
            mailboxes: OrdMap::new(),
            notices: OrdMap::new(),
            quotas: None,
            blocked: OrdSet::new(),
            registration: None,
            invitations: OrdMap::new(),
            keepers: OrdSet::new(),
            keeper_groups: OrdSet::new(),
            restores: OrdSet::new(),
            gaps: OrdSet::new(),
            backed_up: None,
            holds: OrdMap::new(),
            last_deletions: OrdMap::new(),
            deleted_with_bars: OrdMap::new(),
            bars_by_age: OrdSet::new(),
            albums: OrdMap::new(),
            ended_grants: OrdMap::new(),
            first_names: OrdMap::new(),
            index: Index::default(),
            work: Work::default(),
            told: Notified::default(),
            sessions_by_user: OrdSet::new(),
            sessions_by_expiry: OrdSet::new(),
        }
    }
}

impl Directory {
    /// Whether the directory remembers an answer to this request. A retry gets the same answer, and changes nothing.
    pub fn has_answered(&self, request: RequestId) -> bool {
        self.answers.contains(request)
    }

    /// The directory's clock: the latest time that a leader has written to the log, unless an operator has
    /// [set](crate::SetClock) it since then. In milliseconds since the Unix epoch.
    pub fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    /// If new requests from this time are refused, returns until when, in milliseconds since the Unix epoch. This
    /// happens after a clock that was ahead was set back.
    pub fn refused_until(&self, now_ms: u64) -> Option<u64> {
        self.answers.refused_until(now_ms)
    }

    /// The number of the key-encryption key that wraps new content keys.
    pub fn wrapping_key(&self) -> KeyNumber {
        self.wrapping_key
    }

    /// Whether the cluster was just founded: it has its first version, no users and no registration policy.
    pub fn is_new(&self) -> bool {
        self.cluster_version == 1 && self.users.is_empty() && self.registration.is_none()
    }

    /// The number of records that the last command has touched; at most [`MAX_WORK`], except when operators restore
    /// records, or owners change many photos at once.
    pub fn work(&self) -> u64 {
        self.work.done()
    }

    /// The users whom the last command has notified.
    pub fn told(&self) -> &[UserName] {
        self.told.users()
    }

    /// Builds the index, except what follows from the sessions.
    fn make_index(&self) -> Index {
        let mut index = Index::gather(&self.images, &self.views);
        self.charge_albums(&mut index);
        for (name, user) in &self.users {
            index.accounts.charge(name, Usage::of_user(name, user));
        }
        for (user, _) in self.devices.keys() {
            index.accounts.charge(user, Usage::of_device());
        }
        for user in self.recovery_keys.keys() {
            index.accounts.charge(user, Usage::of_recovery_key());
        }
        for (name, group) in &self.groups {
            group.members.iter().for_each(|(user, member)| index.add_member(name, user, *member));
            group.requests.iter().for_each(|(user, request)| index.add_join(name, user, *request));
            if group.has_ended() {
                index.ended.insert(name.clone());
            }
        }
        for (key, ask) in &self.asks {
            index.add_ask(key, ask);
            let (owner, image, _) = key;
            if !self.images.contains_key(image) {
                index.withdrawn.insert(*image, owner.clone());
            }
        }
        for ((user, number), posted) in &self.notices {
            index.add_notice(user, *number, posted);
            if self.mailboxes.get(user).is_some_and(|mailbox| *number <= mailbox.read) {
                index.read.insert(user.clone());
            }
        }
        for (user, _) in &self.blocked {
            index.accounts.charge(user, Usage::of_block());
        }
        let owners = self.keepers.iter().map(|(user, _)| user);
        for user in owners.chain(self.keeper_groups.iter().map(|(_, user)| user)) {
            index.accounts.charge(user, Usage::of_keepers(1));
        }
        for (id, invitation) in &self.invitations {
            index.add_invitation(*id, invitation);
        }
        index
    }

    pub(crate) fn known_user(&self, user: &UserName) -> Result<&User, Refusal> {
        self.users.get(user).ok_or_else(|| Refusal::UnknownUser { user: user.clone() })
    }

    /// The name of a user as stored in the directory, so that all records share one text.
    pub(crate) fn known_name(&self, user: &UserName) -> Result<UserName, Refusal> {
        let known = self.users.get_key_value(user).map(|(name, _)| name.clone());
        known.ok_or_else(|| Refusal::UnknownUser { user: user.clone() })
    }

    pub(crate) fn image_mut(&mut self, image: ImageId) -> Result<&mut Image, Refusal> {
        self.images.get_mut(&image).map(Arc::make_mut).ok_or(Refusal::UnknownImage { image })
    }
}
