//! The photos that simulated users seal: a built-in set, or a folder that the user chooses.

mod built_in;
mod folder;
mod noise;
mod scene;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
pub use folder::PhotoError;
use veil_crypto::seal::thumbnail;

/// One photo, as its owner has it on disk.
#[derive(Debug, Clone)]
pub struct Photo {
    /// The file: PNG or JPEG.
    pub bytes: Arc<[u8]>,
    /// BLAKE3 of `bytes`.
    pub digest: [u8; 32],
    /// A name for messages.
    pub name: String,
    thumbnail: Arc<OnceLock<Option<Bytes>>>,
}

impl Photo {
    fn new(name: String, bytes: Vec<u8>) -> Self {
        let (digest, thumbnail) = (*blake3::hash(&bytes).as_bytes(), Arc::default());
        Self { digest, bytes: bytes.into(), name, thumbnail }
    }

    /// The thumbnail, if the photo can be decoded. It is created on the first call, which takes a while.
    pub fn thumbnail(&self) -> Option<&Bytes> {
        let make = || {
            let made = thumbnail(&self.bytes);
            made.inspect_err(|error| tracing::warn!(photo = %self.name, %error, "no thumbnail")).ok()
        };
        self.thumbnail.get_or_init(|| make().map(Bytes::from)).as_ref()
    }
}

/// A set of photos; never empty.
#[derive(Debug, Clone)]
pub struct Photos {
    photos: Vec<Photo>,
}

impl Photos {
    /// Every photo.
    pub fn all(&self) -> &[Photo] {
        &self.photos
    }

    /// Selects a photo with a random `number`. All photos are equally likely.
    pub fn pick(&self, number: u64) -> &Photo {
        // The upper half of the product is `number` / 2^64 times the length, and so always below the length.
        let index = (u128::from(number) * self.photos.len() as u128) >> 64;
        &self.photos[index as usize]
    }
}

#[cfg(test)]
mod tests;
