//! Who knows whom. Users know those with whom they have dealt themselves. Granting images to a stranger does not make
//! the owner known to them.

use veil_types::UserName;

use super::Directory;

/// What one user has granted to another one directly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Ties {
    /// The number of images.
    pub(crate) images: u32,
    /// How many of them the other user has opened at least once.
    pub(crate) opened: u32,
}

impl Ties {
    /// Adds an image. `opened` says whether the other user has opened it.
    pub(crate) fn add(&mut self, opened: bool) {
        self.images += 1;
        self.opened += u32::from(opened);
    }

    /// Removes an image. As in `Accounts::release`, only tests stop at a bug.
    pub(crate) fn remove(&mut self, opened: bool) {
        debug_assert!(self.images > 0 && self.opened >= u32::from(opened), "{self:?}: no such image");
        self.images = self.images.saturating_sub(1);
        self.opened = self.opened.saturating_sub(u32::from(opened));
    }
}

impl Directory {
    /// Whether `user` knows `other`: has granted them an image, has opened one of theirs, or shares a group with them.
    pub(crate) fn knows(&self, user: &UserName, other: &UserName) -> bool {
        self.index.has_dealt_with(user, other)
            || self.index.groups_of(user).any(|group| self.index.is_member(other, group))
    }
}
