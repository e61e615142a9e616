//! Snapshots of the directory, in chunks. A snapshot is never in memory as a whole.

use std::{io, time::Duration};

use serde::Serialize;
use tokio::sync::{mpsc, oneshot};
use veil_directory::{Export, Import, ImportError};
use veil_env::{executor, priority};
use veil_types::codec::{self, CodecError};

use super::{
    machine::State,
    store::{Snapshot, Store, StoreError, within},
};

/// A chunk is complete at this size, bytes.
const CHUNK: usize = 1 << 20;
/// How long the database may take for a chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the database may take to complete a snapshot, and to remove what it replaces.
const COMPLETING: Duration = Duration::from_secs(60);

/// Why a snapshot cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub(super) enum SnapshotError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Codec(#[from] CodecError),
    #[error(transparent)]
    Content(#[from] ImportError),
    #[error("the chunks of the snapshot do not match its checksum")]
    Damaged,
    #[error("a newer snapshot has replaced this one")]
    Replaced,
    #[error("the log in the database no longer has what the snapshot covers")]
    NotInLog,
    #[error("the snapshot thread has exited")]
    Stopped,
    #[error("cannot start the snapshot thread: {0}")]
    Thread(#[from] io::Error),
}

/// Collects records in chunks. A chunk begins with the number of its section.
struct Chunks<'a> {
    to: &'a mpsc::Sender<Vec<u8>>,
    chunk: Vec<u8>,
}

impl Chunks<'_> {
    fn flush(&mut self) -> Result<(), SnapshotError> {
        match self.chunk.is_empty() {
            true => Ok(()),
            false => {
                let chunk = std::mem::take(&mut self.chunk);
                self.to.blocking_send(chunk).map_err(|_| SnapshotError::Stopped)
            }
        }
    }
}

impl Export for Chunks<'_> {
    type Error = SnapshotError;

    fn record<T: Serialize>(&mut self, section: u8, record: &T) -> Result<(), SnapshotError> {
        if self.chunk.first() != Some(&section) {
            self.flush()?;
            self.chunk.push(section);
        }
        codec::encode_into(record, &mut self.chunk)?;
        if self.chunk.len() >= CHUNK { self.flush() } else { Ok(()) }
    }
}

/// Writes a snapshot of `state`, as the leader of `epoch`.
pub(super) async fn write(store: &dyn Store, state: State, epoch: u64) -> Result<(), SnapshotError> {
    let mut snapshot = Snapshot { epoch, at: state.at, chunks: 0, checksum: [0; 32] };
    let (sender, mut chunks) = mpsc::channel(1);
    let (end, exported) = oneshot::channel();
    // A separate thread, because the work keeps a processor busy.
    executor::spawn_thread("veil-snapshot", async move {
        priority::step_back();
        let mut to = Chunks { to: &sender, chunk: Vec::new() };
        let exported = state.directory.export(&mut to).and_then(|()| to.flush());
        drop(state);
        // There is no receiver if the database has refused a chunk.
        let _ = end.send(exported);
    })?;
    let mut hasher = blake3::Hasher::new();
    while let Some(chunk) = chunks.recv().await {
        within(CHUNK_TIMEOUT, store.put_chunk(&snapshot, snapshot.chunks, &chunk)).await?;
        hasher.update(&chunk);
        snapshot.chunks += 1;
    }
    exported.await.map_err(|_| SnapshotError::Stopped)??;
    snapshot.checksum = hasher.finalize().into();
    match within(COMPLETING, store.complete(&snapshot)).await? {
        true => Ok(()),
        false => Err(SnapshotError::NotInLog),
    }
}

/// Reads a snapshot.
pub(super) async fn read(store: &dyn Store, snapshot: &Snapshot) -> Result<State, SnapshotError> {
    let (mut import, mut hasher) = (Import::default(), blake3::Hasher::new());
    for number in 0..snapshot.chunks {
        let chunk = within(CHUNK_TIMEOUT, store.chunk(snapshot, number)).await?;
        let chunk = chunk.ok_or(SnapshotError::Replaced)?;
        hasher.update(&chunk);
        let (section, records) = chunk.split_first().ok_or(SnapshotError::Damaged)?;
        import.take(*section, records)?;
    }
    if *hasher.finalize().as_bytes() != snapshot.checksum {
        return Err(SnapshotError::Damaged);
    }
    // This builds the index, which takes a while.
    let directory = executor::spawn_blocking(move || import.finish()).await;
    Ok(State { at: snapshot.at, directory: directory.map_err(|_| SnapshotError::Stopped)? })
}
