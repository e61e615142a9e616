//! Reads the directory, one page at a time.

mod group;
mod image;
mod list;

pub use self::{
    image::{ImageDetails, InboxPage, Listing},
    list::{ListCursor, ListPage},
};
use veil_types::ImageId;

use crate::Directory;

/// The maximum number of items in a page.
pub const PAGE_LIMIT: usize = 1_000;

/// The first id after `after`, if there is one.
pub(crate) fn next_id(after: Option<ImageId>) -> Option<ImageId> {
    match after {
        Some(ImageId(id)) => id.checked_add(1).map(ImageId),
        None => Some(ImageId(0)),
    }
}

impl Directory {
    /// The number of users and of images.
    pub fn counts(&self) -> (usize, usize) {
        (self.users.len(), self.images.len())
    }
}
