//! The log of views of an image, for its owner.
//!
//! The views are in a separate map. So an image without views needs no space for them, and a new view does not copy the
//! earlier ones.

use veil_types::{ImageId, UserName};

use super::{Directory, usage::Usage};
use crate::{VIEWS_KEPT, View};

impl Directory {
    /// Adds a view to the log of an image. The owner pays for it. If there is no space, the oldest view is replaced; if
    /// the log is empty, the view is only counted.
    pub(crate) fn log_view(&mut self, image: ImageId, owner: &UserName, viewer: UserName) {
        let (first, last) = (self.views_of(image).next(), self.views_of(image).next_back());
        let number = last.map_or(0, |((_, number), _)| number + 1);
        let first = first.map(|(&(_, first), _)| first);
        // The views of an image have consecutive numbers.
        let full = first.is_some_and(|first| number - first >= VIEWS_KEPT as u64);
        let no_room = self.room_for(owner, Usage::of_view()).is_err();
        self.work.touch(2);
        match first {
            Some(first) if full || no_room => {
                self.views.remove(&(image, first));
            }
            None if no_room => return,
            _ => self.index.accounts.charge(owner, Usage::of_view()),
        }
        self.views.insert((image, number), View { viewer, at_ms: self.clock_ms });
    }

    pub(crate) fn forget_views(&mut self, image: ImageId, owner: &UserName) {
        let numbers: Vec<_> = self.views_of(image).map(|(key, _)| *key).collect();
        self.work.touch(numbers.len());
        for key in numbers {
            self.views.remove(&key);
            self.index.accounts.release(owner, Usage::of_view());
        }
    }

    pub(crate) fn views_of(
        &self,
        image: ImageId,
    ) -> impl DoubleEndedIterator<Item = (&(ImageId, u64), &View)> + use<'_> {
        self.views.range((image, 0)..=(image, u64::MAX))
    }
}
