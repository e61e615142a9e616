//! Who is kept from views that a grant has left, because the owner has revoked or blocked them.

use veil_types::{ImageId, UserName};

use super::Directory;
use crate::{
    Image, Refusal,
    model::ended_grant::{Ending, Grantee},
};

impl Directory {
    /// Whether the cluster version lets a revocation or a block outweigh grants.
    pub(crate) fn bars_users(&self) -> bool {
        self.cluster_version >= 6
    }

    /// Whether a block of the owner suspends all of the user's views.
    pub(crate) fn is_shut_out(&self, owner: &UserName, user: &UserName) -> bool {
        self.bars_users() && self.has_blocked(owner, user)
    }

    /// Whether the owner has blocked the user, or has taken the image back from them and not granted it to them since.
    pub(crate) fn is_barred(&self, id: ImageId, owner: &UserName, user: &UserName) -> bool {
        self.bars_users() && owner != user && (self.has_blocked(owner, user) || self.is_revoked(id, user))
    }

    /// Whether the image was taken back from this user in particular.
    pub(crate) fn is_revoked(&self, id: ImageId, user: &UserName) -> bool {
        let ended = self.ended_grants.get(&(id, Grantee::User(user.clone())));
        ended.is_some_and(|ended| ended.ending == Some(Ending::Revoked))
    }

    /// The users from whom the image was taken back in particular. They need not have a grant.
    pub(crate) fn revoked_users(&self, id: ImageId) -> Vec<UserName> {
        // Grantees have no least value, so the search goes both ways from any one.
        let Some(((_, any), _)) = self.ended_grants.get_min() else { return Vec::new() };
        let from = (id, any.clone());
        let before = self.ended_grants.range(..from.clone()).rev().take_while(|((image, _), _)| *image == id);
        let after = self.ended_grants.range(from..).take_while(|((image, _), _)| *image == id);
        let revoked = before.chain(after).filter_map(|((_, grantee), ended)| match grantee {
            Grantee::User(user) if ended.ending == Some(Ending::Revoked) => Some(user.clone()),
            _ => None,
        });
        revoked.collect()
    }

    /// Keeps the bars of an image that is deleted, for as long as it can be undeleted.
    pub(crate) fn keep_bars(&mut self, id: ImageId, users: Vec<UserName>) {
        for user in users {
            self.work.touch(1);
            self.end_grant(id, Grantee::User(user), Ending::Revoked);
            self.date_bars(id, self.clock_ms);
        }
    }

    pub(crate) fn date_bars(&mut self, id: ImageId, at_ms: u64) {
        if let Some(earlier_ms) = self.deleted_with_bars.insert(id, at_ms) {
            self.bars_by_age.remove(&(earlier_ms, id));
        }
        self.bars_by_age.insert((at_ms, id));
    }

    /// The views that a user can use, directly and through groups. `None` without any grant, or if they are blocked.
    pub(crate) fn views_left(&self, id: ImageId, image: &Image, user: &UserName) -> Option<u32> {
        let left = self.index.views_left(image, user).filter(|_| !self.is_shut_out(&image.owner, user))?;
        Some(if self.is_barred(id, &image.owner, user) { 0 } else { left })
    }

    /// Whether there is something to revoke: the user's own grant, or their part in that of a group.
    pub(crate) fn is_revocable(&self, id: ImageId, image: &Image, user: &UserName) -> bool {
        image.grants.get(user).is_some()
            || self.is_revoked(id, user)
            || (self.bars_users() && image.owner != *user && self.index.views_left(image, user).is_some())
    }

    /// Refuses views that the viewer could not use.
    pub(crate) fn not_shut_out(&self, owner: &UserName, viewer: &UserName) -> Result<(), Refusal> {
        match self.is_shut_out(owner, viewer) {
            true => Err(Refusal::BadRecord {
                record: "grant".to_owned(),
                reason: format!("you have blocked {viewer}; unblock them first"),
            }),
            false => Ok(()),
        }
    }
}
