//! What is known about a partial file: the manifest, and the hashes of the pieces. It is in a file beside it.
//!
//! It does not list the pieces that are there, because the hashes show this after any interruption. So this file is
//! written only once, before the first piece.

use std::{
    fs::{self, File},
    io::{self, Read as _, Write as _},
    path::Path,
};

use veil_crypto::identity::PublicKey;
use veil_types::{ImageId, codec, shown};

use crate::{
    PARTIAL_FORMAT,
    transfer::{PieceHashes, SignedManifest},
};

/// What the file begins with. The version follows.
const MAGIC: &[u8; 8] = b"VEILPART";
const VERSION: u8 = PARTIAL_FORMAT.written as u8;
/// Length of the checksum at the end, bytes.
const SUM_LEN: usize = 32;
/// Maximum length, bytes: the hashes of the largest sealed image, and some more.
const MAX_LEN: u64 = 264 << 10;

/// A manifest and the hashes that belong to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    /// The owner's manifest.
    pub manifest: SignedManifest,
    /// The hashes of the file that it describes.
    pub hashes: PieceHashes,
}

impl Description {
    /// Puts both together. `None` if the hashes do not belong to the manifest.
    pub fn new(manifest: SignedManifest, hashes: &[u8]) -> Option<Self> {
        let about = manifest.unverified();
        let hashes = PieceHashes::from_bytes(about.length, hashes)?;
        (hashes.root() == about.root).then_some(Self { manifest, hashes })
    }

    fn to_bytes(&self) -> io::Result<Vec<u8>> {
        let mut bytes = [&MAGIC[..], &[VERSION]].concat();
        codec::encode_into(&self.manifest, &mut bytes).map_err(io::Error::other)?;
        bytes.extend(self.hashes.to_bytes());
        bytes.extend(blake3::hash(&bytes).as_bytes());
        Ok(bytes)
    }

    fn from_bytes(bytes: &[u8], image: ImageId, owner: Option<&PublicKey>) -> Option<Self> {
        let (content, sum) = bytes.split_at_checked(bytes.len().checked_sub(SUM_LEN)?)?;
        if blake3::hash(content).as_bytes() != sum {
            return None;
        }
        let mut rest = content.strip_prefix(MAGIC)?.strip_prefix(&[VERSION])?;
        let manifest: SignedManifest = codec::decode_first(&mut rest).ok()?;
        manifest.check(image, owner).ok()?;
        Self::new(manifest, rest)
    }

    /// Writes it to a new file. This needs no sync, because a torn file counts as absent.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        remove(path)?;
        File::create_new(path)?.write_all(&self.to_bytes()?)
    }

    /// Reads it back. `None` if there is none, or it is damaged or about another image.
    pub fn read(path: &Path, image: ImageId, owner: Option<&PublicKey>) -> io::Result<Option<Self>> {
        let mut bytes = Vec::new();
        match File::open(path) {
            Ok(file) => file.take(MAX_LEN).read_to_end(&mut bytes)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        Ok(Self::from_bytes(&bytes, image, owner))
    }
}

/// Refuses a file that a newer program has written. One that cannot be read says nothing about that.
pub fn check_version(path: &Path) -> io::Result<()> {
    let mut head = [0; MAGIC.len() + 1];
    let is_read = File::open(path).and_then(|mut file| file.read_exact(&mut head)).is_ok();
    let found = if is_read && head.starts_with(MAGIC) { head[MAGIC.len()] } else { VERSION };
    let named = |newer| io::Error::new(io::ErrorKind::Unsupported, format!("{}: {newer}", shown(path)));
    PARTIAL_FORMAT.refuse_newer(found.into()).map_err(named)
}

/// Deletes a file, if it exists.
pub fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use veil_crypto::identity::KeyPair;

    use super::*;
    use crate::transfer::Manifest;

    const IMAGE: ImageId = ImageId(9);

    fn owner() -> KeyPair {
        KeyPair::from_seed([1; 32])
    }

    fn description() -> Description {
        let read = |at: u64, buffer: &mut [u8]| {
            buffer.fill(at.to_be_bytes()[6]);
            Ok(())
        };
        let hashes = PieceHashes::compute(20_000, read).unwrap();
        let manifest = Manifest { image: IMAGE, length: 20_000, root: hashes.root() }.sign(&owner());
        Description { manifest, hashes }
    }

    #[test]
    fn golden_bytes_of_the_file_beside_a_partial_one() {
        let bytes = description().to_bytes().unwrap();
        assert_eq!(bytes[..13], *b"VEILPART\x01\x09\xfb\x20\x4e");
        // Magic, image, length, root, signature, two hashes, checksum.
        assert_eq!(bytes.len(), 9 + 1 + 3 + 32 + 64 + 2 * 32 + 32);
        assert_eq!(blake3::hash(&bytes).to_hex()[..16], *"80235eebe3de1fa8");
        assert_eq!(Description::from_bytes(&bytes, IMAGE, Some(&owner().public())), Some(description()));
    }

    #[test]
    fn what_is_torn_or_unrelated_counts_as_absent() {
        let bytes = description().to_bytes().unwrap();
        let owner = owner().public();
        for end in 0..bytes.len() {
            assert_eq!(Description::from_bytes(&bytes[..end], IMAGE, Some(&owner)), None, "{end} bytes");
        }
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(Description::from_bytes(&changed, IMAGE, Some(&owner)), None, "byte {at}");
        }
        assert_eq!(Description::from_bytes(&bytes, ImageId(8), Some(&owner)), None);
        assert_eq!(Description::from_bytes(&bytes, IMAGE, Some(&KeyPair::from_seed([2; 32]).public())), None);
    }
}
