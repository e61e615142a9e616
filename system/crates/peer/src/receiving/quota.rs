//! Limits the disk space that the images of each other user take.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use veil_types::{ImageId, UserName};

use crate::live_library::LiveLibrary;

/// The default for each owner, bytes.
pub const DEFAULT_QUOTA: u64 = 50 << 30;
/// How many refused images are remembered: the newest.
const REMEMBERED: usize = 100_000;

/// Admits files by the length in their manifests, before any piece is written.
pub struct Quota {
    /// Bytes for each owner.
    pub limit: u64,
    library: LiveLibrary,
    /// The owners and lengths of files that are admitted, and may not be in the library yet.
    reserved: Mutex<BTreeMap<ImageId, (UserName, u64)>>,
    /// The lengths of files that did not fit, so that no holder is asked again until they do.
    refused: Mutex<BTreeMap<ImageId, u64>>,
}

impl Quota {
    pub fn new(limit: u64, library: LiveLibrary) -> Self {
        Self { limit, library, reserved: Mutex::default(), refused: Mutex::default() }
    }

    /// Reserves room for a file until it is [released](Self::release). Returns whether it fits.
    pub fn admit(&self, image: ImageId, owner: &UserName, length: u64) -> bool {
        let mut reserved = self.reserved.lock();
        reserved.remove(&image);
        let stored = self.library.bytes_of(owner, reserved.keys().copied());
        let arriving: u64 = reserved.values().filter(|(of, _)| of == owner).map(|(_, bytes)| bytes).sum();
        let fits = stored + arriving + length <= self.limit;
        let mut refused = self.refused.lock();
        if fits {
            let mut trash = self.library.trash();
            // Deleted images count too, but give way.
            let shrunk = trash.shrink(Some(owner), self.limit - stored - arriving - length);
            if let Err(error) = shrunk.and_then(|()| trash.make_room(Some(owner), length)) {
                tracing::warn!(
                    "a deleted image cannot be erased: {}",
                    veil_env::os_error::with_causes(&error)
                );
            }
            reserved.insert(image, (owner.clone(), length));
            refused.remove(&image);
        } else {
            if refused.len() >= REMEMBERED {
                refused.pop_first();
            }
            refused.insert(image, length);
        }
        fits
    }

    pub fn release(&self, image: ImageId) {
        self.reserved.lock().remove(&image);
    }

    /// Whether a file was refused, and still does not fit.
    pub fn excludes(&self, image: ImageId, owner: &UserName) -> bool {
        let length = self.refused.lock().get(&image).copied();
        length.is_some_and(|length| !self.admit(image, owner, length))
    }
}
