//! Data that follows from the rest of the directory, for quick searches and counts. It is not stored, but rebuilt when
//! a snapshot is read.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use veil_crypto::identity::InvitationId;
use veil_types::{GroupName, ImageId, UserName};

use super::{
    crowd::{Crowd, Entry},
    gather::Gathering,
    groups::Ties,
    sections::insert_packed,
    usage::{Accounts, Usage},
};
use crate::{
    Ask, Image, JoinRequest, Membership, OpenInvitation, Posted, Role, Topic, View,
    model::album::{Key, key_of},
};

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Index {
    /// Owners with their images.
    pub owned: OrdSet<(UserName, ImageId)>,
    /// Users with the images that they were ever granted directly.
    pub granted: OrdSet<(UserName, ImageId)>,
    /// Images by their owner and the name of their album.
    pub by_album: OrdSet<(Key, ImageId)>,
    /// Images by their owner and the hash of their original.
    pub by_digest: OrdSet<(Key, ImageId)>,
    /// What owners have granted to other users.
    ties: OrdMap<(UserName, UserName), Ties>,
    /// Groups with the images that were granted to them. Images without views left (`true`) are separate from the
    /// others.
    pub group_images: OrdSet<(GroupName, bool, ImageId)>,
    /// The number of these images per group.
    group_sizes: OrdMap<GroupName, u64>,
    /// Users with their groups.
    pub groups_of: OrdSet<(UserName, GroupName)>,
    /// Groups with their members, sorted by when these joined.
    members: OrdSet<(GroupName, u64, UserName)>,
    admins: OrdSet<(GroupName, UserName)>,
    /// Open requests to join groups.
    pub joins: Crowd<GroupName, u64>,
    /// Open requests for views, by owner.
    pub asks: Crowd<UserName, (u64, u128)>,
    /// Notices in inboxes, by sender.
    pub inbox: Crowd<UserName, u64>,
    /// The number of the notice about each topic.
    pub topics: OrdMap<(UserName, Topic), u64>,
    /// Groups without members, which are being deleted.
    pub ended: OrdSet<GroupName>,
    /// Withdrawn images that still have requests, with their owners.
    pub withdrawn: OrdMap<ImageId, UserName>,
    /// Users with acknowledged notices that still exist.
    pub read: OrdSet<UserName>,
    /// Users with the invitations that they have created.
    pub invited: OrdSet<(UserName, InvitationId)>,
    /// Invitations, sorted by when they expire.
    pub invitations_by_expiry: OrdSet<(u64, InvitationId)>,
    pub accounts: Accounts,
}

impl Index {
    /// Builds the part that follows from the images and their views.
    pub fn gather(images: &OrdMap<ImageId, Arc<Image>>, views: &OrdMap<(ImageId, u64), View>) -> Self {
        let mut gathering = Gathering::default();
        let mut index = Self::default();
        for (id, image) in images {
            gathering.add_image(*id, image);
            index.add_groups_of(*id, image);
            index.enter_album(*id, image);
        }
        let mut digests: Vec<_> =
            images.iter().map(|(id, image)| (key_of(&image.owner, image.digest), *id)).collect();
        digests.sort_unstable();
        insert_packed(digests, |entry| {
            index.by_digest.insert(entry);
        });
        let mut views = views.keys().map(|(id, _)| *id).peekable();
        while let Some(id) = views.next() {
            let count = 1 + std::iter::from_fn(|| views.next_if_eq(&id)).count();
            if let Some(image) = images.get(&id) {
                gathering.add_views(&image.owner, count);
            }
        }
        let gathered = gathering.finish();
        Self {
            owned: gathered.owned,
            granted: gathered.granted,
            ties: gathered.ties,
            accounts: gathered.accounts,
            ..index
        }
    }

    pub fn add_image(&mut self, id: ImageId, image: &Image) {
        self.owned.insert((image.owner.clone(), id));
        self.by_digest.insert((key_of(&image.owner, image.digest), id));
        self.enter_album(id, image);
        for (viewer, grant) in image.grants.iter() {
            self.granted.insert((viewer.clone(), id));
            self.tie(&image.owner, viewer, |ties| ties.add(grant.used > 0));
        }
        self.add_groups_of(id, image);
        self.accounts.charge(&image.owner, Usage::of_image(image));
    }

    pub fn enter_album(&mut self, id: ImageId, image: &Image) {
        if let Some(album) = image.album() {
            self.by_album.insert((key_of(&image.owner, album), id));
        }
    }

    pub fn leave_album(&mut self, id: ImageId, image: &Image) {
        if let Some(album) = image.album() {
            self.by_album.remove(&(key_of(&image.owner, album), id));
        }
    }

    /// The images with a key in a set.
    pub fn images_with(set: &OrdSet<(Key, ImageId)>, key: Key) -> impl DoubleEndedIterator<Item = ImageId> {
        set.range((key, ImageId(0))..=(key, ImageId(u128::MAX))).map(|(_, id)| *id)
    }

    fn add_groups_of(&mut self, id: ImageId, image: &Image) {
        for (group, grant) in image.group_grants.iter() {
            self.add_group_image(group, grant.left == 0, id);
        }
    }

    pub fn remove_image(&mut self, id: ImageId, image: &Image) {
        self.owned.remove(&(image.owner.clone(), id));
        self.by_digest.remove(&(key_of(&image.owner, image.digest), id));
        self.leave_album(id, image);
        for (viewer, grant) in image.grants.iter() {
            self.granted.remove(&(viewer.clone(), id));
            self.tie(&image.owner, viewer, |ties| ties.remove(grant.used > 0));
        }
        for (group, grant) in image.group_grants.iter() {
            self.remove_group_image(group, grant.left == 0, id);
        }
        self.accounts.release(&image.owner, Usage::of_image(image));
    }

    /// Notes that an image was granted to a user for the first time.
    pub fn add_grant(&mut self, owner: &UserName, viewer: &UserName, id: ImageId) {
        self.granted.insert((viewer.clone(), id));
        self.tie(owner, viewer, |ties| ties.images += 1);
        self.accounts.charge(owner, Usage::of_grant());
    }

    /// Notes that a user has opened an image for the first time.
    pub fn add_opened(&mut self, owner: &UserName, viewer: &UserName) {
        self.tie(owner, viewer, |ties| ties.opened += 1);
    }

    fn tie(&mut self, owner: &UserName, viewer: &UserName, change: impl FnOnce(&mut Ties)) {
        let key = (owner.clone(), viewer.clone());
        let mut ties = self.ties.get(&key).copied().unwrap_or_default();
        change(&mut ties);
        match ties == Ties::default() {
            true => drop(self.ties.remove(&key)),
            false => drop(self.ties.insert(key, ties)),
        }
    }

    /// How many images an owner has granted to a user.
    pub fn granted_to(&self, owner: &UserName, viewer: &UserName) -> u64 {
        self.ties.get(&(owner.clone(), viewer.clone())).map_or(0, |ties| u64::from(ties.images))
    }

    /// Whether `user` has granted an image to `other`, or opened one of theirs.
    pub fn has_dealt_with(&self, user: &UserName, other: &UserName) -> bool {
        let opened = || self.ties.get(&(other.clone(), user.clone())).is_some_and(|ties| ties.opened > 0);
        self.granted_to(user, other) > 0 || opened()
    }

    pub fn add_group_image(&mut self, group: &GroupName, used_up: bool, id: ImageId) {
        self.group_images.insert((group.clone(), used_up, id));
        *self.group_sizes.entry(group.clone()).or_default() += 1;
    }

    pub fn remove_group_image(&mut self, group: &GroupName, used_up: bool, id: ImageId) {
        if self.group_images.remove(&(group.clone(), used_up, id)).is_none() {
            return;
        }
        match self.group_sizes.get_mut(group) {
            Some(size) if *size > 1 => *size -= 1,
            _ => drop(self.group_sizes.remove(group)),
        }
    }

    /// Notes whether a group has used up its views of an image.
    pub fn set_group_image(&mut self, group: &GroupName, id: ImageId, used_up: bool) {
        self.group_images.remove(&(group.clone(), !used_up, id));
        self.group_images.insert((group.clone(), used_up, id));
    }

    /// How many images were granted to a group.
    pub fn group_size(&self, group: &GroupName) -> u64 {
        self.group_sizes.get(group).copied().unwrap_or_default()
    }

    pub fn add_member(&mut self, group: &GroupName, user: &UserName, member: Membership) {
        self.groups_of.insert((user.clone(), group.clone()));
        self.members.insert((group.clone(), member.joined_ms, user.clone()));
        self.set_role(group, user, member.role);
        self.accounts.charge(user, Usage::of_membership(group));
    }

    pub fn remove_member(&mut self, group: &GroupName, user: &UserName, member: Membership) {
        self.groups_of.remove(&(user.clone(), group.clone()));
        self.members.remove(&(group.clone(), member.joined_ms, user.clone()));
        self.set_role(group, user, Role::Member);
        self.accounts.release(user, Usage::of_membership(group));
    }

    pub fn set_role(&mut self, group: &GroupName, user: &UserName, role: Role) {
        let admin = (group.clone(), user.clone());
        match role {
            Role::Admin => drop(self.admins.insert(admin)),
            Role::Member => drop(self.admins.remove(&admin)),
        }
    }

    /// The admins of a group, sorted by name; at most [`MAX_ADMINS`](crate::MAX_ADMINS).
    pub fn admins(&self, group: &GroupName) -> impl Iterator<Item = &UserName> + use<'_> {
        let (first, last) = UserName::bounds();
        self.admins.range((group.clone(), first)..=(group.clone(), last)).map(|(_, name)| name)
    }

    /// The longest-standing member; among several, the first by name.
    pub fn eldest(&self, group: &GroupName) -> Option<&UserName> {
        let from = (group.clone(), 0, UserName::bounds().0);
        let (found, _, name) = self.members.range(from..).next()?;
        (found == group).then_some(name)
    }

    pub fn add_join(&mut self, group: &GroupName, user: &UserName, request: JoinRequest) {
        let JoinRequest { asked_ms: at, known } = request;
        self.joins.add(group, Entry { known, sender: user.clone(), at });
        self.accounts.charge(user, Usage::of_join_request());
    }

    pub fn remove_join(&mut self, group: &GroupName, user: &UserName, request: JoinRequest) {
        let JoinRequest { asked_ms: at, known } = request;
        self.joins.remove(group, Entry { known, sender: user.clone(), at });
        self.accounts.release(user, Usage::of_join_request());
    }

    pub fn add_ask(&mut self, (owner, image, user): &(UserName, ImageId, UserName), ask: &Ask) {
        let at = (ask.asked_ms, image.0);
        self.asks.add(owner, Entry { known: ask.known, sender: user.clone(), at });
        self.accounts.charge(user, Usage::of_ask(ask));
    }

    pub fn remove_ask(&mut self, (owner, image, user): &(UserName, ImageId, UserName), ask: &Ask) {
        let at = (ask.asked_ms, image.0);
        self.asks.remove(owner, Entry { known: ask.known, sender: user.clone(), at });
        self.accounts.release(user, Usage::of_ask(ask));
    }

    pub fn add_notice(&mut self, reader: &UserName, number: u64, posted: &Posted) {
        let sender = posted.notice.sender().unwrap_or(reader).clone();
        self.topics.insert((reader.clone(), posted.notice.topic()), number);
        self.accounts.charge(&sender, Usage::of_notice(&posted.notice));
        self.inbox.add(reader, Entry { known: posted.known, sender, at: number });
    }

    pub fn remove_notice(&mut self, reader: &UserName, number: u64, posted: &Posted) {
        let sender = posted.notice.sender().unwrap_or(reader).clone();
        self.topics.remove(&(reader.clone(), posted.notice.topic()));
        self.accounts.release(&sender, Usage::of_notice(&posted.notice));
        self.inbox.remove(reader, Entry { known: posted.known, sender, at: number });
    }

    pub fn add_invitation(&mut self, id: InvitationId, invitation: &OpenInvitation) {
        self.invited.insert((invitation.inviter.clone(), id));
        self.invitations_by_expiry.insert((invitation.expires_ms, id));
        self.accounts.charge(&invitation.inviter, Usage::of_invitation());
    }

    /// The images of a user in a set.
    pub fn images_of<'a>(
        set: &'a OrdSet<(UserName, ImageId)>,
        user: &UserName,
        first: ImageId,
    ) -> impl Iterator<Item = ImageId> + use<'a> {
        set.range((user.clone(), first)..=(user.clone(), ImageId(u128::MAX))).map(|(_, id)| *id)
    }

    /// The images of which a group has views left, or those of which it has used up all.
    pub fn images_of_group(
        &self,
        group: &GroupName,
        used_up: bool,
        first: ImageId,
    ) -> impl Iterator<Item = ImageId> + use<'_> {
        let (from, to) = ((group.clone(), used_up, first), (group.clone(), used_up, ImageId(u128::MAX)));
        self.group_images.range(from..=to).map(|(_, _, id)| *id)
    }

    /// The groups of a user, sorted by name.
    pub fn groups_of(&self, user: &UserName) -> impl Iterator<Item = &GroupName> + use<'_> {
        let (first, last) = GroupName::bounds();
        let range = self.groups_of.range((user.clone(), first)..=(user.clone(), last));
        range.map(|(_, group)| group)
    }

    pub fn is_member(&self, user: &UserName, group: &GroupName) -> bool {
        self.groups_of.contains(&(user.clone(), group.clone()))
    }

    /// The number of views that a user has left, directly and through groups; `None` if they were never granted any.
    pub fn views_left(&self, image: &Image, user: &UserName) -> Option<u32> {
        let own = image.grants.get(user).map(|grant| grant.left);
        let groups = image.group_grants.iter().filter(|(group, _)| self.is_member(user, group));
        groups.fold(own, |sum, (_, grant)| Some(sum.unwrap_or_default().saturating_add(grant.left)))
    }
}
