//! Keepers of sealed images.
//!
//! Users name keepers individually, or groups that they are in: then all other current members are keepers. If the
//! owner leaves such a group, its members stop being keepers.

use std::collections::BTreeSet;

use veil_types::{GroupName, UserName};

use super::{Directory, usage::Usage};
use crate::Refusal;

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
