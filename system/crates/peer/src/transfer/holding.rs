//! A sealed file that a peer holds and can send to others.

use std::{io, path::Path, sync::Arc, time::Duration};

use veil_crypto::identity::KeyPair;
use veil_types::ImageId;
use veil_user::{BlankCopy, CopyError};

use super::{HashCache, Manifest, PieceHashes, SignedManifest, piece_bytes};

/// How long to wait for a file whose permission block is being replaced.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a file cannot be served.
#[derive(Debug, thiserror::Error)]
pub enum HoldingError {
    /// It cannot be read, or is no sealed image in the form that Veil writes.
    #[error(transparent)]
    Copy(#[from] CopyError),
    /// It is not the file that the owner's manifest describes.
    #[error("this is not the file that its owner signed: it was changed, or saved by another program")]
    OtherFile,
}

impl From<io::Error> for HoldingError {
    fn from(error: io::Error) -> Self {
        Self::Copy(error.into())
    }
}

/// An open sealed file, with what is needed to send it. Clones share the file.
#[derive(Debug, Clone)]
pub struct Holding {
    copy: Arc<BlankCopy>,
    manifest: SignedManifest,
    hashes: Arc<PieceHashes>,
}

impl Holding {
    /// Opens an image of one's own and signs its manifest. This reads the whole file.
    ///
    /// # Errors
    /// If the file cannot be read, or is no sealed image in the form that Veil writes.
    pub fn sign(
        path: &Path,
        image: ImageId,
        owner: &KeyPair,
        cache: &HashCache,
    ) -> Result<Self, HoldingError> {
        let copy = BlankCopy::open(path, LOCK_TIMEOUT)?;
        let hashes = hash(&copy)?;
        let manifest = Manifest { image, length: copy.length(), root: hashes.root() }.sign(owner);
        cache.put(hashes.clone());
        Ok(Self { copy: Arc::new(copy), manifest, hashes })
    }

    /// Opens a file whose manifest is known. The first time, this reads the whole file.
    ///
    /// # Errors
    /// If the file cannot be read, or does not match the manifest.
    pub fn open(path: &Path, manifest: &SignedManifest, cache: &HashCache) -> Result<Self, HoldingError> {
        let copy = BlankCopy::open(path, LOCK_TIMEOUT)?;
        let Manifest { length, root, .. } = *manifest.unverified();
        if copy.length() != length {
            return Err(HoldingError::OtherFile);
        }
        let hashes = match cache.get(&root) {
            Some(hashes) => hashes,
            None => {
                let hashes = hash(&copy)?;
                if hashes.root() != root {
                    return Err(HoldingError::OtherFile);
                }
                cache.put(hashes.clone());
                hashes
            }
        };
        Ok(Self { copy: Arc::new(copy), manifest: *manifest, hashes })
    }

    /// What the owner says about the file.
    pub fn manifest(&self) -> &SignedManifest {
        &self.manifest
    }

    /// The hashes of the file's pieces.
    pub(super) fn hashes(&self) -> &PieceHashes {
        &self.hashes
    }

    /// Reads a piece to the beginning of `buffer`, which has room for one, and returns its length, bytes. `None` if the
    /// file has changed since it was hashed, or cannot be read.
    pub(super) fn read(&self, piece: u32, buffer: &mut [u8]) -> Option<usize> {
        let at = piece_bytes(piece, self.hashes.length());
        let bytes = buffer.get_mut(..at.end.checked_sub(at.start)? as usize)?;
        self.copy.read_at(at.start, bytes).ok()?;
        // Without this check, a failing disk would make the peer seem to misbehave.
        self.hashes.verify(piece, bytes).then_some(bytes.len())
    }
}

fn hash(copy: &BlankCopy) -> io::Result<Arc<PieceHashes>> {
    PieceHashes::compute(copy.length(), |at, buffer| copy.read_at(at, buffer)).map(Arc::new)
}
