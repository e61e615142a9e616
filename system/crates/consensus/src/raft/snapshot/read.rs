//! Reads a snapshot chunk by chunk.

use std::sync::Arc;

use veil_directory::Import;
use veil_env::disk::SnapshotFile;

use super::{
    MachineState, SnapshotError,
    format::{Chain, Chunk, END, HEAD, HEADER, META},
};
use crate::raft::{
    encoding,
    types::{LogId, StoredMembership},
};

/// Reads and checks the chunks of a snapshot on disk.
pub(in crate::raft) struct Chunks {
    file: Arc<dyn SnapshotFile>,
    length: u64,
    chain: Chain,
}

impl Chunks {
    /// Opens the snapshot and checks its header.
    ///
    /// # Errors
    /// If it is not a snapshot of this version, or cannot be read.
    pub(in crate::raft) fn of(file: Arc<dyn SnapshotFile>) -> Result<Self, SnapshotError> {
        let length = file.length()?;
        let mut header = vec![0; length.min(HEADER as u64) as usize];
        file.read_at(&mut header, 0)?;
        Ok(Self { file, length, chain: Chain::after(&header)? })
    }

    /// The offset of the next chunk.
    pub(in crate::raft) fn offset(&self) -> u64 {
        self.chain.bytes()
    }

    /// Whether the last chunk was read.
    pub(in crate::raft) fn is_last(&self) -> bool {
        self.chain.has_ended()
    }

    /// Reads the next chunk, including its head, into `bytes`, which is overwritten. Returns `None` after the
    /// last chunk.
    ///
    /// # Errors
    /// If the snapshot is damaged or cannot be read.
    pub(in crate::raft) fn next<'a>(
        &mut self,
        bytes: &'a mut Vec<u8>,
    ) -> Result<Option<Chunk<'a>>, SnapshotError> {
        let offset = self.chain.bytes();
        let left = self.length.saturating_sub(offset);
        if self.chain.has_ended() {
            return if left == 0 { Ok(None) } else { Err(SnapshotError::Trailing { offset }) };
        }
        let mut head = [0; HEAD];
        if left < HEAD as u64 {
            return Err(SnapshotError::CutOff { offset });
        }
        self.file.read_at(&mut head, offset)?;
        let payload = self.chain.payload_length(&head)?;
        if left - (HEAD as u64) < payload as u64 {
            return Err(SnapshotError::CutOff { offset });
        }
        bytes.clear();
        bytes.extend(head);
        bytes.resize(HEAD + payload, 0);
        self.file.read_at(&mut bytes[HEAD..], offset + HEAD as u64)?;
        self.chain.check(bytes).map(Some)
    }
}

/// Rebuilds the state from its chunks.
#[derive(Default)]
pub(in crate::raft) struct Restoring {
    meta: Option<(Option<LogId>, StoredMembership)>,
    directory: Import,
    chunks: u64,
}

impl Restoring {
    /// Adds the next chunk, which was checked.
    ///
    /// # Errors
    /// If its content is invalid.
    pub(in crate::raft) fn take(&mut self, chunk: Chunk<'_>) -> Result<(), SnapshotError> {
        let Chunk { section, payload } = chunk;
        let number = self.chunks;
        self.chunks += 1;
        match section {
            META if self.meta.is_none() => self.meta = Some(encoding::decode(payload)?),
            END => {}
            _ => self
                .directory
                .take(section, payload)
                .map_err(|source| SnapshotError::Content { chunk: number, source })?,
        }
        Ok(())
    }

    /// Returns the complete state.
    ///
    /// # Errors
    /// If the chunk with log id and membership was missing.
    pub(in crate::raft) fn finish(self) -> Result<MachineState, SnapshotError> {
        let (applied, membership) = self.meta.ok_or(SnapshotError::NoMeta)?;
        Ok(MachineState { applied, membership, directory: self.directory.finish() })
    }
}

/// Reads the state in a snapshot on disk.
///
/// # Errors
/// If the snapshot is damaged or cannot be read.
pub(super) fn read(file: Arc<dyn SnapshotFile>) -> Result<MachineState, SnapshotError> {
    let (mut chunks, mut restoring) = (Chunks::of(file)?, Restoring::default());
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next(&mut bytes)? {
        restoring.take(chunk)?;
    }
    restoring.finish()
}
