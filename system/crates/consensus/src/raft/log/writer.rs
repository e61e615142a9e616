//! The writer thread. It takes all waiting orders, writes and syncs them at once, and reports each as done.

use std::{io, ops::RangeInclusive};

use openraft::storage::IOFlushed;
use parking_lot::{Mutex, RwLock};
use tokio::{
    sync::{mpsc::UnboundedReceiver, oneshot},
    time::Instant,
};
use veil_env::executor;

use super::{journal::Journal, pace::Pace, record::LogRecord, tail::Tail};
use crate::{
    raft::types::{LogId, TypeConfig, Vote},
    stages::{Moment, Stages, WriteStage},
};

/// Encoded entries, one after the other.
#[derive(Default)]
pub(super) struct Encoded {
    pub bytes: Vec<u8>,
    /// Index and length of each.
    pub entries: Vec<(u64, usize)>,
}

impl Encoded {
    /// The range of their indexes.
    pub(super) fn indexes(&self) -> Option<RangeInclusive<u64>> {
        let ((first, _), (last, _)) = self.entries.first().zip(self.entries.last())?;
        Some(*first..=*last)
    }

    fn records(&self) -> impl Iterator<Item = LogRecord<'_>> {
        let mut rest = &self.bytes[..];
        self.entries.iter().map(move |(index, size)| {
            let (bytes, after) = rest.split_at(*size);
            rest = after;
            LogRecord::Entry { index: *index, bytes }
        })
    }
}

/// Notified when an order is carried out.
pub(super) type Flushed = oneshot::Sender<io::Result<()>>;

/// An order to the writer thread. Orders are carried out in sequence.
pub(super) struct Order {
    pub write: Write,
    /// A new commit index, which is not worth waking the thread for. If it is lost, the node only applies some entries later
    /// after a restart.
    pub committed: Option<LogId>,
}

/// A change of the log.
pub(super) enum Write {
    Append {
        entries: Encoded,
        flushed: IOFlushed<TypeConfig>,
    },
    Vote {
        vote: Vote,
        flushed: Flushed,
    },
    /// Removes the entries after an index, or all entries.
    Truncate {
        last_kept: Option<u64>,
        flushed: Flushed,
    },
    /// Removes the entries up to and including this one.
    Purge(LogId),
}

/// Carries out orders until all senders are dropped.
pub(super) async fn write_orders(
    journal: &mut Journal,
    memory: &RwLock<Tail>,
    mut orders: UnboundedReceiver<Order>,
    stages: &Stages,
    pace: &Mutex<Pace>,
) {
    let mut waiting = Vec::new();
    let mut batch = Vec::new();
    while orders.recv_many(&mut waiting, usize::MAX).await > 0 {
        let committed = waiting.iter().rev().find_map(|order| order.committed);
        batch.extend(waiting.drain(..).map(|order| order.write));
        mark(stages, Moment::Writing, &batch);
        pace.lock().begin(Instant::now());
        let outcome = commit(journal, &batch, committed);
        executor::catch_up().await;
        pace.lock().end(Instant::now());
        journal.take_syncs().for_each(|took| stages.record(WriteStage::Sync, took));
        let failure = match outcome {
            Ok(()) => {
                let mut tail = memory.write();
                tail.flush(journal.state().last);
                tail.trim();
                drop(tail);
                mark(stages, Moment::Flushed, &batch);
                None
            }
            Err(error) => {
                tracing::error!(%error, "the log cannot be written");
                Some(error.to_string())
            }
        };
        for write in batch.drain(..) {
            let outcome = failure.clone().map_or(Ok(()), |text| Err(io::Error::other(text)));
            match write {
                Write::Append { flushed, .. } => flushed.io_completed(outcome),
                Write::Vote { flushed, .. } | Write::Truncate { flushed, .. } => {
                    // The caller may have been stopped.
                    let _ = flushed.send(outcome);
                }
                Write::Purge(_) => {}
            }
        }
    }
}

/// Records the time for all entries of a batch.
fn mark(stages: &Stages, moment: Moment, batch: &[Write]) {
    for write in batch {
        if let Write::Append { entries, .. } = write
            && let Some(indexes) = entries.indexes()
        {
            stages.mark(moment, indexes);
        }
    }
}

/// Writes a batch and waits until it is on disk.
fn commit(journal: &mut Journal, batch: &[Write], committed: Option<LogId>) -> io::Result<()> {
    for write in batch {
        match write {
            Write::Append { entries, .. } => {
                entries.records().try_for_each(|record| journal.push(&record))?;
            }
            Write::Vote { vote, .. } => journal.push(&LogRecord::Vote(*vote))?,
            Write::Truncate { last_kept, .. } => journal.push(&LogRecord::Last(*last_kept))?,
            Write::Purge(last_removed) => journal.push(&LogRecord::Purged(*last_removed))?,
        }
    }
    if let Some(log_id) = committed {
        journal.push(&LogRecord::Committed(log_id))?;
    }
    journal.flush()
}
