//! Deletes obsolete records, a few with every command. This is for changes that would take longer than one command may,
//! and whose rest is already invisible.
//!
//! There is no list of what to delete, because it follows from the state: a group without members has ended, a request
//! for a missing image was for a withdrawn one, and a notice up to the mark in its mailbox was acknowledged.

use std::sync::Arc;

use veil_types::{GroupName, ImageId, UserName};

use super::{Directory, usage::Usage};
use crate::{Notice, model::ended_grant::Grantee};

/// The maximum number of records that each command deletes.
pub const CLEARED_AT_ONCE: usize = 32;

impl Directory {
    /// Whether there are obsolete records.
    #[cfg(test)]
    pub(crate) fn is_clearing_away(&self) -> bool {
        !(self.index.ended.is_empty() && self.index.withdrawn.is_empty() && self.index.read.is_empty())
    }

    pub(crate) fn clear_away(&mut self) {
        for _ in 0..CLEARED_AT_ONCE {
            if let Some(group) = self.index.ended.get_min().cloned() {
                self.clear_group(&group);
            } else if let Some((image, owner)) = self.index.withdrawn.get_min().cloned() {
                self.clear_ask(image, owner);
            } else if let Some(user) = self.index.read.get_min().cloned() {
                self.clear_notice(&user);
            } else {
                return;
            }
        }
    }

    /// Deletes one grant of a group that has ended, or one request to join it. If there are none, its name becomes
    /// available.
    fn clear_group(&mut self, group: &GroupName) {
        self.work.touch(1);
        let granted =
            |used_up| self.index.images_of_group(group, used_up, ImageId(0)).next().map(|id| (used_up, id));
        if let Some((used_up, id)) = granted(false).or_else(|| granted(true)) {
            self.index.remove_group_image(group, used_up, id);
            if let Some(image) = self.images.get_mut(&id).map(Arc::make_mut)
                && image.group_grants.remove(group).is_some()
            {
                image.revision += 1;
                let owner = image.owner.clone();
                self.index.accounts.release(&owner, Usage::of_grant());
                self.forget_ending(&owner, id, Grantee::Group(group.clone()));
            }
            return;
        }
        let waiting = self.groups.get(group).and_then(|ended| ended.requests.keys().next().cloned());
        match waiting {
            Some(user) => {
                self.forget_join(group, &user);
                self.notify(&user, Notice::JoinRefused { group: group.clone() });
            }
            None => {
                self.groups.remove(group);
                self.index.ended.remove(group);
            }
        }
    }

    /// Deletes one request for views of a withdrawn image.
    fn clear_ask(&mut self, image: ImageId, owner: UserName) {
        self.work.touch(1);
        let asked = self.asks_for(&owner, image).next().map(|(user, _)| user.clone());
        if let Some(user) = asked {
            self.settle_ask(&owner, image, &user);
            self.notify(&user, Notice::Withdrawn { image, owner });
        }
    }

    /// Deletes one acknowledged notice.
    fn clear_notice(&mut self, user: &UserName) {
        self.work.touch(1);
        if let Some(number) = self.first_read(user) {
            self.take_notice(user, number);
        }
    }
}

/// The maximum number of records that one command touches, except [`Restore`](crate::Restore), which is for
/// operators and limited by [`MAX_WEIGHT`](crate::MAX_WEIGHT). Larger changes take effect at once, and their
/// records are deleted by later commands. Atomic changes of many photos have limits of their own, and a
/// rollback ends all sessions.
pub const MAX_WORK: u64 = 3_072;

/// The number of records that the last command has touched. It is not part of the state, because nothing depends on it.
#[derive(Debug, Clone, Copy, Default)]
pub struct Work(u64);

impl Work {
    pub fn touch(&mut self, records: usize) {
        self.0 += records as u64;
    }

    pub fn done(self) -> u64 {
        self.0
    }
}

impl PartialEq for Work {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}
