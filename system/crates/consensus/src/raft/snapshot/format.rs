//! The binary format of a snapshot, on disk and between nodes.
//!
//! A header (`VEILSNAP` and a version byte) is followed by chunks. A chunk has a head (section, 1 byte;
//! length of the payload, 4 bytes, little-endian; checksum, 32 bytes) and a payload. The checksum is the
//! BLAKE3 hash of the previous checksum (for the first chunk, of the hash of the header), the section, the
//! length and the payload. So a chunk that was changed, moved, repeated or left out does not match. The last
//! chunk has section 255 and contains the number of chunks and bytes before it, so that a truncated snapshot
//! is recognized.

use serde::{Deserialize, Serialize};
use veil_types::codec;

use super::SnapshotError;

const MAGIC: &[u8; 8] = b"VEILSNAP";
/// The version of the format.
pub(super) const VERSION: u8 = crate::SNAPSHOT_FORMAT.written as u8;
/// Length of the header, bytes.
pub(in crate::raft) const HEADER: usize = MAGIC.len() + 1;
/// Length of the head of a chunk, bytes.
pub(super) const HEAD: usize = 1 + 4 + 32;
/// A chunk contains up to this many bytes, unless a single record is larger.
pub(super) const CHUNK: usize = 2 << 20;
/// Maximum payload of a chunk, bytes. With its head, it fits into a frame between nodes.
pub(super) const CHUNK_LIMIT: usize = 8 << 20;

/// The section with log id and membership.
pub(super) const META: u8 = 0;
/// The section of the last chunk.
pub(super) const END: u8 = 255;

/// The header of a snapshot.
pub(in crate::raft) fn header() -> [u8; HEADER] {
    let mut header = [VERSION; HEADER];
    header[..MAGIC.len()].copy_from_slice(MAGIC);
    header
}

fn check_header(bytes: &[u8]) -> Result<(), SnapshotError> {
    match bytes.strip_prefix(MAGIC) {
        Some([VERSION]) => Ok(()),
        Some([version, ..]) => Err(SnapshotError::Version(*version)),
        _ => Err(SnapshotError::NotASnapshot),
    }
}

/// The content of the last chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct End {
    /// Number of chunks before it.
    pub(super) chunks: u64,
    /// Number of bytes before it.
    pub(super) bytes: u64,
}

/// The position in a snapshot, and the checksum on which the next one depends.
#[derive(Debug)]
pub(in crate::raft) struct Chain {
    checksum: [u8; 32],
    /// Number of chunks so far.
    chunks: u64,
    /// Number of bytes so far, including the header.
    bytes: u64,
    ended: bool,
}

/// A chunk with a correct checksum.
#[derive(Debug, Clone, Copy)]
pub(in crate::raft) struct Chunk<'a> {
    pub(super) section: u8,
    pub(super) payload: &'a [u8],
}

impl Chain {
    /// The position after a header of this version.
    pub(super) fn begin() -> Self {
        let checksum = blake3::hash(&header()).into();
        Self { checksum, chunks: 0, bytes: HEADER as u64, ended: false }
    }

    /// The position after this header, if it is valid.
    pub(in crate::raft) fn after(header: &[u8]) -> Result<Self, SnapshotError> {
        check_header(header).map(|()| Self::begin())
    }

    /// Number of bytes so far, including the header.
    pub(in crate::raft) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether the last chunk was processed.
    pub(in crate::raft) fn has_ended(&self) -> bool {
        self.ended
    }

    pub(super) fn end(&self) -> End {
        End { chunks: self.chunks, bytes: self.bytes }
    }

    fn checksum_of(&self, section: u8, payload: &[u8]) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.checksum).update(&[section]).update(&(payload.len() as u32).to_le_bytes());
        hasher.update(payload).finalize().into()
    }

    /// Fills in the head of a chunk. `chunk` begins with space for it.
    pub(super) fn seal(&mut self, section: u8, chunk: &mut [u8]) {
        let (head, payload) = chunk.split_at_mut(HEAD);
        let checksum = self.checksum_of(section, payload);
        head[0] = section;
        head[1..5].copy_from_slice(&(payload.len() as u32).to_le_bytes());
        head[5..].copy_from_slice(&checksum);
        self.advance(checksum, chunk.len());
    }

    fn advance(&mut self, checksum: [u8; 32], length: usize) {
        self.checksum = checksum;
        self.chunks += 1;
        self.bytes += length as u64;
    }

    /// The length of the payload after this head.
    pub(super) fn payload_length(&self, head: &[u8; HEAD]) -> Result<usize, SnapshotError> {
        let length = u32::from_le_bytes([head[1], head[2], head[3], head[4]]) as usize;
        match length <= CHUNK_LIMIT {
            true => Ok(length),
            false => Err(SnapshotError::Chunk { chunk: self.chunks, offset: self.bytes }),
        }
    }

    /// Checks the next chunk.
    pub(in crate::raft) fn check<'a>(&mut self, chunk: &'a [u8]) -> Result<Chunk<'a>, SnapshotError> {
        let damaged = SnapshotError::Chunk { chunk: self.chunks, offset: self.bytes };
        if self.ended {
            return Err(SnapshotError::Trailing { offset: self.bytes });
        }
        let Some((head, payload)) = chunk.split_first_chunk::<HEAD>() else {
            return Err(SnapshotError::CutOff { offset: self.bytes });
        };
        if self.payload_length(head)? != payload.len() {
            return Err(damaged);
        }
        let (section, checksum) = (head[0], self.checksum_of(head[0], payload));
        if checksum != head[5..] {
            return Err(damaged);
        }
        if section == END {
            let end: End = codec::decode(payload).map_err(|_| damaged)?;
            if end != self.end() {
                return Err(SnapshotError::Count { chunks: end.chunks, found: self.chunks });
            }
            self.ended = true;
        }
        self.advance(checksum, chunk.len());
        Ok(Chunk { section, payload })
    }
}
