//! Sealed images for tests, also those of other crates.
#![allow(clippy::unwrap_used, missing_docs, reason = "only tests use it")]

use stego::{Cover, png};
use veil_crypto::{
    ContentKey,
    identity::{ClusterKeys, PublicKey},
    seal::{Scratch, SignedBlock, Subject, seal_image},
};
use veil_types::{ImageId, Media};

pub const ORIGINAL: &[u8] = b"as if it were a JPEG";

pub fn cluster() -> ClusterKeys {
    ClusterKeys::from_secret([1; 32])
}

pub fn block(image: u128, revision: u64) -> SignedBlock {
    encrypted(ORIGINAL, image, revision).0
}

/// A permission block and its encrypted body.
fn encrypted(original: &[u8], image: u128, revision: u64) -> (SignedBlock, Scratch) {
    let (owner, ben) = ("anna".parse().unwrap(), "ben".parse().unwrap());
    let (key, digest) = (ContentKey::from_bytes([7; 32]), blake3::hash(original));
    let mut scratch = Scratch::default();
    let mut subject = Subject {
        image: ImageId(image),
        owner: &owner,
        owner_key: PublicKey::from_bytes([3; 32]),
        media: Media::Jpeg,
        original_len: original.len() as u64,
        digest: digest.as_bytes(),
        key: &key,
        body: None,
    };
    subject.body = Some(subject.encrypt(original, &mut scratch).unwrap());
    (subject.block([(&ben, 2)], revision, 5, &cluster()).unwrap(), scratch)
}

/// A sealed image with its permission block.
pub fn seal(original: &[u8], cover: &Cover) -> (Vec<u8>, SignedBlock) {
    let mut png = Vec::new();
    let (block, mut scratch) = encrypted(original, 9, 0);
    seal_image(&block, cover, &mut scratch, &mut png).unwrap();
    (png, block)
}

/// A sealed file as another program would save it.
pub fn saved() -> Vec<u8> {
    let raster = png::decode(&sealed()).unwrap();
    let mut saved = Vec::new();
    let mut encoder = ::png::Encoder::new(&mut saved, raster.width(), raster.height());
    encoder.set_color(::png::ColorType::Rgb);
    encoder.write_header().unwrap().write_image_data(raster.channels()).unwrap();
    saved
}

pub fn sealed() -> Vec<u8> {
    seal(ORIGINAL, &Cover::standard()).0
}
