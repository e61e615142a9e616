//! Describing and withdrawing images.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, RequestId, UserName};

use super::Execute;
use crate::{About, Applied, Directory, Effect, Notice, Permission, Refusal, UserRequest};

/// Sets the title and the description of an image. Only its owner may do this. Everybody who may view the image can
/// read them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Describe {
    pub owner: UserName,
    pub image: ImageId,
    /// The new title; may be empty.
    pub title: String,
    /// The new description; may be empty.
    pub description: String,
}

impl UserRequest for Describe {
    const NAME: &'static str = "describe";
    type Reply = ();
}

impl Execute for Describe {
    fn permission(&self) -> Permission<'_> {
        Permission::Owner(&self.owner, self.image)
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        let Describe { owner: _, image: id, title, description } = self;
        let old = directory.set_about(id, About { title, description }, &BTreeSet::new(), request)?;
        directory.keep_album_requests(&[(id, old)]);
        Ok(Effect::Done)
    }
}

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
        let barred = if directory.bars_users() { directory.revoked_users(id) } else { Vec::new() };
        directory.forget_past(id, &image);
        directory.keep_bars(id, barred);
        directory.expire_bars();
        directory.note_deletion(image.key.under);
        directory.keep_album_requests(&[(id, image.clone())]);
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
