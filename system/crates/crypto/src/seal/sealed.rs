//! Creates, reads and opens sealed images, and replaces their permission blocks.

use serde::Serialize;
use stego::{
    Cover, StegoError,
    carrier::{self, EmbeddingPlan, Payload},
    layout::{FIRST_VERSION, Geometry, Header, Kind},
};
use veil_types::{
    ImageId, Media, UserName, codec,
    mutant::{Mutant, is_planted},
};

use super::{BodyHash, MaskedGrants, Nonce, PermissionBlock, SealError, SignedBlock};
use crate::{
    ContentKey,
    identity::{ClusterKeys, PublicKey},
};

/// Identifies the cipher, the commitment and their parameters. Another choice would need another name.
const SUITE: &str = "veil 2 AES-256-GCM BLAKE3-commitment";

/// Readers of version 3 refuse an original with more pixels, but only after they have used a view.
const MAX_VERSION_3_PIXELS: u64 = 100_000_000;

/// The properties of an image that never change.
#[derive(Debug, Clone, Copy)]
pub struct Subject<'a> {
    /// The id of the image.
    pub image: ImageId,
    /// The user who owns the image.
    pub owner: &'a UserName,
    /// The owner's public key.
    pub owner_key: PublicKey,
    /// The format of the original.
    pub media: Media,
    /// The length of the original, bytes.
    pub original_len: u64,
    /// The BLAKE3 digest of the original.
    pub digest: &'a [u8; 32],
    /// The content key.
    pub key: &'a ContentKey,
    /// The hash of the [encrypted](Self::encrypt) body. `None` for images that were sealed before version 3.
    pub body: Option<BodyHash>,
}

/// The context that is authenticated with the ciphertext: it does not open under another id, owner, format or
/// length. This is unchanged since version 2 of the format.
#[derive(Serialize)]
struct Bound<'a> {
    suite: &'static str,
    version: u8,
    image: ImageId,
    owner: &'a UserName,
    owner_key: PublicKey,
    media: Media,
    original_len: u64,
}

impl Bound<'_> {
    fn bytes(block: &PermissionBlock) -> Result<Vec<u8>, SealError> {
        let PermissionBlock { image, ref owner, owner_key, media, original_len, .. } = *block;
        Bound { suite: SUITE, version: FIRST_VERSION, image, owner, owner_key, media, original_len }.encode()
    }

    fn encode(&self) -> Result<Vec<u8>, SealError> {
        Ok(codec::encode(self)?)
    }
}

impl Subject<'_> {
    fn bound(&self) -> Result<Vec<u8>, SealError> {
        let Self { image, owner, owner_key, media, original_len, .. } = *self;
        Bound { suite: SUITE, version: FIRST_VERSION, image, owner, owner_key, media, original_len }.encode()
    }

    /// Encrypts the original file for [`seal_image`], and returns the hash for its permission blocks. The key
    /// must never encrypt another original. The result is deterministic.
    ///
    /// # Errors
    /// If `original` has another length than `self`.
    pub fn encrypt(&self, original: &[u8], scratch: &mut Scratch) -> Result<BodyHash, SealError> {
        scratch.hash = None;
        if self.original_len != original.len() as u64 {
            return Err(SealError::OtherImage { field: "length" });
        }
        let bound = self.bound()?;
        let nonce = self.key.nonce(self.digest, &bound);
        let body = &mut scratch.body;
        body.clear();
        body.extend_from_slice(&nonce.0);
        self.key.encrypt(nonce, original, &bound, body)?;
        let hash = BodyHash::of(body);
        scratch.hash = Some(hash);
        scratch.pixels = veil_photo::pixels_in_header(original).unwrap_or_default();
        Ok(hash)
    }

    /// Creates and signs the permission block of a revision.
    ///
    /// # Errors
    /// If there are too many grants.
    pub fn block<'a>(
        &self,
        grants: impl IntoIterator<Item = (&'a UserName, u32)>,
        revision: u64,
        issued_ms: u64,
        cluster: &ClusterKeys,
    ) -> Result<SignedBlock, SealError> {
        let viewers = grants.into_iter().map(|(user, views)| (cluster.finder(user), views));
        let block = PermissionBlock {
            image: self.image,
            owner: self.owner.clone(),
            owner_key: self.owner_key,
            media: self.media,
            original_len: self.original_len,
            key_commitment: self.key.commitment(),
            nonce: self.key.nonce(self.digest, &self.bound()?),
            grants: MaskedGrants::new(self.image, revision, viewers),
            revision,
            issued_ms,
            cluster: cluster.public(),
            body: self.body,
        };
        block.sign(cluster)
    }
}

/// Reusable buffers for sealing.
#[derive(Debug, Default)]
pub struct Scratch {
    body: Vec<u8>,
    /// The hash of the body.
    hash: Option<BodyHash>,
    /// The number of pixels of the original, as far as the version depends on it.
    pixels: u64,
    read_back: Vec<u8>,
}

impl Scratch {
    /// The capacity of the larger buffer, bytes.
    pub fn capacity(&self) -> usize {
        self.body.capacity().max(self.read_back.capacity())
    }
}

/// Hides the [encrypted](Subject::encrypt) original in `scratch` in the cover, and writes the PNG file to
/// `png`, which is overwritten. `block` must be made by [`Subject::block`] for the same image.
///
/// [`SealedFile::open`] returns exactly the bytes of the original. The result is deterministic, and is
/// verified.
///
/// # Errors
/// If no enlargement of the cover is large enough, the block belongs to another image, or the verification
/// fails.
pub fn seal_image(
    block: &SignedBlock,
    cover: &Cover,
    scratch: &mut Scratch,
    png: &mut Vec<u8>,
) -> Result<EmbeddingPlan, SealError> {
    let about = block.unverified();
    if about.body.is_none() || about.body != scratch.hash {
        return Err(SealError::OtherImage { field: "body" });
    }
    let plan = EmbeddingPlan::new(cover, scratch.body.len())?;
    let version = if scratch.pixels > MAX_VERSION_3_PIXELS { 4 } else { about.version() };
    let payload = Payload { version, kind: Kind::SealedImage, block: block.as_bytes(), body: &scratch.body };
    carrier::write(cover, &plan, payload, &mut scratch.read_back, png)?;
    Ok(plan)
}

/// A sealed image as it can be read without the key.
#[derive(Debug, Clone, PartialEq)]
pub struct SealedFile {
    /// The permission block, which is not verified yet.
    pub block: SignedBlock,
    /// The picture's dimensions.
    pub geometry: Geometry,
    /// What is hidden in the picture, and how long it is.
    pub header: Header,
    /// Nonce, encrypted original and tag.
    body: Vec<u8>,
}

impl SealedFile {
    /// Parses a sealed PNG file from any source.
    ///
    /// # Errors
    /// If it is not a sealed image, is damaged or of a newer version, or its permission block does not match
    /// the body.
    pub fn read(file: &[u8]) -> Result<Self, SealError> {
        let carrier::Hidden { geometry, header, block, body } = carrier::read(file)?;
        if header.kind != Kind::SealedImage {
            let (found, expected) = (header.kind.name(), Kind::SealedImage.name());
            return Err(StegoError::OtherKind { found, expected }.into());
        }
        let block = SignedBlock::decode(&block)?;
        let about = block.unverified();
        if body.get(..Nonce::LEN) != Some(&about.nonce.0[..]) {
            return Err(SealError::OtherImage { field: "nonce" });
        }
        if (body.len() - Nonce::LEN) as u64 != about.original_len.saturating_add(ContentKey::OVERHEAD as u64)
        {
            return Err(SealError::OtherImage { field: "length" });
        }
        // The block does not say how many pixels the original has.
        if header.version != about.version() && (header.version, about.version()) != (4, 3) {
            return Err(SealError::OtherImage { field: "format version" });
        }
        // Before version 3, only the key shows whether the body was changed.
        if about.body.is_some_and(|named| named != BodyHash::of(&body)) {
            return Err(SealError::Altered);
        }
        Ok(Self { block, geometry, header, body })
    }

    /// Like [`read`](Self::read), but for a file that may be a photo. Returns `None` if nothing was ever hidden in it.
    ///
    /// # Errors
    /// If something is or was hidden in it that cannot be read, or the file is so damaged that nobody can tell.
    pub fn read_unless_plain(file: &[u8]) -> Result<Option<Self>, SealError> {
        match Self::read(file) {
            Err(SealError::Picture(error)) if error.is_plain() => Ok(None),
            // Some programs append data of their own to photos.
            Err(SealError::Picture(StegoError::TrailingData { bytes }))
                if matches!(Self::read_unless_plain(&file[..file.len() - bytes]), Ok(None)) =>
            {
                Ok(None)
            }
            read => read.map(Some),
        }
    }

    /// Decrypts the original, byte for byte.
    ///
    /// # Errors
    /// [`SealError::WrongKey`] if the image was sealed with another key; [`SealError::Tampered`] if it was
    /// changed since.
    pub fn open(&self, key: &ContentKey) -> Result<Vec<u8>, SealError> {
        let about = self.block.unverified();
        let expected = blake3::Hash::from_bytes(about.key_commitment);
        if blake3::Hash::from_bytes(key.commitment()) != expected {
            return Err(SealError::WrongKey);
        }
        let mut original = key.decrypt(about.nonce, &self.body[Nonce::LEN..], &Bound::bytes(about)?)?;
        if is_planted(Mutant::AlteredOriginal) {
            original.iter_mut().next_back().into_iter().for_each(|last| *last ^= 1);
        }
        Ok(original)
    }
}

/// Checks that `new` may replace `old` in a file.
///
/// # Errors
/// If `new` was not signed by the same cluster, belongs to another image, or is older.
pub fn check_replacement(old: &PermissionBlock, new: &SignedBlock) -> Result<(), SealError> {
    let new = new.verify(&old.cluster)?;
    let fixed = [
        ("image id", old.image == new.image),
        ("owner", old.owner == new.owner),
        ("owner's key", old.owner_key == new.owner_key),
        ("format", old.media == new.media),
        ("length", old.original_len == new.original_len),
        ("key commitment", old.key_commitment == new.key_commitment),
        ("nonce", old.nonce == new.nonce),
        ("body", old.body == new.body),
    ];
    match fixed.into_iter().find(|(_, same)| !same) {
        Some((field, _)) => Err(SealError::OtherImage { field }),
        None if new.revision < old.revision => {
            Err(SealError::OlderBlock { revision: new.revision, present: old.revision })
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
