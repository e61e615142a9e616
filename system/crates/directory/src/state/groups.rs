//! Relations between users: groups, keepers, blocks, and who knows whom.

use std::collections::BTreeSet;

use veil_types::{GroupName, UserName};

use super::{Directory, usage::Usage};
use crate::{Group, Refusal, Topic};

impl Directory {
    pub(crate) fn known_group(&self, group: &GroupName) -> Result<&Group, Refusal> {
        let known = self.groups.get(group).filter(|known| !known.has_ended());
        known.ok_or_else(|| Refusal::UnknownGroup { group: group.clone() })
    }

    /// The name of a group as stored in the directory, see [`Self::known_name`].
    pub(crate) fn known_group_name(&self, group: &GroupName) -> Result<GroupName, Refusal> {
        let known = self.groups.get_key_value(group).filter(|(_, known)| !known.has_ended());
        known.map(|(name, _)| name.clone()).ok_or_else(|| Refusal::UnknownGroup { group: group.clone() })
    }

    pub(crate) fn known_group_mut(&mut self, group: &GroupName) -> Result<&mut Group, Refusal> {
        let known = self.groups.get_mut(group).filter(|known| !known.has_ended());
        known.ok_or_else(|| Refusal::UnknownGroup { group: group.clone() })
    }

    /// Deletes a request to join, and the notices about it in the admins' inboxes.
    pub(crate) fn forget_join(&mut self, group: &GroupName, user: &UserName) {
        let request = self.groups.get_mut(group).and_then(|record| record.requests.remove(user));
        let Some(request) = request else { return };
        self.work.touch(1);
        self.index.remove_join(group, user, request);
        let admins: Vec<UserName> = self.index.admins(group).cloned().collect();
        for admin in admins {
            self.forget_notice(&admin, Topic::Join(group.clone(), user.clone()));
        }
    }
}

/// The maximum number of users that one user can block.
pub const MAX_BLOCKED: usize = 1_000;

impl Directory {
    pub(crate) fn insert_block(&mut self, user: UserName, blocked: UserName) {
        self.index.accounts.charge(&user, Usage::of_block());
        self.blocked.insert((user, blocked));
    }

    /// Whether `user` has blocked `other`.
    pub fn has_blocked(&self, user: &UserName, other: &UserName) -> bool {
        self.blocked.contains(&(user.clone(), other.clone()))
    }

    /// Refuses if `user` has blocked `other`.
    pub(crate) fn not_blocked(&self, user: &UserName, other: &UserName) -> Result<(), Refusal> {
        match self.has_blocked(user, other) {
            true => Err(Refusal::Blocked { user: user.clone() }),
            false => Ok(()),
        }
    }
}

// Who knows whom. Users know those with whom they have dealt themselves. Granting images to a stranger does not make
// the owner known to them.

/// What one user has granted to another one directly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Ties {
    /// The number of images.
    pub(crate) images: u32,
    /// How many of them the other user has opened at least once.
    pub(crate) opened: u32,
}

impl Ties {
    /// Adds an image. `opened` says whether the other user has opened it.
    pub(crate) fn add(&mut self, opened: bool) {
        self.images += 1;
        self.opened += u32::from(opened);
    }

    /// Removes an image. As in `Accounts::release`, only tests stop at a bug.
    pub(crate) fn remove(&mut self, opened: bool) {
        debug_assert!(self.images > 0 && self.opened >= u32::from(opened), "{self:?}: no such image");
        self.images = self.images.saturating_sub(1);
        self.opened = self.opened.saturating_sub(u32::from(opened));
    }
}

impl Directory {
    /// Whether `user` knows `other`: has granted them an image, has opened one of theirs, or shares a group with them.
    pub(crate) fn knows(&self, user: &UserName, other: &UserName) -> bool {
        self.index.has_dealt_with(user, other)
            || self.index.groups_of(user).any(|group| self.index.is_member(other, group))
    }
}

// Keepers of sealed images.
//
// Users name keepers individually, or groups that they are in: then all other current members are keepers. If the
// owner leaves such a group, its members stop being keepers.

/// The maximum number of keepers, and of groups of keepers, that one user can name.
pub const MAX_KEEPERS: usize = 8;

impl Directory {
    /// Replaces the keepers of a user.
    pub(crate) fn replace_keepers(
        &mut self,
        user: &UserName,
        keepers: BTreeSet<UserName>,
    ) -> Result<(), Refusal> {
        let user = self.known_name(user)?;
        let before = self.keepers(&user);
        self.room_for(&user, Usage::of_keepers(keepers.len().saturating_sub(before.len())))?;
        self.index.accounts.release(&user, Usage::of_keepers(before.len()));
        self.index.accounts.charge(&user, Usage::of_keepers(keepers.len()));
        for keeper in before {
            self.keepers.remove(&(user.clone(), keeper));
        }
        self.keepers.extend(keepers.into_iter().map(|keeper| (user.clone(), keeper)));
        Ok(())
    }

    /// Replaces the groups whose members are keepers of a user.
    pub(crate) fn replace_keeper_groups(
        &mut self,
        user: &UserName,
        groups: BTreeSet<GroupName>,
    ) -> Result<(), Refusal> {
        let user = self.known_name(user)?;
        let before = self.keeper_groups(&user);
        self.room_for(&user, Usage::of_keepers(groups.len().saturating_sub(before.len())))?;
        for group in before {
            self.dismiss_keepers(&group, &user);
        }
        self.index.accounts.charge(&user, Usage::of_keepers(groups.len()));
        self.keeper_groups.extend(groups.into_iter().map(|group| (group, user.clone())));
        Ok(())
    }

    /// The members of a group stop being keepers of a user, except those whom the user has named individually.
    pub(crate) fn dismiss_keepers(&mut self, group: &GroupName, user: &UserName) {
        if self.keeper_groups.remove(&(group.clone(), user.clone())).is_some() {
            self.index.accounts.release(user, Usage::of_keepers(1));
        }
    }

    /// The keepers that a user has named individually, sorted by name; at most [`MAX_KEEPERS`].
    pub fn keepers(&self, user: &UserName) -> Vec<UserName> {
        let (first, last) = UserName::bounds();
        let range = self.keepers.range((user.clone(), first)..=(user.clone(), last));
        range.map(|(_, keeper)| keeper.clone()).collect()
    }

    /// The groups whose members are keepers of a user, sorted by name; at most [`MAX_KEEPERS`].
    pub fn keeper_groups(&self, user: &UserName) -> Vec<GroupName> {
        let groups = self.index.groups_of(user).cloned();
        groups.filter(|group| self.keeper_groups.contains(&(group.clone(), user.clone()))).collect()
    }

    /// Whether `user` is a keeper of `owner`.
    pub fn keeps(&self, user: &UserName, owner: &UserName) -> bool {
        self.keepers_of(owner)(user)
    }

    /// Returns a test for keepers of `owner`. For many users, this is faster than [`Self::keeps`].
    pub fn keepers_of(&self, owner: &UserName) -> impl Fn(&UserName) -> bool {
        let (keepers, groups) = (self.keepers(owner), self.keeper_groups(owner));
        move |user| {
            let through_group = || groups.iter().any(|group| self.index.is_member(user, group));
            keepers.contains(user) || user != owner && through_group()
        }
    }

    /// The members of a group whose images `user` keeps, sorted by name.
    pub fn kept_members(&self, group: &GroupName, user: &UserName) -> Vec<UserName> {
        let members = self.group(group).into_iter().flat_map(|group| group.members.keys());
        let is_kept = |owner: &&UserName| {
            let owner = (*owner).clone();
            self.keepers.contains(&(owner.clone(), user.clone()))
                || self.keeper_groups.contains(&(group.clone(), owner))
        };
        members.filter(|owner| *owner != user).filter(is_kept).cloned().collect()
    }
}
