//! The durable log and vote: a [`Journal`], which [`storage`] offers to openraft.
//!
//! A single thread writes, see [`writer`]. The newest entries are also in memory, where replication reads
//! them. Older ones are read from disk.

mod batch;
mod extent;
pub(super) mod housekeeping;
mod index;
mod journal;
mod maintenance;
pub(crate) mod pace;
mod record;
pub(super) mod retention;
mod storage;
mod tail;
#[cfg(test)]
mod tests;
mod writer;

use std::{io, sync::Arc};

use parking_lot::{Mutex, RwLock};
use tokio::sync::{mpsc, oneshot};
use veil_env::{
    disk::{Segments, ShortSegments},
    executor,
};

use self::{
    index::{Index, StoredEntry},
    pace::Pace,
    tail::{Held, Tail},
    writer::{Flushed, Order, Write, write_orders},
};
use super::types::{DiskId, Entry, LogId};
use crate::stages::Stages;

pub(super) use self::extent::Extent;
#[cfg(test)]
pub(super) use self::tail::TAIL_LIMIT;
pub use self::{
    journal::{Journal, SEGMENT, State},
    record::{Damage, LogRecord},
};

fn other(error: impl std::error::Error + Send + Sync + 'static) -> io::Error {
    io::Error::other(error)
}

/// The log store. Clones share state.
#[derive(Clone)]
pub struct LogStore {
    disk: DiskId,
    /// The numbers that the disk had before recoveries.
    former: Arc<[DiskId]>,
    index: Arc<RwLock<Index>>,
    memory: Arc<RwLock<Tail>>,
    stages: Stages,
    pace: Arc<Mutex<Pace>>,
    writer: mpsc::UnboundedSender<Order>,
}

/// Completes, with an error, when the log is closed and can be opened again.
pub type Closed = oneshot::Receiver<std::convert::Infallible>;

impl LogStore {
    /// Opens the log in `segments` and starts its writer thread, which ends when the last clone is dropped.
    /// An empty disk gets the number `fresh`.
    ///
    /// # Errors
    /// If the disk reports an error, or the log is damaged or of another version.
    pub fn open(
        segments: Arc<dyn Segments>,
        fresh: DiskId,
        stages: Stages,
    ) -> Result<(Self, Closed), LogError> {
        let length = segments.short().map_or(SEGMENT, ShortSegments::bytes);
        let mut journal = Journal::open(segments, fresh, length)?;
        let state = journal.state().clone();
        let disk = state.disk.ok_or_else(|| io::Error::other("the log has no disk ID"))?;
        let (index, former) = (journal.index(), state.recovered.as_slice().into());
        let memory = Arc::new(RwLock::new(load_tail(&state, &index.read())?));
        let (writer, orders) = mpsc::unbounded_channel();
        let pace = Arc::new(Mutex::new(Pace::default()));
        let (thread_memory, thread_stages, thread_pace) = (memory.clone(), stages.clone(), pace.clone());
        let (closing, closed) = oneshot::channel();
        executor::spawn_thread("veil-log", async move {
            write_orders(&mut journal, &thread_memory, orders, &thread_stages, &thread_pace).await;
            drop(journal);
            drop(closing);
        })?;
        Ok((Self { disk, former, index, memory, stages, pace, writer }, closed))
    }

    /// The last entry that was purged.
    pub(super) fn purged(&self) -> Option<LogId> {
        self.memory.read().purged
    }

    /// Whether the log contains neither entries nor a vote.
    pub(super) fn is_new(&self) -> bool {
        let memory = self.memory.read();
        memory.vote.is_none() && memory.last().is_none()
    }

    /// The number of the disk.
    pub fn disk(&self) -> DiskId {
        self.disk
    }

    /// The numbers that the disk had before recoveries of the cluster from it.
    pub(super) fn former(&self) -> Arc<[DiskId]> {
        self.former.clone()
    }

    /// Measures how long writes take.
    pub(super) fn pace(&self) -> Arc<Mutex<Pace>> {
        self.pace.clone()
    }

    /// A view of the size of the log.
    pub(super) fn extent(&self) -> Extent {
        Extent { memory: self.memory.clone(), index: self.index.clone() }
    }

    fn order(&self, write: Write) -> io::Result<()> {
        let committed = self.memory.write().unsent_commit.take();
        self.writer
            .send(Order { write, committed })
            .map_err(|_| io::Error::other("the log's writer thread has ended"))
    }

    async fn order_and_wait(&self, write: impl FnOnce(Flushed) -> Write) -> io::Result<()> {
        let (sender, flushed) = oneshot::channel();
        self.order(write(sender))?;
        flushed.await.map_err(other)?
    }
}

/// Reads the newest entries into memory, up to its limits.
fn load_tail(state: &State, index: &Index) -> Result<Tail, LogError> {
    let mut tail = Tail::new(state);
    let mut buffer = Vec::new();
    for stored in index.find(0, u64::MAX).iter().rev() {
        let held = read(stored, &mut buffer)?;
        if !tail.has_room(held.size) {
            break;
        }
        tail.push_front(held);
    }
    Ok(tail)
}

/// Reads and decodes an entry. `buffer` can be reused.
fn read(stored: &StoredEntry, buffer: &mut Vec<u8>) -> Result<Held, LogError> {
    let bytes = stored.read(buffer)?;
    let entry: Entry = super::encoding::decode(bytes).map_err(|error| stored.senseless(error.to_string()))?;
    Ok(Held { entry, size: bytes.len() })
}

/// Reads the entries in `from..until` from disk; `take` may stop early.
fn read_entries<T>(
    index: &RwLock<Index>,
    from: u64,
    until: u64,
    take: impl FnOnce(&mut dyn Iterator<Item = io::Result<Held>>) -> io::Result<T>,
) -> io::Result<T> {
    // Open files can be read even after they are deleted.
    let stored = index.read().find(from, until);
    let mut buffer = Vec::new();
    take(&mut stored.iter().map(|stored| Ok(read(stored, &mut buffer)?)))
}

/// Passes all entries from `index` on to `take`, in order.
pub(super) fn replay(
    journal: &Journal,
    index: u64,
    mut take: impl FnMut(Entry) -> io::Result<()>,
) -> io::Result<()> {
    read_entries(&journal.index(), index, u64::MAX, |entries| {
        for held in entries {
            take(held?.entry)?;
        }
        Ok(())
    })
}

/// Why the log cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The system reports an error. The log may be intact.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The log differs from what was written.
    #[error(transparent)]
    Damaged(#[from] Damage),
}

impl From<LogError> for io::Error {
    fn from(error: LogError) -> Self {
        match error {
            LogError::Io(error) => error,
            LogError::Damaged(damage) => Self::other(damage),
        }
    }
}
