//! Opened originals, in memory. Each address works only once, so that neither a cache nor the browser's history can show
//! a picture again.
//!
//! A *sitting* lasts while the viewer of a page is open. Within it, a picture gets new addresses without another view, so
//! that a reload, or a step back, costs nothing.

use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use veil_env::Entropy;
use veil_types::{ImageId, Media};
use veil_user::{UserError, Viewed};

/// Maximum size of all pictures, bytes. Beyond it, the oldest ones are dropped.
const MAX_BYTES: usize = 256 << 20;
/// How long a picture is kept without a sign of life from its page. Hidden pages give one every minute.
const KEPT: Duration = Duration::from_secs(90);

/// The opened originals, oldest first. If one is never fetched, its view is not complete, and the next view of the same
/// image returns it again.
#[derive(Default)]
pub struct Pictures(Mutex<Vec<Held>>);

/// An opened image, as the browser gets it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Picture {
    pub image: ImageId,
    pub media: Media,
    pub bytes: Bytes,
    /// `None` for the owner.
    pub views_left: Option<u32>,
}

struct Held {
    picture: Picture,
    sitting: Option<String>,
    address: Option<String>,
    /// The view, until it is complete.
    viewed: Option<Viewed>,
    until: Instant,
}

impl Held {
    fn renew(&mut self) -> (String, Picture) {
        self.until = Instant::now() + KEPT;
        (self.address.insert(format!("{:032x}", Entropy::from_system().bits())).clone(), self.picture.clone())
    }
}

impl Pictures {
    /// Keeps a picture until it is fetched, or else until its sitting ends. Returns the last part of its address.
    pub fn add(
        &self,
        picture: Picture,
        sitting: Option<String>,
        viewed: Option<Viewed>,
    ) -> (String, Picture) {
        let mut all = self.0.lock();
        let mut bytes = picture.bytes.len() + all.iter().map(|held| held.picture.bytes.len()).sum::<usize>();
        while bytes > MAX_BYTES && !all.is_empty() {
            bytes -= all.remove(0).picture.bytes.len();
        }
        let mut held = Held { picture, sitting, address: None, viewed, until: Instant::now() };
        let offered = held.renew();
        all.push(held);
        offered
    }

    /// A new address for a picture that was opened in this sitting, if it is still here.
    pub fn again(&self, image: ImageId, sitting: &str) -> Option<(String, Picture)> {
        let is_meant =
            |held: &&mut Held| held.picture.image == image && held.sitting.as_deref() == Some(sitting);
        self.0.lock().iter_mut().find(is_meant).map(Held::renew)
    }

    /// Drops the picture of an image whose view is not complete. Its request could not be repeated otherwise.
    pub fn forget(&self, image: ImageId) {
        self.0.lock().retain(|held| held.picture.image != image || held.viewed.is_none());
    }

    /// Prolongs a sitting, or ends it.
    pub fn note(&self, sitting: &str, is_open: bool) {
        self.0.lock().retain_mut(|held| {
            let is_meant = held.sitting.as_deref() == Some(sitting);
            if is_meant {
                held.until = Instant::now() + KEPT;
            }
            is_open || !is_meant
        });
    }

    /// The picture at an address. Only the first request gets it.
    ///
    /// # Errors
    /// If it cannot be recorded that the view is complete.
    pub fn take(&self, address: &str) -> Result<Option<Picture>, UserError> {
        let mut all = self.0.lock();
        let Some(held) = all.iter_mut().find(|held| held.address.as_deref() == Some(address)) else {
            return Ok(None);
        };
        held.address = None;
        let (picture, viewed) = (held.picture.clone(), held.viewed.take());
        all.retain(|held| held.address.is_some() || held.sitting.is_some());
        viewed.map(Viewed::settle).transpose()?;
        Ok(Some(picture))
    }

    /// Drops the pictures of pages that are gone. Never returns.
    pub async fn keep_expiring(&self) {
        loop {
            sleep(KEPT / 9).await;
            self.0.lock().retain(|held| held.until > Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_picture_lasts_as_long_as_its_sitting_and_each_address_works_once() {
        let (pictures, image) = (Pictures::default(), ImageId(1));
        let picture =
            Picture { image, media: Media::Png, bytes: Bytes::from_static(b"png"), views_left: Some(0) };
        let (address, _) = pictures.add(picture.clone(), Some("one".to_owned()), None);
        assert_eq!(pictures.take(&address).unwrap(), Some(picture.clone()));
        assert_eq!(pictures.take(&address).unwrap(), None);
        assert_eq!(pictures.again(image, "other"), None);
        for _ in 0..3 {
            timeout(KEPT / 2, pictures.keep_expiring()).await.unwrap_err();
            pictures.note("one", true);
        }
        assert!(pictures.again(image, "one").is_some());
        timeout(2 * KEPT, pictures.keep_expiring()).await.unwrap_err();
        assert_eq!(pictures.again(image, "one"), None, "the page is gone");

        pictures.add(picture, Some("two".to_owned()), None);
        pictures.note("two", false);
        assert_eq!(pictures.again(image, "two"), None);
    }
}
