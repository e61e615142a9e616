use serde::{Deserialize, Serialize};
use veil_types::{GroupName, ImageId, RequestId, UserName};

use crate::{
    Applied, Directory, Effect, Execute, Grant, MAX_GROUP_GRANTS, MAX_GROUP_IMAGES, MAX_VIEWS, Permission,
    Refusal, Usage, UserRequest, at_most, model::ended_grant::Grantee,
};

/// Sets the number of views that the members of a group have left together; 0 revokes the grant. Only the owner of the
/// image may do this, for groups with the owner as a member; revoking is possible for any group. The members are
/// notified if the number changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct SetGroupGrant {
    pub owner: UserName,
    pub image: ImageId,
    pub group: GroupName,
    /// The number of views left from now on, for all members together.
    pub views: u32,
}

impl UserRequest for SetGroupGrant {
    const NAME: &'static str = "set_group_grant";
    /// The number of views that the group has left.
    type Reply = u32;
}

impl Execute for SetGroupGrant {
    fn permission(&self) -> Permission<'_> {
        let owner = Permission::Owner(&self.owner, self.image);
        // Otherwise strangers could use up the number of images that a group may have. Revoking does not require
        // membership.
        match self.views {
            0 => owner,
            _ => Permission::All(vec![owner, Permission::Member(&self.owner, &self.group)]),
        }
    }

    // Notifies the members of a change.
    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let (effect, is_news) = directory.give_group_views(&self)?;
        if is_news {
            let (group, owner) =
                (directory.known_group_name(&self.group)?, directory.known_name(&self.owner)?);
            directory.notify_group(&group, &owner, self.image, self.views);
        }
        Ok(effect)
    }
}

impl Directory {
    /// The effect, and whether the number has changed.
    pub(crate) fn give_group_views(&mut self, set: &SetGroupGrant) -> Result<(Effect, bool), Refusal> {
        let &SetGroupGrant { ref owner, image: id, ref group, views } = set;
        at_most("views of a grant", u64::from(views), u64::from(MAX_VIEWS))?;
        let group = self.known_group_name(group)?;
        let image = self.images.get(&id).ok_or(Refusal::UnknownImage { image: id })?;
        let before = image.group_grants.get(&group).map_or(0, |grant| grant.left);
        let used = match image.group_grants.get(&group) {
            Some(grant) => {
                self.index.set_group_image(&group, id, views == 0);
                grant.used
            }
            // There is nothing to revoke, so the group's list of images does not grow.
            None if views == 0 => {
                return Ok((Effect::Granted { views_left: 0, revision: image.revision }, false));
            }
            None => {
                let groups = image.group_grants.len() as u64 + 1;
                at_most("number of groups that the image is granted to", groups, MAX_GROUP_GRANTS as u64)?;
                let images = self.index.group_size(&group) + 1;
                at_most("number of images that are granted to the group", images, MAX_GROUP_IMAGES as u64)?;
                self.room_for(&image.owner, Usage::of_grant())?;
                self.index.add_group_image(&group, false, id);
                self.index.accounts.charge(&image.owner, Usage::of_grant());
                0
            }
        };
        self.work.touch(1);
        self.note_views(owner, id, Grantee::Group(group.clone()), views);
        let image = self.image_mut(id)?;
        image.group_grants.insert(group, Grant { left: views, used });
        image.revision += 1;
        Ok((Effect::Granted { views_left: views, revision: image.revision }, views != before))
    }
}
