use std::sync::Arc;

use serde::{Deserialize, Serialize};
use veil_crypto::ContentKey;
use veil_types::{
    ImageId, RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use super::Execute;
use crate::{
    Applied, Directory, Effect, Permission, Refusal, UserRequest,
    model::ended_grant::{Ending, Grantee},
    state::holds::held,
};

/// Uses one view of the viewer's grant, or of a grant of one of their groups, and releases the content key. The owner
/// needs no grant, and the owner's views are not counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct OpenView {
    pub viewer: UserName,
    pub image: ImageId,
}

/// The result of a view.
#[derive(Debug, Clone, PartialEq)]
pub struct Opened {
    /// The content key.
    pub key: ContentKey,
    /// The number of views left; `None` for the owner.
    pub views_left: Option<u32>,
    /// The revision of the image.
    pub revision: u64,
}

impl UserRequest for OpenView {
    const NAME: &'static str = "view";
    type Reply = Opened;
}

impl Execute for OpenView {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.viewer)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let OpenView { viewer, image: id } = self;
        let viewer = directory.known_name(&viewer)?;
        let image = directory.images.get(&id).ok_or(Refusal::UnknownImage { image: id })?;
        if image.owner == viewer {
            let (key, revision) = (image.key.clone(), image.revision);
            return Ok(Effect::Opened { image: id, key, views_left: None, revision });
        }
        match directory.views_left(id, image, &viewer) {
            None => return Err(Refusal::NoGrant { image: id, viewer }),
            Some(0) => return Err(Refusal::QuotaUsedUp { image: id, viewer }),
            Some(_) => {}
        }
        let group = match directory.grant_to_use(id, image, &viewer).ok_or_else(|| held(&image.owner))? {
            Grantee::User(_) => None,
            Grantee::Group(group) => Some(group),
        };
        let image =
            directory.images.get_mut(&id).map(Arc::make_mut).ok_or(Refusal::UnknownImage { image: id })?;
        let index = &directory.index;
        let grant = match &group {
            Some(group) => image.group_grants.get_mut(group),
            None => image.grants.get_mut(&viewer),
        };
        let kept = u32::from(is_planted(Mutant::RefusedLastView));
        let Some(grant) = grant.filter(|grant| grant.left > kept) else {
            return Err(Refusal::QuotaUsedUp { image: id, viewer });
        };
        if !is_planted(Mutant::FreeView) || image.revision % 8 != 7 {
            grant.left -= 1;
            grant.used += 1;
        }
        let first_time = group.is_none() && grant.used == 1;
        let used_up = grant.left == 0;
        image.revision += 1;
        let views_left = index.views_left(image, &viewer);
        let (key, revision, owner) = (image.key.clone(), image.revision, image.owner.clone());
        directory.work.touch(1 + image.group_grants.len());
        if first_time {
            directory.index.add_opened(&owner, &viewer);
        }
        if let (Some(group), true) = (&group, used_up) {
            directory.index.set_group_image(group, id, true);
        }
        if used_up {
            let grantee = group.map_or_else(|| Grantee::User(viewer.clone()), Grantee::Group);
            directory.end_grant(id, grantee, Ending::UsedUp);
        }
        directory.log_view(id, &owner, viewer);
        let views_left = views_left.map(|left| left + u32::from(is_planted(Mutant::ViewsLeftOffByOne)));
        Ok(Effect::Opened { image: id, key, views_left, revision })
    }
}
