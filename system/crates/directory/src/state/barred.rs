//! Who is kept from views that a grant has left, because the owner has revoked or blocked them.

use veil_types::{ImageId, UserName};

use super::Directory;
use crate::{
    Image, Refusal,
    extension::album::Share,
    model::ended_grant::{Ending, Grantee},
};

impl Directory {
    /// Whether the cluster version lets a revocation or a block outweigh grants.
    fn bars_users(&self) -> bool {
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

    /// Sets a share like [`set_share`](Self::set_share), but bars nobody who was not barred before.
    pub(crate) fn end_share(&mut self, owner: &UserName, share: Share) -> Result<Share, Refusal> {
        let mut spared = share.images.clone();
        spared.retain(|id| {
            self.bars_users() && matches!(&share.grantee, Grantee::User(user) if !self.is_revoked(*id, user))
        });
        let changed = self.set_share(owner, share)?;
        for id in spared.into_iter().filter(|_| changed.views == 0) {
            match self.image(id).and_then(|image| image.grant_of(&changed.grantee)) {
                Some(_) => self.end_grant(id, changed.grantee.clone(), Ending::Cleared),
                None => self.forget_ending(owner, id, changed.grantee.clone()),
            }
        }
        Ok(changed)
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
