use std::sync::Arc;

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, RequestId, UserName};

use super::Execute;
use crate::{About, Applied, Directory, Effect, Image, Permission, Refusal, Usage, UserRequest};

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
