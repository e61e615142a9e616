//! Writes a snapshot chunk by chunk.

use serde::Serialize;
use veil_directory::Export;
use veil_env::disk::NewSnapshot;
use veil_types::{
    codec,
    mutant::{Mutant, is_planted},
};

use super::{
    MachineState, SnapshotError,
    format::{CHUNK, CHUNK_LIMIT, Chain, END, HEAD, META, header},
};
use crate::raft::{encoding::Encoded as _, types::LogId};

/// Writes the whole state to a new file, which does not replace the current snapshot yet.
///
/// # Errors
/// If the disk reports an error.
pub(in crate::raft) fn write(state: &MachineState, to: &mut dyn NewSnapshot) -> Result<(), SnapshotError> {
    let mut writer = Writer::begin(to)?;
    let beyond = u64::from(is_planted(Mutant::PurgeOffByOne));
    let applied = state.applied.map(|LogId { leader_id, index }| LogId { leader_id, index: index + beyond });
    writer.record(META, &(applied.to_form(), state.membership.to_form()))?;
    state.directory.export(&mut writer)?;
    writer.flush()?;
    let end = writer.chain.end();
    writer.record(END, &end)?;
    writer.flush()
}

pub(super) struct Writer<'a> {
    to: &'a mut dyn NewSnapshot,
    chain: Chain,
    section: u8,
    /// Space for the head of a chunk, followed by its records.
    chunk: Vec<u8>,
}

impl<'a> Writer<'a> {
    pub(super) fn begin(to: &'a mut dyn NewSnapshot) -> Result<Self, SnapshotError> {
        to.append(&header())?;
        Ok(Self { to, chain: Chain::begin(), section: META, chunk: vec![0; HEAD] })
    }

    fn flush(&mut self) -> Result<(), SnapshotError> {
        if self.chunk.len() > HEAD {
            self.chain.seal(self.section, &mut self.chunk);
            self.to.append(&self.chunk)?;
            self.chunk.truncate(HEAD);
        }
        Ok(())
    }
}

impl Export for Writer<'_> {
    type Error = SnapshotError;

    fn record<T: Serialize>(&mut self, section: u8, record: &T) -> Result<(), SnapshotError> {
        if section != self.section {
            self.flush()?;
            self.section = section;
        }
        let before = self.chunk.len();
        codec::encode_into(record, &mut self.chunk)?;
        if self.chunk.len() > HEAD + CHUNK && before > HEAD {
            let record = self.chunk.split_off(before);
            self.flush()?;
            self.chunk.extend(record);
        }
        // Do not write a chunk that could not be read again.
        let size = self.chunk.len() - HEAD;
        if size > CHUNK_LIMIT {
            return Err(SnapshotError::Record { section, size });
        }
        Ok(())
    }
}
