//! Opened originals that wait for their page. Each has an address that works only once, so that neither a cache nor the
//! browser's history can show it again.

use parking_lot::Mutex;
use veil_env::Entropy;
use veil_types::{ImageId, Media};
use veil_user::{UserError, Viewed};

/// The maximum number of waiting originals. A further one replaces the oldest.
const WAITING: usize = 4;

/// The opened originals. If one is never fetched, its view is not complete, and the next view of the same image returns
/// it again.
#[derive(Default)]
pub struct Pictures(Mutex<Vec<Waiting>>);

struct Waiting {
    address: String,
    image: ImageId,
    media: Media,
    viewed: Viewed,
}

impl Pictures {
    /// Keeps an original until it is fetched. Returns the last part of its address.
    pub fn add(&self, image: ImageId, media: Media, viewed: Viewed) -> String {
        let address = format!("{:032x}", Entropy::from_system().bits());
        let mut waiting = self.0.lock();
        if waiting.len() >= WAITING {
            waiting.remove(0);
        }
        waiting.push(Waiting { address: address.clone(), image, media, viewed });
        address
    }

    /// Drops the original of an image. Its request could not be repeated otherwise.
    pub fn forget(&self, image: ImageId) {
        self.0.lock().retain(|waiting| waiting.image != image);
    }

    /// The original at an address. Only the first request gets it.
    ///
    /// # Errors
    /// If it cannot be recorded that the view is complete.
    pub fn take(&self, address: &str) -> Result<Option<(Media, Vec<u8>)>, UserError> {
        let mut waiting = self.0.lock();
        let Some(at) = waiting.iter().position(|waiting| waiting.address == address) else { return Ok(None) };
        let Waiting { media, mut viewed, .. } = waiting.remove(at);
        let original = std::mem::take(&mut viewed.original);
        viewed.settle()?;
        Ok(Some((media, original)))
    }
}
