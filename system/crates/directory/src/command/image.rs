//! Describing and withdrawing images.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, RequestId, UserName};

use super::Execute;
use crate::{About, Applied, Directory, Effect, Image, Notice, Permission, Refusal, Usage, UserRequest};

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

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Describe { owner: _, image: id, title, description } = self;
        let about = About { title, description };
        about.check()?;
        let image = directory.images.get(&id).ok_or(Refusal::UnknownImage { image: id })?;
        let (before, owner) = (Usage::of_image(image), image.owner.clone());
        let described = Image { about: about.boxed(), ..Image::clone(image) };
        let after = Usage::of_image(&described);
        directory.room_for(&owner, after.minus(before))?;
        directory.work.touch(1);
        directory.index.accounts.release(&owner, before);
        directory.index.accounts.charge(&owner, after);
        directory.images.insert(id, Arc::new(described));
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
