//! Snapshots of the state machine. A snapshot consists of chunks with checksums. It is written, sent,
//! received and read chunk by chunk, and is never in memory as a whole.

mod format;
mod read;
mod receive;
mod schedule;
mod store;
mod write;

#[cfg(test)]
mod tests;

use std::io;

pub(super) use self::{
    format::{Chain, HEADER, header},
    read::{Chunks, Restoring},
    receive::{Received, Receiving},
    store::{SnapshotStore, StoredSnapshot},
    write::write as write_state,
};
use veil_directory::{Directory, ImportError};
use veil_types::codec::CodecError;

use super::types::{LogId, SnapshotMeta, StoredMembership, TypeConfig};

/// A snapshot as openraft handles it.
pub(super) type Snapshot = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// The state of the machine after its last applied entry. A snapshot contains exactly this.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct MachineState {
    pub applied: Option<LogId>,
    pub membership: StoredMembership,
    pub directory: Directory,
}

impl MachineState {
    pub(super) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() }
    }
}

/// A reference to a snapshot, without its bytes.
pub enum SnapshotData {
    /// It is on this node's disk, and can be sent.
    Stored(StoredSnapshot),
    /// It was received, and can be installed.
    Received(Box<Received>),
}

/// Why a snapshot cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The file is too short, or not a snapshot.
    #[error("not a snapshot: it does not begin with VEILSNAP")]
    NotASnapshot,
    /// Another version of the program wrote the snapshot.
    #[error("the snapshot has version {0}, this program reads {version}", version = format::VERSION)]
    Version(u8),
    /// The snapshot ends before its last chunk.
    #[error("the snapshot is cut off: the chunk at byte {offset} is incomplete")]
    CutOff {
        /// The offset of the next chunk.
        offset: u64,
    },
    /// The checksum does not match the chunk and those before it.
    #[error("chunk {chunk} of the snapshot, at byte {offset}, is damaged: its checksum does not match")]
    Chunk {
        /// Number of the chunk, from 0.
        chunk: u64,
        /// Its offset in the snapshot.
        offset: u64,
    },
    /// The last chunk contains another number of chunks or bytes.
    #[error("the snapshot has {found} chunks, expected {chunks}")]
    Count {
        /// Number of chunks that were written.
        chunks: u64,
        /// Number of chunks that were found.
        found: u64,
    },
    /// Something follows the last chunk.
    #[error("the snapshot has unexpected data after its end, at byte {offset}")]
    Trailing {
        /// The end of the last chunk.
        offset: u64,
    },
    /// A chunk has a correct checksum but invalid content.
    #[error("chunk {chunk} of the snapshot has invalid content: {source}")]
    Content {
        /// Number of the chunk, from 0.
        chunk: u64,
        /// What is invalid.
        source: ImportError,
    },
    /// The chunk with log id and membership is missing.
    #[error("the snapshot does not say which log entry it covers")]
    NoMeta,
    /// A record is too large for a chunk.
    #[error("a record of section {section} has {size} bytes, the limit is {limit}", limit = format::CHUNK_LIMIT)]
    Record {
        /// The section of the record.
        section: u8,
        /// Its encoded size, bytes.
        size: usize,
    },
    /// A value cannot be encoded or decoded.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// The disk reports an error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<SnapshotError> for io::Error {
    fn from(error: SnapshotError) -> Self {
        match error {
            SnapshotError::Io(error) => error,
            error => Self::new(io::ErrorKind::InvalidData, error),
        }
    }
}
