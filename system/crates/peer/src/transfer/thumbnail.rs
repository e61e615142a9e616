//! Thumbnails between peers: small previews that the owner of an image has signed.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use veil_crypto::{
    identity::{KeyPair, PublicKey, SIGNATURE_LEN},
    seal::{MAX_THUMBNAIL_BYTES, MAX_THUMBNAIL_SIDE, Original},
};
use veil_types::{ImageId, Media};

/// Distinguishes these signatures from those of other messages.
const SIGNED: &[u8] = b"veil thumbnail of a sealed image 1";

/// A thumbnail with its owner's signature. Do not trust it before it is [verified](Self::verify).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedThumbnail {
    picture: Bytes,
    /// In two halves, because serde does not support longer arrays.
    signature: [[u8; SIGNATURE_LEN / 2]; 2],
}

/// Why a thumbnail is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadThumbnail {
    /// The owner of the image did not sign it.
    #[error("the thumbnail is forged: the owner of the image did not sign it")]
    Forged,
    /// It is not a small JPEG.
    #[error(
        "the thumbnail is not a JPEG of at most {MAX_THUMBNAIL_SIDE} pixels and {MAX_THUMBNAIL_BYTES} bytes"
    )]
    NotSmall,
}

fn signed_bytes(image: ImageId, picture: &[u8]) -> Vec<u8> {
    [SIGNED, &image.0.to_be_bytes(), picture].concat()
}

impl SignedThumbnail {
    /// Signs the thumbnail of an own image.
    pub fn sign(image: ImageId, picture: Bytes, owner: &KeyPair) -> Self {
        let signature = owner.sign(&signed_bytes(image, &picture));
        Self::new(picture, signature)
    }

    /// Puts a picture and its signature together.
    pub(crate) fn new(picture: Bytes, signature: [u8; SIGNATURE_LEN]) -> Self {
        let (first, second) = signature.split_at(SIGNATURE_LEN / 2);
        let mut halves = [[0; SIGNATURE_LEN / 2]; 2];
        halves[0].copy_from_slice(first);
        halves[1].copy_from_slice(second);
        Self { picture, signature: halves }
    }

    /// The owner's signature, 64 bytes.
    pub(crate) fn signature(&self) -> &[u8] {
        self.signature.as_flattened()
    }

    /// The picture, whoever signed it.
    pub(crate) fn unverified(&self) -> &Bytes {
        &self.picture
    }

    /// The picture, a small JPEG, if it was signed for this image with one of the owner's keys.
    ///
    /// # Errors
    /// If it is forged, or no small JPEG.
    pub fn verify(&self, image: ImageId, owner: &[PublicKey]) -> Result<&Bytes, BadThumbnail> {
        let mut signature = [0; SIGNATURE_LEN];
        signature.copy_from_slice(self.signature.as_flattened());
        let message = signed_bytes(image, &self.picture);
        if !owner.iter().any(|key| key.verifies(&message, &signature)) {
            return Err(BadThumbnail::Forged);
        }
        let is_small = |Original { media, width, height }: Original| {
            media == Media::Jpeg && width.max(height) <= MAX_THUMBNAIL_SIDE
        };
        let is_small =
            self.picture.len() <= MAX_THUMBNAIL_BYTES && Original::check(&self.picture).is_ok_and(is_small);
        if is_small { Ok(&self.picture) } else { Err(BadThumbnail::NotSmall) }
    }
}

#[cfg(test)]
mod tests {
    use veil_crypto::seal::thumbnail;
    use veil_types::codec;

    use super::*;

    const IMAGE: ImageId = ImageId(9);

    fn owner() -> KeyPair {
        KeyPair::from_seed([1; 32])
    }

    #[test]
    fn golden_bytes_of_a_thumbnail() {
        let signed = SignedThumbnail::sign(IMAGE, Bytes::from_static(b"picture"), &owner());
        let bytes = codec::encode(&signed).unwrap();
        let message = [&b"veil thumbnail of a sealed image 1"[..], &[0; 15], &[9], b"picture"].concat();
        assert_eq!(bytes, [&b"\x07picture"[..], &owner().sign(&message)].concat());
    }

    #[test]
    fn only_small_pictures_that_the_owner_has_signed_for_the_image_are_believed() {
        let photo = image::RgbImage::new(300, 200);
        let mut file = std::io::Cursor::new(Vec::new());
        photo.write_to(&mut file, image::ImageFormat::Png).unwrap();
        let original = file.into_inner();
        let picture = Bytes::from(thumbnail(&original).unwrap());
        let signed = SignedThumbnail::sign(IMAGE, picture.clone(), &owner());
        let (own, other) = (owner().public(), KeyPair::from_seed([2; 32]).public());
        assert_eq!(signed.verify(IMAGE, &[other, own]), Ok(&picture));
        assert_eq!(signed.verify(IMAGE, &[other]), Err(BadThumbnail::Forged));
        assert_eq!(signed.verify(ImageId(8), &[own]), Err(BadThumbnail::Forged));
        let swapped = SignedThumbnail { picture: Bytes::from_static(b"other"), ..signed };
        assert_eq!(swapped.verify(IMAGE, &[own]), Err(BadThumbnail::Forged));
        for odd in [Bytes::from(original), Bytes::from(vec![0; MAX_THUMBNAIL_BYTES + 1]), Bytes::new()] {
            let odd = SignedThumbnail::sign(IMAGE, odd, &owner());
            assert_eq!(odd.verify(IMAGE, &[own]), Err(BadThumbnail::NotSmall));
        }
    }
}
