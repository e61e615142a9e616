use serde::{Deserialize, Serialize};
use veil_types::{
    ImageId, RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use super::Execute;
use crate::{
    Applied, Directory, Effect, Grant, MAX_GRANTS, MAX_VIEWS, Notice, Permission, Quota, Refusal, Usage,
    UserRequest, at_most,
    model::ended_grant::{Ending, Grantee},
};

/// Sets the number of views that a user has left; 0 revokes the grant, and is refused if the user has none. From cluster
/// version 6 on, 0 also keeps the user from the views of their groups. Only the owner
/// of the image may do this. The user is notified if the number changes. A number above 0 also answers an open request
/// for views, and then the user is always notified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct SetGrant {
    pub owner: UserName,
    pub image: ImageId,
    pub viewer: UserName,
    /// The number of views left from now on.
    pub views: u32,
}

impl UserRequest for SetGrant {
    const NAME: &'static str = "grant";
    /// The number of views that the user has left.
    type Reply = u32;
}

impl Execute for SetGrant {
    fn permission(&self) -> Permission<'_> {
        Permission::Owner(&self.owner, self.image)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Self { image: id, ref viewer, views, .. } = self;
        directory.known_user(viewer)?;
        let image = directory.images.get(&id).ok_or(Refusal::UnknownImage { image: id })?;
        // A grant of 0 views would let the user read the title and description.
        if views == 0 && !directory.is_revocable(id, image, viewer) {
            return Err(Refusal::NoGrant { image: id, viewer: viewer.clone() });
        }
        directory.grant_and_tell_change(self)
    }
}

/// The effect of a grant.
struct Given {
    image: ImageId,
    owner: UserName,
    viewer: UserName,
    views_left: u32,
    revision: u64,
    /// Whether the number has changed, or a request was answered.
    is_news: bool,
}

impl Given {
    fn effect(&self) -> Effect {
        Effect::Granted { views_left: self.views_left, revision: self.revision }
    }
}

impl Directory {
    /// Notifies the viewer of a change.
    pub(crate) fn grant_and_tell_change(&mut self, set: SetGrant) -> Applied {
        let given = self.give_views(set)?;
        match given.is_news {
            true => Ok(self.tell_viewer(given)),
            false => Ok(given.effect()),
        }
    }

    /// Notifies nobody, and returns whether the viewer is to be notified.
    pub(crate) fn grant_silently(&mut self, set: SetGrant) -> Result<bool, Refusal> {
        Ok(self.give_views(set)?.is_news)
    }

    /// Always notifies the viewer.
    pub(crate) fn grant_and_tell(&mut self, set: SetGrant) -> Applied {
        let given = self.give_views(set)?;
        Ok(self.tell_viewer(given))
    }

    fn tell_viewer(&mut self, given: Given) -> Effect {
        let effect = given.effect();
        let Given { image, owner, viewer, views_left, .. } = given;
        if viewer != owner {
            self.notify(&viewer, Notice::Granted { image, owner, views_left });
        }
        effect
    }

    fn give_views(&mut self, set: SetGrant) -> Result<Given, Refusal> {
        let SetGrant { owner: _, image: id, viewer, views } = set;
        at_most("views of a grant", u64::from(views), u64::from(MAX_VIEWS))?;
        let viewer = self.known_name(&viewer)?;
        let image = self.images.get(&id).ok_or(Refusal::UnknownImage { image: id })?;
        let owner = image.owner.clone();
        let before = image.grants.get(&viewer).map_or(0, |grant| grant.left);
        if views > before {
            self.not_shut_out(&owner, &viewer)?;
        }
        let loses_group_views = views == 0
            && self.cluster_version >= 6
            && self.views_left(id, image, &viewer).is_some_and(|left| left > 0);
        // A bar works without a grant, so a full list does not prevent it.
        let needs_no_grant = image.grants.len() >= MAX_GRANTS || self.is_revoked(id, &viewer);
        let used = match image.grants.get(&viewer) {
            Some(grant) => grant.used,
            None if views == 0 && needs_no_grant && self.is_revocable(id, image, &viewer) => {
                self.work.touch(1);
                self.end_grant(id, Grantee::User(viewer.clone()), Ending::Revoked);
                let image = self.image_mut(id)?;
                image.revision += 1;
                let (revision, is_news) = (image.revision, loses_group_views);
                return Ok(Given { image: id, owner, viewer, views_left: 0, revision, is_news });
            }
            None => {
                at_most("number of grants", image.grants.len() as u64 + 1, MAX_GRANTS as u64)?;
                // Neither the viewer nor a quota can prevent a revocation.
                if views > 0 || !self.is_revocable(id, image, &viewer) {
                    self.may_grant(&owner, &viewer)?;
                    self.room_for(&owner, Usage::of_grant())?;
                }
                self.index.add_grant(&owner, &viewer, id);
                0
            }
        };
        self.work.touch(1);
        let image = self.image_mut(id)?;
        let left = if views == 0 && is_planted(Mutant::IgnoredRevoke) { before } else { views };
        image.grants.insert(viewer.clone(), Grant { left, used });
        if is_planted(Mutant::ResurrectedGrant) {
            let spent = image.grants.iter().find(|(other, grant)| grant.left == 0 && **other != viewer);
            let spent = spent.map(|(other, grant)| (other.clone(), Grant { left: 1, ..*grant }));
            spent.into_iter().for_each(|(other, grant)| image.grants.insert(other, grant));
        }
        image.revision += 1;
        let revision = image.revision;
        self.note_views(&owner, id, Grantee::User(viewer.clone()), left);
        let answered = views > 0 && self.settle_ask(&owner, id, &viewer);
        let is_news = answered || views != before || loses_group_views;
        Ok(Given { image: id, owner, viewer, views_left: views, revision, is_news })
    }

    /// Refuses a grant to a user who has blocked the owner, or who has too many images of this owner already.
    pub(crate) fn may_grant(&self, owner: &UserName, viewer: &UserName) -> Result<(), Refusal> {
        self.not_blocked(viewer, owner)?;
        let (images, limit) = (self.index.granted_to(owner, viewer) + 1, self.quotas().images_to_stranger);
        match images > limit && owner != viewer && !self.knows(viewer, owner) {
            true => Quota::ImagesToStranger.check(None, images, limit),
            false => Ok(()),
        }
    }
}
