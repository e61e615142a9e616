use serde::{Deserialize, Serialize};
use veil_types::{ImageId, RequestId, UserName};

use super::Execute;
use crate::{Applied, Directory, Effect, Notice, Permission, Refusal, UserRequest};

/// Deletes an image and its content key: its sealed files can never be opened again. Only its owner may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Withdraw {
    pub owner: UserName,
    pub image: ImageId,
}

impl UserRequest for Withdraw {
    const NAME: &'static str = "withdraw";
    type Reply = ();
}

impl Execute for Withdraw {
    fn permission(&self) -> Permission<'_> {
        Permission::Owner(&self.owner, self.image)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Withdraw { owner, image: id } = self;
        let image = directory.images.remove(&id).ok_or(Refusal::UnknownImage { image: id })?;
        directory.work.touch(1 + image.grants.len() + image.group_grants.len());
        directory.forget_views(id, &owner);
        directory.index.remove_image(id, &image);
        // There may be many requests. Their users are notified as the requests are deleted.
        if directory.asks_for(&owner, id).next().is_some() {
            directory.index.withdrawn.insert(id, owner.clone());
        }
        for (viewer, _) in image.grants.iter().filter(|(_, grant)| grant.left > 0) {
            directory.notify(viewer, Notice::Withdrawn { image: id, owner: owner.clone() });
        }
        Ok(Effect::Done)
    }
}
