//! Remembers why a grant has ended, and keeps later titles and descriptions from its former viewers.

use veil_types::{ImageId, UserName};

use super::{Directory, usage::Usage};
use crate::{
    About, Image,
    model::ended_grant::{EndedGrant, Ending, Grantee},
};

impl Directory {
    /// Whether the cluster version has albums and ended grants.
    pub(crate) fn has_albums(&self) -> bool {
        self.cluster_version >= 3
    }

    pub(crate) fn end_grant(&mut self, image: ImageId, grantee: Grantee, ending: Ending) {
        if self.has_albums() {
            self.ended_grants.entry((image, grantee)).or_default().ending = Some(ending);
        }
    }

    /// Notes that the owner has set the views of a grant.
    pub(crate) fn note_views(&mut self, owner: &UserName, image: ImageId, grantee: Grantee, views: u32) {
        match views {
            0 => self.end_grant(image, grantee, Ending::Revoked),
            _ => {
                self.forget_ending(owner, image, grantee.clone());
                self.renew_grant(owner, image, grantee);
            }
        }
    }

    pub(crate) fn forget_ending(&mut self, owner: &UserName, image: ImageId, grantee: Grantee) {
        self.forget_renewal(owner, image, grantee.clone());
        if let Some(EndedGrant { known: Some(known), .. }) = self.ended_grants.remove(&(image, grantee)) {
            self.index.accounts.release(owner, Usage::of_about(&known));
        }
    }

    /// What a grantee knows in place of the current title and description.
    pub(crate) fn earlier_about(&self, image: ImageId, grantee: Grantee) -> Option<&About> {
        self.ended_grants.get(&(image, grantee))?.known.as_deref()
    }

    /// Whether a grant is the user's own, or that of one of their groups.
    pub(crate) fn covers(&self, grantee: &Grantee, user: &UserName) -> bool {
        match grantee {
            Grantee::User(viewer) => viewer == user,
            Grantee::Group(group) => self.index.is_member(user, group),
        }
    }

    /// The title and description as a user may know them: without views left, as they were when the views ended.
    pub(crate) fn about_for<'a>(
        &'a self,
        user: &UserName,
        id: ImageId,
        image: &'a Image,
    ) -> Option<&'a About> {
        let current = image.about.as_deref();
        if image.owner == *user || self.views_left(id, image, user) != Some(0) {
            return current;
        }
        // Without a grant, nothing records what they knew.
        if image.grants.get(user).is_none() && self.is_revoked(id, user) {
            return None;
        }
        let mut theirs = image.all_grants().filter(|(grantee, _)| self.covers(grantee, user));
        // The user's own grant comes first: they may have joined a group after its views ended.
        theirs.find_map(|(grantee, _)| self.earlier_about(id, grantee)).or(current)
    }
}
