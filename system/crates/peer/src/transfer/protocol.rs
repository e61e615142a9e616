//! The messages between two peers. docs/internals/peer-protocol.md describes them.
//!
//! After the [handshake](veil_wire::frame::handshake), the peer that called sends a [`Request`], and gets an
//! [`SourceAnswer`]. Unless that is a refusal, one frame follows for each piece that was requested, in that order: its
//! bytes. An empty frame ends them early. Then the next request may follow.

use std::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use veil_types::{ImageId, codec::untrusted};
use veil_wire::frame::Unsupported;

use super::{SignedManifest, SignedThumbnail, piece_count};

/// Maximum length of a permit, bytes.
pub const MAX_PERMIT: usize = 4 << 10;
/// Maximum number of ranges in a request.
pub(super) const MAX_RANGES: usize = 512;

/// Asks for pieces of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Request {
    pub image: ImageId,
    /// Shows that the caller may have the file. Only the [holder](super::Holdings) knows what it means.
    pub permit: Bytes,
    pub want: Want,
    /// The pieces, in the order in which they are wanted. What is beyond the end of the file is left out.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_RANGES>")]
    pub pieces: Vec<Range<u32>>,
}

/// What a caller wants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Want {
    /// The manifest, the hashes and pieces.
    Described,
    /// Pieces of the file with this root, whose hashes the caller knows.
    Pieces([u8; 32]),
    /// The thumbnail, and no pieces.
    Thumbnail,
}

impl Request {
    /// The pieces that this requests of a file of `length` bytes. `None` if they are more than the file has.
    pub(super) fn pieces_of(&self, length: u64) -> Option<Vec<u32>> {
        let count = piece_count(length);
        let ranges = || self.pieces.iter().map(|range| range.start.min(count)..range.end.min(count));
        let total: u64 = ranges().map(|range| range.len() as u64).sum();
        (total <= count.into()).then(|| ranges().flatten().collect())
    }
}

/// What comes before the pieces, or instead of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum SourceAnswer {
    /// No piece follows.
    Refused(TransferRefusal),
    /// To a caller who did not know the hashes. The pieces follow.
    Described {
        manifest: SignedManifest,
        /// The hashes of all pieces, 32 bytes each.
        hashes: Bytes,
    },
    /// To a caller who knew the hashes. The pieces follow.
    Follows,
    /// To a caller who wanted the thumbnail. Nothing follows.
    Thumbnail(SignedThumbnail),
}

/// Why a peer does not send a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TransferRefusal {
    /// It does not have the image.
    #[error("it does not have this image")]
    NotHeld,
    /// The permit is not valid for this caller and image.
    #[error("it does not accept the permit")]
    Denied,
    /// It serves too many others at the moment.
    #[error("it is busy")]
    Busy,
    /// It has another file of the image, which the owner has signed as well.
    #[error("it has another version of the file")]
    OtherVersion,
    /// It has the file, but cannot read it.
    #[error("it cannot read its file")]
    Unreadable,
    /// It does not know the request.
    #[error(transparent)]
    Unsupported(Unsupported),
}

#[cfg(test)]
mod tests {
    use veil_crypto::identity::KeyPair;
    use veil_wire::frame::{PEER_ANSWER_LIMIT, PEER_REQUEST_LIMIT, from_frame, to_frame};

    use super::*;
    use crate::transfer::Manifest;

    fn request() -> Request {
        Request {
            image: ImageId(9),
            permit: Bytes::from_static(b"permit"),
            want: Want::Pieces([7; 32]),
            pieces: vec![3..5, 0..1],
        }
    }

    #[test]
    fn golden_bytes_of_a_request() {
        let golden = [&b"\x09\x06permit\x01"[..], &[7; 32], &[2, 3, 5, 0, 1]].concat();
        assert_eq!(to_frame(&request()).unwrap(), golden);
        assert_eq!(from_frame::<Request>(&golden).unwrap(), request());
        for (want, golden) in
            [(Want::Described, &b"\x09\x06permit\x00\x00"[..]), (Want::Thumbnail, b"\x09\x06permit\x02\x00")]
        {
            let request = Request { want, pieces: vec![], ..request() };
            assert_eq!(to_frame(&request).unwrap(), golden);
        }
    }

    #[test]
    fn golden_bytes_of_the_answers() {
        let manifest = Manifest { image: ImageId(9), length: 20_000, root: [7; 32] };
        let manifest = manifest.sign(&KeyPair::from_seed([1; 32]));
        let described = SourceAnswer::Described { manifest, hashes: Bytes::from_static(b"hashes") };
        let signed = to_frame(&manifest).unwrap();
        let picture = Bytes::from_static(b"picture");
        let thumbnail = SignedThumbnail::sign(ImageId(9), picture, &KeyPair::from_seed([1; 32]));
        let signed_thumbnail = to_frame(&thumbnail).unwrap();
        for (answer, golden) in [
            (SourceAnswer::Refused(TransferRefusal::NotHeld), &[0, 0][..]),
            (SourceAnswer::Refused(TransferRefusal::Denied), &[0, 1]),
            (SourceAnswer::Refused(TransferRefusal::Busy), &[0, 2]),
            (SourceAnswer::Refused(TransferRefusal::OtherVersion), &[0, 3]),
            (SourceAnswer::Refused(TransferRefusal::Unreadable), &[0, 4]),
            (described, &[&[1][..], &signed, b"\x06hashes"].concat()),
            (SourceAnswer::Follows, &[2]),
            (SourceAnswer::Thumbnail(thumbnail), &[&[3][..], &signed_thumbnail].concat()),
        ] {
            assert_eq!(to_frame(&answer).unwrap(), golden);
            assert_eq!(from_frame::<SourceAnswer>(golden).unwrap(), answer);
        }
    }

    #[test]
    fn the_largest_messages_fit_their_limits() {
        let pieces = vec![u32::MAX - 1..u32::MAX; MAX_RANGES];
        let largest = Request { permit: Bytes::from(vec![0; MAX_PERMIT]), pieces, ..request() };
        let frame = to_frame(&largest).unwrap();
        assert!(frame.len() <= PEER_REQUEST_LIMIT, "{} bytes", frame.len());
        assert_eq!(from_frame::<Request>(&frame).unwrap(), largest);
        let more = Request { pieces: vec![0..1; MAX_RANGES + 1], ..request() };
        assert!(from_frame::<Request>(&to_frame(&more).unwrap()).is_err());

        let hashes = 32 * piece_count(veil_user::MAX_FILE_BYTES) as usize;
        assert!(hashes + 200 <= PEER_ANSWER_LIMIT);
    }

    #[test]
    fn ranges_end_with_the_file_and_are_no_more_than_it() {
        let of = |pieces: &[Range<u32>]| Request { pieces: pieces.to_vec(), ..request() }.pieces_of(40_000);
        assert_eq!(of(&[0..u32::MAX]), Some(vec![0, 1, 2]));
        assert_eq!(of(&[2..3, 0..1]), Some(vec![2, 0]));
        assert_eq!(of(&[7..9, Range { start: 3, end: 1 }]), Some(vec![]));
        assert_eq!(of(&[0..3, 0..1]), None);
    }
}
