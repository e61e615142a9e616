//! Who needs the file of an image.

use veil_types::{ImageId, UserName};

use crate::Directory;

impl Directory {
    /// The owner of an image, if `user` may fetch its file.
    pub fn owner_for_holder(&self, user: &UserName, image: ImageId) -> Option<&UserName> {
        let owner = &self.image(image)?.owner;
        (self.viewer(user, image).is_ok() || self.keeps(user, owner)).then_some(owner)
    }

    /// Whether `user` has views left of somebody else's image, and is not known to have opened it.
    pub fn awaits_first_view(&self, user: &UserName, image: ImageId) -> bool {
        self.image(image).is_some_and(|record| record.owner != *user)
            && self.viewer(user, image).is_ok()
            && !self.views.range((image, 0)..=(image, u64::MAX)).any(|(_, view)| view.viewer == *user)
    }
}
