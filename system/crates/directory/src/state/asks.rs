//! Open requests for views.

use veil_types::{ImageId, UserName};

use super::Directory;
use crate::{Ask, Topic};

impl Directory {
    pub(crate) fn insert_ask(&mut self, key: (UserName, ImageId, UserName), ask: Ask) {
        self.work.touch(1);
        // Remove the old request first: two requests within one millisecond have the same place in the index.
        if let Some(replaced) = self.asks.remove(&key) {
            self.index.remove_ask(&key, &replaced);
        }
        self.index.add_ask(&key, &ask);
        self.asks.insert(key, ask);
    }

    /// Deletes a request for views and the notice about it. Returns whether it existed.
    pub(crate) fn settle_ask(&mut self, owner: &UserName, image: ImageId, user: &UserName) -> bool {
        let key = (owner.clone(), image, user.clone());
        let Some(settled) = self.asks.remove(&key) else { return false };
        self.work.touch(1);
        self.index.remove_ask(&key, &settled);
        // What remains to be deleted follows from the state, so this must be exact. Otherwise nodes would do different
        // work.
        if self.index.withdrawn.contains_key(&image) && self.asks_for(owner, image).next().is_none() {
            self.index.withdrawn.remove(&image);
        }
        self.forget_notice(owner, Topic::Ask(image, user.clone()));
        true
    }

    pub(crate) fn asks_for<'a>(
        &'a self,
        owner: &UserName,
        image: ImageId,
    ) -> impl Iterator<Item = (&'a UserName, &'a Ask)> + use<'a> {
        let (first, last) = UserName::bounds();
        let asks = self.asks.range((owner.clone(), image, first)..=(owner.clone(), image, last));
        asks.map(|((_, _, user), ask)| (user, ask))
    }
}
