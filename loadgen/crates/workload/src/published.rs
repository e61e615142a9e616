//! The images that can be viewed, as the users of a generator know them.

use std::sync::{Arc, atomic::AtomicU32};

use veil_crypto::seal::SealedFile;
use veil_types::{ImageId, UserName};

/// The maximum number of images that can be viewed. For one eighth of them, the file is kept in memory.
pub(crate) const MAX_IMAGES: usize = 1 << 14;

/// An id that belongs to no image. It is used while there are no images.
pub(crate) const NO_IMAGE: ImageId = ImageId(0);

/// The images that can be viewed. Their number is limited, however long the run lasts.
#[derive(Debug, Default)]
pub(crate) struct Gallery {
    pub all: Vec<Arc<Published>>,
    /// The total number of published images.
    published: usize,
}

impl Gallery {
    /// Adds an image. If there is no room, it replaces the oldest one.
    pub fn add(&mut self, published: Arc<Published>) {
        match self.all.get_mut(self.published % MAX_IMAGES) {
            Some(oldest) => *oldest = published,
            None => self.all.push(published),
        }
        self.published += 1;
    }
}

/// A sealed image whose sealing was acknowledged.
#[derive(Debug)]
pub(crate) struct Published {
    pub image: ImageId,
    pub owner: UserName,
    pub digest: [u8; 32],
    pub viewers: Vec<Viewer>,
    /// The file, which is only kept for some images. For these, every view checks whether it can be opened.
    pub file: Option<SealedFile>,
    /// The hash that all copies of the file share, if the owner passes it on to others.
    pub root: Option<[u8; 32]>,
}

impl Published {
    /// Whether a user was ever granted views in person.
    pub(crate) fn has_viewer(&self, user: &UserName) -> bool {
        self.viewers.iter().any(|viewer| viewer.user == *user)
    }
}

/// A grant, as the simulated users remember it.
#[derive(Debug)]
pub(crate) struct Viewer {
    pub user: UserName,
    /// The approximate number of views left. Every attempt reduces it, whatever its outcome.
    pub left: AtomicU32,
}
