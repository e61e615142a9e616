//! Pieces of 16 KiB, and the hashes that verify each of them separately.
//!
//! BLAKE3 is a tree of hashes. Those of the subtrees of 16 KiB are enough to compute the root, which is the file's
//! ordinary BLAKE3 hash. With the root, it is therefore possible to verify the list of these hashes, and then every
//! piece separately, in any order.

use std::{io, ops::Range};

use blake3::{
    Hasher,
    hazmat::{
        ChainingValue, HasherExt as _, Mode, left_subtree_len, merge_subtrees_non_root, merge_subtrees_root,
    },
};

/// Length of a piece, bytes. The last one may be shorter.
pub const PIECE_LEN: usize = 16 << 10;
/// Length of a hash, bytes.
const HASH_LEN: usize = blake3::OUT_LEN;

/// The number of pieces of a file of this length. Lengths are limited, see [`Manifest`](super::Manifest).
pub fn piece_count(length: u64) -> u32 {
    length.div_ceil(PIECE_LEN as u64) as u32
}

/// The bytes of a piece in a file of this length.
pub fn piece_bytes(piece: u32, length: u64) -> Range<u64> {
    let start = u64::from(piece) * PIECE_LEN as u64;
    start..(start + PIECE_LEN as u64).min(length)
}

/// The hashes of all pieces of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PieceHashes {
    length: u64,
    hashes: Vec<ChainingValue>,
}

impl PieceHashes {
    /// Hashes a file of this length. `read` fills the buffer with the bytes at an offset.
    ///
    /// # Errors
    /// If `read` fails.
    pub fn compute(length: u64, mut read: impl FnMut(u64, &mut [u8]) -> io::Result<()>) -> io::Result<Self> {
        let mut buffer = vec![0; PIECE_LEN];
        let mut hashes = Vec::with_capacity(piece_count(length) as usize);
        for piece in 0..piece_count(length) {
            let at = piece_bytes(piece, length);
            let bytes = &mut buffer[..(at.end - at.start) as usize];
            read(at.start, bytes)?;
            hashes.push(hash(piece, bytes, length));
        }
        Ok(Self { length, hashes })
    }

    /// Reads the hashes of a file of this length from the bytes of [`Self::to_bytes`]. `None` if there are more or
    /// fewer of them.
    pub fn from_bytes(length: u64, bytes: &[u8]) -> Option<Self> {
        let (hashes, rest) = bytes.as_chunks::<HASH_LEN>();
        let fits = rest.is_empty() && hashes.len() == piece_count(length) as usize;
        fits.then(|| Self { length, hashes: hashes.to_vec() })
    }

    /// All hashes, one after the other.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.hashes.concat()
    }

    /// The number of pieces.
    pub fn count(&self) -> usize {
        self.hashes.len()
    }

    /// The length of the file, bytes.
    pub fn length(&self) -> u64 {
        self.length
    }

    /// The BLAKE3 hash of the whole file.
    pub fn root(&self) -> [u8; HASH_LEN] {
        match self.hashes.as_slice() {
            [] => *blake3::hash(b"").as_bytes(),
            [only] => *only,
            hashes => {
                let (left, right) = children(hashes, self.length);
                *merge_subtrees_root(&left, &right, Mode::Hash).as_bytes()
            }
        }
    }

    /// Whether these are the bytes of a piece.
    pub fn verify(&self, piece: u32, bytes: &[u8]) -> bool {
        let at = piece_bytes(piece, self.length);
        self.hashes.get(piece as usize).is_some_and(|expected| {
            bytes.len() as u64 == at.end - at.start && hash(piece, bytes, self.length) == *expected
        })
    }
}

/// The hash of a piece: that of its subtree, or of the whole file if there is no other piece.
fn hash(piece: u32, bytes: &[u8], length: u64) -> ChainingValue {
    if length <= PIECE_LEN as u64 {
        return *blake3::hash(bytes).as_bytes();
    }
    Hasher::new().set_input_offset(u64::from(piece) * PIECE_LEN as u64).update(bytes).finalize_non_root()
}

/// The hashes of the two halves of a file, or of a part of it, that has several pieces.
fn children(hashes: &[ChainingValue], length: u64) -> (ChainingValue, ChainingValue) {
    let left = left_subtree_len(length);
    let (before, after) = hashes.split_at((left / PIECE_LEN as u64) as usize);
    (subtree(before, left), subtree(after, length - left))
}

fn subtree(hashes: &[ChainingValue], length: u64) -> ChainingValue {
    match hashes {
        [only] => *only,
        hashes => {
            let (left, right) = children(hashes, length);
            merge_subtrees_non_root(&left, &right, Mode::Hash)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(length: usize) -> Vec<u8> {
        (0..length).map(|at| (at / 7 % 251) as u8).collect()
    }

    fn hashes(file: &[u8]) -> PieceHashes {
        let read = |at: u64, buffer: &mut [u8]| {
            buffer.copy_from_slice(&file[at as usize..][..buffer.len()]);
            Ok(())
        };
        PieceHashes::compute(file.len() as u64, read).unwrap()
    }

    #[test]
    fn the_root_is_the_ordinary_hash_of_the_file_at_every_length_that_may_matter() {
        let edges = (1..40).flat_map(|pieces| [-1, 0, 1, 1024].map(|by| pieces * PIECE_LEN as isize + by));
        for length in [0, 1, 1024, 1025].into_iter().chain(edges) {
            let file = file(length as usize);
            let hashes = hashes(&file);
            assert_eq!(hashes.root(), *blake3::hash(&file).as_bytes(), "{length} bytes");
            assert_eq!(PieceHashes::from_bytes(file.len() as u64, &hashes.to_bytes()), Some(hashes));
        }
    }

    #[test]
    fn a_piece_is_known_by_its_place_its_length_and_each_of_its_bits() {
        let file = file(3 * PIECE_LEN + 5);
        let hashes = hashes(&file);
        let pieces: Vec<_> = file.chunks(PIECE_LEN).collect();
        for (index, piece) in (0..).zip(&pieces) {
            assert!(hashes.verify(index, piece));
            assert!(!hashes.verify(index + 1, piece) && !hashes.verify(index, &piece[1..]));
            let mut wrong = piece.to_vec();
            wrong[piece.len() / 2] ^= 1;
            assert!(!hashes.verify(index, &wrong));
        }
        assert!(!hashes.verify(4, b""));
        assert_eq!(PieceHashes::from_bytes(file.len() as u64, &hashes.to_bytes()[1..]), None);
    }
}
