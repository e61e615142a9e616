//! Verifies the files of a running peer.

use std::{collections::BTreeSet, path::Path};

use stego::StegoError;
use veil_crypto::seal::SealError;
use veil_env::os_error::with_causes;
use veil_types::ImageId;
use veil_user::{BlankCopy, CopyError, Reading};

use super::{LOCKED, LiveLibrary, off_thread};
use crate::{
    library::{Item, verify::set_aside},
    transfer::{HashCache, Holding, HoldingError},
};

/// What reading a whole file shows, from the worst to the best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// It was damaged, and is set aside.
    Gone,
    /// It may open, but cannot be sent: it is unreadable or was saved again, or its manifest is lost.
    Unusable,
    /// Another program has locked it, or a newer one has written it.
    Unknown,
    Intact,
}

impl LiveLibrary {
    /// The images whose files are new, have changed or could not be served, and were not [verified](Self::verify) since.
    pub fn unverified(&self) -> BTreeSet<ImageId> {
        self.0.unverified.lock().clone()
    }

    /// Adds to those.
    pub fn doubt(&self, images: BTreeSet<ImageId>) {
        self.0.unverified.lock().extend(images);
    }

    /// Reads the files of an image, and sets damaged ones aside. Returns the condition of the best, and the bytes read.
    /// It blocks.
    pub fn verify(&self, image: ImageId) -> (Condition, u64) {
        self.0.unverified.lock().remove(&image);
        let copies = self.0.copies(image);
        let best = copies.iter().map(|item| self.condition(item)).max();
        (best.unwrap_or(Condition::Gone), copies.iter().map(Item::bytes).sum())
    }

    /// Takes an image out of the trash, because the directory lists it again. Returns whether it is in the library now.
    ///
    /// The file is verified before it is offered, since its owner takes an offer for the promise that it comes back.
    pub async fn untrash(&self, image: ImageId) -> bool {
        if !self.trash().files.contains_key(&image) {
            return false;
        }
        let (this, looking) = (self.clone(), self.0.looking.clone().lock_owned().await);
        let taken = off_thread(move || {
            let _looking = looking;
            let path = this.trash().take_out(image).ok()??;
            match this.library().read_item(&path) {
                Ok(Some(item)) => Some((path, this.condition(&item))),
                Ok(None) | Err(CopyError::Seal(_)) => {
                    set_aside(&path, &"it holds no sealed image").ok().and(None)
                }
                Err(_) => None,
            }
        });
        let Ok(Some((path, condition))) = taken.await else { return false };
        condition != Condition::Gone
            && self.add(path, condition == Condition::Intact).await.is_ok()
            && self.find(image).is_some()
    }

    fn condition(&self, item: &Item) -> Condition {
        let read =
            Reading::open(&item.path, LOCKED).and_then(|copy| match copy.read()?.block.is_consistent() {
                true => Ok(()),
                false => Err(SealError::Forged.into()),
            });
        let sendable = match (read, &item.manifest) {
            (Err(CopyError::Seal(SealError::Picture(StegoError::NewerVersion { .. }))), _) => {
                return Condition::Unknown;
            }
            (Err(CopyError::Seal(error)), _) => {
                return set_aside(&item.path, &error).map_or(Condition::Unusable, |()| Condition::Gone);
            }
            (Err(error), _) => Err(error.into()),
            // The owner signs a manifest when one is needed.
            _ if item.owner == self.0.user => {
                BlankCopy::open(&item.path, LOCKED).map(drop).map_err(HoldingError::from)
            }
            (_, Some(manifest)) => Holding::open(&item.path, manifest, &HashCache::default()).map(drop),
            (_, None) => Err(HoldingError::OtherFile),
        };
        match sendable {
            Ok(()) => Condition::Intact,
            Err(HoldingError::OtherFile | HoldingError::Copy(CopyError::Io(_) | CopyError::Seal(_))) => {
                Condition::Unusable
            }
            Err(HoldingError::Copy(_)) => Condition::Unknown,
        }
    }

    /// Frees the name under which an image is stored, if a file there is too damaged to tell what it holds.
    pub fn clear_name(&self, path: &Path) {
        let is_other = self.0.scan.lock().is_other(path);
        if is_other
            && matches!(self.library().read_item(path), Ok(None))
            && let Err(error) = set_aside(path, &"it holds no sealed image")
        {
            tracing::warn!("a damaged file is in the way: {}", with_causes(&error));
        }
    }
}
