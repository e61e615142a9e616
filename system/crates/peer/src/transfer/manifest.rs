//! The manifest: the owner's signed description of an image's file, with which anybody can pass the file on.

use std::{
    fs::{self, File},
    io::{self, Read as _, Write as _},
    path::Path,
};

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{KeyPair, PublicKey, SIGNATURE_LEN};
use veil_env::files::{Existing, Readers, TemporaryFile, folder_of};
use veil_types::{ImageId, codec};
use veil_user::MAX_FILE_BYTES;

/// Distinguishes these signatures from those of other messages.
const SIGNED: &[u8] = b"veil manifest of a sealed file 1";

/// Maximum length of a signed manifest in a file, bytes.
const MAX_LEN: u64 = 1_024;

/// Identifies the file of a sealed image [without its permission block](veil_user::BlankCopy).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The image that the file holds.
    pub image: ImageId,
    /// Length of the file, bytes. At most [`MAX_FILE_BYTES`].
    pub length: u64,
    /// The BLAKE3 hash of the file without its permission block.
    pub root: [u8; 32],
}

impl Manifest {
    /// Signs the manifest with the owner's key. The signature is deterministic.
    pub fn sign(self, owner: &KeyPair) -> SignedManifest {
        let signature = owner.sign(&self.signed_bytes());
        let (first, second) = signature.split_at(SIGNATURE_LEN / 2);
        let mut halves = [[0; SIGNATURE_LEN / 2]; 2];
        halves[0].copy_from_slice(first);
        halves[1].copy_from_slice(second);
        SignedManifest { manifest: self, signature: halves }
    }

    /// What is signed: all fields in a fixed length, numbers big-endian.
    fn signed_bytes(&self) -> Vec<u8> {
        let Self { image, length, root } = self;
        [SIGNED, &image.0.to_be_bytes(), &length.to_be_bytes(), root].concat()
    }
}

/// A manifest with the owner's signature. Do not trust it before it is [verified](Self::verify).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedManifest {
    manifest: Manifest,
    /// In two halves, because serde does not support longer arrays.
    signature: [[u8; SIGNATURE_LEN / 2]; 2],
}

/// Why a manifest is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadManifest {
    /// The owner did not sign it.
    #[error("the manifest is forged: the owner did not sign it")]
    Forged,
    /// It is about another image.
    #[error("the manifest is of image {found}, expected {expected}")]
    OtherImage {
        /// Its image.
        found: ImageId,
        /// The expected image.
        expected: ImageId,
    },
    /// No sealed file has this length.
    #[error("the manifest names a file of {length} bytes, expected 1 to {MAX_FILE_BYTES}")]
    Length {
        /// The length, bytes.
        length: u64,
    },
}

impl SignedManifest {
    /// The manifest, if this image's owner signed it.
    ///
    /// # Errors
    /// If it is forged, of another image, or names an impossible length.
    pub fn verify(&self, image: ImageId, owner: &PublicKey) -> Result<&Manifest, BadManifest> {
        self.check(image, Some(owner))
    }

    /// The same, but without a `signer` the signature is not verified.
    pub(super) fn check(&self, image: ImageId, signer: Option<&PublicKey>) -> Result<&Manifest, BadManifest> {
        let Manifest { image: found, length, .. } = self.manifest;
        if found != image {
            return Err(BadManifest::OtherImage { found, expected: image });
        }
        let mut signature = [0; SIGNATURE_LEN];
        signature.copy_from_slice(self.signature.as_flattened());
        if signer.is_some_and(|key| !key.verifies(&self.manifest.signed_bytes(), &signature)) {
            return Err(BadManifest::Forged);
        }
        if !(1..=MAX_FILE_BYTES).contains(&length) {
            return Err(BadManifest::Length { length });
        }
        Ok(&self.manifest)
    }

    /// The manifest, whoever signed it.
    pub fn unverified(&self) -> &Manifest {
        &self.manifest
    }

    /// Writes it to a file, whose folder is created if necessary. An existing file is replaced.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(folder_of(path))?;
        let mut file = TemporaryFile::new(path, Readers::Owner)?;
        file.file().write_all(&codec::encode(self).map_err(io::Error::other)?)?;
        file.persist(Existing::Replaced).map(drop)
    }

    /// Reads it back. `None` if the file does not exist, or contains something else.
    pub fn read(path: &Path) -> Option<Self> {
        Self::read_if_there(path).ok().flatten()
    }

    /// The same, but a file that cannot be read now is an error.
    pub(crate) fn read_if_there(path: &Path) -> io::Result<Option<Self>> {
        let mut bytes = Vec::new();
        match File::open(path).and_then(|file| file.take(MAX_LEN).read_to_end(&mut bytes)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(|_| codec::decode(&bytes).ok()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner() -> KeyPair {
        KeyPair::from_seed([1; 32])
    }

    fn manifest() -> Manifest {
        Manifest { image: ImageId(9), length: 1_400_000, root: [7; 32] }
    }

    #[test]
    fn golden_bytes_of_a_manifest() {
        let bytes = codec::encode(&manifest().sign(&owner())).unwrap();
        let expected = [&[9][..], &[252, 0xc0, 0x5c, 0x15, 0], &[7; 32]].concat();
        assert_eq!((bytes.len(), &bytes[..38]), (102, &expected[..]));
        assert_eq!(blake3::hash(&bytes).to_hex()[..16], *"236074d58c3679e3");
    }

    #[test]
    fn only_the_owner_can_say_what_the_file_is() {
        let signed = manifest().sign(&owner());
        let owner = owner().public();
        assert_eq!(signed.verify(ImageId(9), &owner), Ok(&manifest()));
        let other = KeyPair::from_seed([2; 32]).public();
        assert_eq!(signed.verify(ImageId(9), &other), Err(BadManifest::Forged));
        let refused = signed.verify(ImageId(8), &owner);
        assert_eq!(refused, Err(BadManifest::OtherImage { found: ImageId(9), expected: ImageId(8) }));
        for changed in [Manifest { length: 1, ..manifest() }, Manifest { root: [8; 32], ..manifest() }] {
            let forged = SignedManifest { manifest: changed, ..signed };
            assert_eq!(forged.verify(ImageId(9), &owner), Err(BadManifest::Forged));
        }
    }

    #[test]
    fn a_length_has_its_limit_even_if_the_owner_signs_it() {
        for length in [0, MAX_FILE_BYTES + 1, u64::MAX] {
            let signed = Manifest { length, ..manifest() }.sign(&owner());
            assert_eq!(signed.verify(ImageId(9), &owner().public()), Err(BadManifest::Length { length }));
        }
    }
}
