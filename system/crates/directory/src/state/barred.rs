//! Who is kept from views that a grant has left, because the owner has revoked or blocked them.

use veil_types::{ImageId, UserName};

use super::Directory;
use crate::{
    Image, Refusal,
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
        let ending = || self.ended_grants.get(&(id, Grantee::User(user.clone())))?.ending;
        self.bars_users()
            && owner != user
            && (self.has_blocked(owner, user) || ending() == Some(Ending::Revoked))
    }

    /// The views that a user can use, directly and through groups. `None` without any grant, or if they are blocked.
    pub(crate) fn views_left(&self, id: ImageId, image: &Image, user: &UserName) -> Option<u32> {
        let left = self.index.views_left(image, user).filter(|_| !self.is_shut_out(&image.owner, user))?;
        Some(if self.is_barred(id, &image.owner, user) { 0 } else { left })
    }

    /// Whether there is something to revoke: the user's own grant, or their part in that of a group.
    pub(crate) fn is_revocable(&self, image: &Image, user: &UserName) -> bool {
        image.grants.get(user).is_some()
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
