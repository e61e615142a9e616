//! Receives a snapshot and writes it to disk chunk by chunk.

use veil_env::{disk::NewSnapshot, executor};
use veil_types::mutant::{Mutant, is_planted};

use super::{Chain, Chunks, MachineState, Restoring, SnapshotError, SnapshotStore, StoredSnapshot, header};
use crate::raft::types::SnapshotMeta;

/// A snapshot that is being received. If it is dropped, its file is deleted.
pub(in crate::raft) struct Receiving {
    file: Box<dyn NewSnapshot>,
    chain: Chain,
    restoring: Restoring,
}

/// A complete received snapshot. If Raft does not need it, it drops it on the thread that also sends
/// heartbeats. Dropping a large directory takes a while, so [`Drop`] does it on another thread.
pub struct Received {
    meta: SnapshotMeta,
    /// The state, and the file with its bytes. The file is on disk, but does not replace the current snapshot
    /// yet.
    held: Option<(MachineState, Box<dyn NewSnapshot>)>,
}

impl Received {
    pub(super) fn new(state: MachineState, file: Box<dyn NewSnapshot>) -> Self {
        Self { meta: state.meta(), held: Some((state, file)) }
    }

    /// The last entry that the snapshot covers, and the membership.
    pub(in crate::raft) fn meta(&self) -> SnapshotMeta {
        self.meta.clone()
    }

    /// Takes out state and file. Returns `None` the second time.
    pub(in crate::raft) fn take(&mut self) -> Option<(MachineState, Box<dyn NewSnapshot>)> {
        self.held.take()
    }
}

impl Drop for Received {
    fn drop(&mut self) {
        if let Some(held) = self.held.take() {
            // If no thread can be started, this drops it here.
            let _ = executor::spawn_thread("veil-drop", async move { drop(held) });
        }
    }
}

impl Receiving {
    /// Starts with the header.
    ///
    /// # Errors
    /// If the header is invalid, or the disk reports an error.
    pub(in crate::raft) fn begin(store: &SnapshotStore, header: &[u8]) -> Result<Self, SnapshotError> {
        let (chain, mut file) = (Chain::after(header)?, store.begin()?);
        file.append(header)?;
        Ok(Self { file, chain, restoring: Restoring::default() })
    }

    /// Checks and stores the next chunk.
    ///
    /// # Errors
    /// If the chunk is damaged, or the disk reports an error.
    pub(in crate::raft) fn take(&mut self, chunk: &[u8]) -> Result<(), SnapshotError> {
        let checked = self.chain.check(chunk)?;
        self.file.append(chunk)?;
        self.restoring.take(checked)
    }

    /// Number of bytes so far, including the header.
    pub(in crate::raft) fn bytes(&self) -> u64 {
        self.chain.bytes()
    }

    /// Syncs the complete snapshot to disk.
    ///
    /// # Errors
    /// If chunks are missing, or the disk reports an error.
    pub(in crate::raft) fn finish(mut self) -> Result<Received, SnapshotError> {
        if !self.chain.has_ended() {
            return Err(SnapshotError::CutOff { offset: self.bytes() });
        }
        if !is_planted(Mutant::UnsyncedReceivedSnapshot) {
            self.file.sync()?;
        }
        Ok(Received::new(self.restoring.finish()?, self.file))
    }
}

impl SnapshotStore {
    /// Copies a snapshot from another disk.
    ///
    /// # Errors
    /// If the snapshot is damaged, or a disk reports an error.
    pub(in crate::raft) fn copy(&self, stored: StoredSnapshot) -> Result<Received, SnapshotError> {
        let (mut chunks, mut bytes) = (Chunks::of(stored.file)?, Vec::new());
        let mut receiving = Receiving::begin(self, &header())?;
        while chunks.next(&mut bytes)?.is_some() {
            receiving.take(&bytes)?;
        }
        receiving.finish()
    }
}
