//! The log on disk. It appends records in batches, with one write and one sync each, and reads them back
//! after a restart.
//!
//! The log is divided into segments: files of a fixed length, allocated and filled with zeros before they are
//! used, so that a sync does not have to allocate space. Each segment begins with the current [`State`], so
//! that earlier segments can be deleted once their entries are purged.

mod found;

use std::{io, sync::Arc, time::Duration};

use parking_lot::RwLock;
use tokio::time::Instant;
use veil_env::disk::Segments;
use veil_types::mutant::{Mutant, is_planted};

use self::found::Found;
use super::{
    LogError,
    batch::{BatchWriter, RESERVE},
    index::{EntryLocation, Index, IndexChange},
    maintenance::{Maintenance, Segment, make},
    record::{Damage, HEAD, LogRecord, Span},
};
use crate::raft::types::{DiskId, LogId, Vote};

/// The length of a segment, bytes. A large record gets a longer one.
pub const SEGMENT: u64 = 4 << 20;
/// The maximum length of a segment, bytes.
const LARGEST: u64 = 64 << 20;
/// An upper bound for what every segment begins with, bytes: its head, and a batch with the [`State`]. Each
/// recovery adds a record.
const OPENING: u64 = 256;
const OPENING_RECOVERED: u64 = 32;

/// Everything in the log except the entries.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct State {
    /// The number of the disk.
    pub disk: Option<DiskId>,
    /// The numbers that the disk had before each recovery of the cluster from it, in order.
    pub recovered: Vec<DiskId>,
    /// The last vote.
    pub vote: Option<Vote>,
    /// The last entry that is known to be committed.
    pub committed: Option<LogId>,
    /// The last entry that was purged.
    pub purged: Option<LogId>,
    /// The index of the last entry, purged or not.
    pub last: Option<u64>,
}

impl State {
    fn apply(&mut self, record: &LogRecord<'_>) -> Result<(), Damage> {
        match *record {
            LogRecord::Disk(disk) => self.disk = Some(disk),
            // These records are repeated at the beginning of every segment.
            LogRecord::Recovered(former) if self.recovered.contains(&former) => {}
            LogRecord::Recovered(former) => self.recovered.push(former),
            LogRecord::Vote(vote) => self.vote = Some(vote),
            LogRecord::Committed(log_id) => self.committed = Some(log_id),
            LogRecord::Purged(log_id) => {
                self.purged = self.purged.max(Some(log_id));
                self.last = self.last.max(Some(log_id.index));
            }
            LogRecord::Last(last) => self.last = last.max(self.purged.map(|log_id| log_id.index)),
            LogRecord::Entry { index, .. } => {
                if self.last.is_some_and(|last| index != last + 1) {
                    return Err(Damage::Gap { index });
                }
                self.last = Some(index);
            }
            LogRecord::Continued => {}
        }
        Ok(())
    }

    /// The records at the beginning of a segment.
    fn opening(&self) -> impl Iterator<Item = LogRecord<'static>> + '_ {
        let disk = self.disk.map(LogRecord::Disk).into_iter();
        (disk
            .chain(self.recovered.iter().copied().map(LogRecord::Recovered))
            .chain(self.vote.map(LogRecord::Vote)))
        .chain(self.committed.map(LogRecord::Committed))
        .chain(self.purged.map(LogRecord::Purged))
        .chain([LogRecord::Last(self.last)])
    }
}

/// How a record changes the index.
fn change(record: &LogRecord<'_>, segment: u64, span: Span) -> Option<IndexChange> {
    match *record {
        LogRecord::Entry { index, .. } => Some(IndexChange::Put(index, EntryLocation { segment, span })),
        LogRecord::Last(last) => Some(IndexChange::Last(last)),
        LogRecord::Purged(log_id) => Some(IndexChange::Purged(log_id.index)),
        _ => None,
    }
}

/// The log on disk, opened for writing.
pub struct Journal {
    maintenance: Maintenance,
    index: Arc<RwLock<Index>>,
    /// Includes the records in `batch`.
    state: State,
    /// The current segment, and where its next batch begins.
    segment: Segment,
    end: u64,
    /// The sequence number of the next batch.
    sequence: u64,
    /// Records that are not written yet, and the changes of the index that they cause.
    batch: BatchWriter,
    changes: Vec<IndexChange>,
    /// How long each sync took since [`take_syncs`](Self::take_syncs) was last called.
    syncs: Vec<Duration>,
    /// Set after the first error. Nothing is written after that, because nobody knows what a failed sync has
    /// left on the disk.
    failure: Option<String>,
}

impl Journal {
    /// Opens the log in `segments`. New segments are `length` bytes long: [`SEGMENT`], or less in tests. An
    /// empty disk gets the number `fresh`.
    ///
    /// # Errors
    /// If the disk reports an error, or the log is damaged or of another version.
    pub fn open(segments: Arc<dyn Segments>, fresh: DiskId, length: u64) -> Result<Self, LogError> {
        let mut found = Found::default();
        found.read_all(&*segments)?;
        Self::continue_after(found, 1, segments, fresh, length)
    }

    /// Begins a new log of disk `disk` in segment `first`. Other segments are neither read nor deleted.
    pub(in crate::raft) fn begin_at(
        first: u64,
        segments: Arc<dyn Segments>,
        disk: DiskId,
        length: u64,
    ) -> Result<Self, LogError> {
        Self::continue_after(Found::default(), first, segments, disk, length)
    }

    /// If no log was found, it begins in segment `first`.
    fn continue_after(
        found: Found,
        first: u64,
        segments: Arc<dyn Segments>,
        fresh: DiskId,
        length: u64,
    ) -> Result<Self, LogError> {
        let Found { state, mut index, newest, sequence, left } = found;
        let maintenance = Maintenance::start(segments.clone(), length)?;
        let is_new = newest.is_none();
        let (segment, end, continued) = match newest {
            Some(newest) => {
                newest.settle()?;
                (newest.segment, newest.end as u64, newest.continued)
            }
            None => {
                let segment = make(&*segments, first, length)?;
                index.add_file(segment.clone());
                (segment, HEAD as u64, false)
            }
        };
        maintenance.remove(left);
        maintenance.prepare(segment.number + 1);
        let mut journal = Self {
            maintenance,
            index: Arc::new(RwLock::new(index)),
            state,
            segment,
            end,
            sequence: sequence.unwrap_or(1),
            batch: BatchWriter::default(),
            changes: Vec::new(),
            syncs: Vec::new(),
            failure: None,
        };
        if is_new {
            journal.push(&LogRecord::Disk(fresh))?;
            journal.flush()?;
        } else if continued {
            let next = journal.next_segment(0)?;
            journal.begin(next)?;
        }
        let committed = journal.state.committed.map(|log_id| log_id.index);
        if is_planted(Mutant::TornTail)
            && let Some(last) = journal.state.last.filter(|last| Some(*last) > committed)
        {
            journal.push(&LogRecord::Last(last.checked_sub(1)))?;
            journal.flush()?;
        }
        Ok(journal)
    }

    /// The state, including records that are not flushed yet.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The index of all flushed entries.
    pub(super) fn index(&self) -> Arc<RwLock<Index>> {
        self.index.clone()
    }

    /// Adds a record to the next batch.
    ///
    /// # Errors
    /// If an entry does not follow the last one, and in the cases of [`Self::flush`].
    pub fn push(&mut self, record: &LogRecord<'_>) -> io::Result<()> {
        self.unless_failed(|journal| journal.add(record))
    }

    /// Writes all added records, and returns when they are on disk.
    ///
    /// # Errors
    /// If the disk reports an error, now or earlier.
    pub fn flush(&mut self) -> io::Result<()> {
        self.unless_failed(Self::write)
    }

    fn unless_failed(&mut self, act: impl FnOnce(&mut Self) -> io::Result<()>) -> io::Result<()> {
        if let Some(reason) = &self.failure {
            return Err(io::Error::other(reason.clone()));
        }
        act(self).inspect_err(|error| self.failure = Some(error.to_string()))
    }

    fn add(&mut self, record: &LogRecord<'_>) -> io::Result<()> {
        let span = self.batch.push(record).map_err(io::Error::other)?;
        if self.end + (self.batch.len() + RESERVE) as u64 <= self.segment.length {
            return self.note(record, span);
        }
        self.batch.pop(span);
        // Get the new segment before the old one refers to it: there may be no space.
        let next = self.next_segment(span.length)?;
        self.put(&LogRecord::Continued)?;
        self.write()?;
        self.begin(next)?;
        self.put(record)
    }

    /// Adds a record to the current segment, which has enough space.
    fn put(&mut self, record: &LogRecord<'_>) -> io::Result<()> {
        let span = self.batch.push(record).map_err(io::Error::other)?;
        self.note(record, span)
    }

    fn note(&mut self, record: &LogRecord<'_>, span: Span) -> io::Result<()> {
        self.state.apply(record).map_err(io::Error::other)?;
        let span = Span { at: self.end as u32 + span.at, ..span };
        self.changes.extend(change(record, self.segment.number, span));
        Ok(())
    }

    /// The next segment, with space for a record of this many bytes.
    fn next_segment(&self, record: u32) -> io::Result<Segment> {
        let opening = OPENING + OPENING_RECOVERED * self.state.recovered.len() as u64;
        let least = opening + u64::from(record) + RESERVE as u64;
        if least > LARGEST {
            let reason = format!("an entry of {record} bytes, a segment has at most {LARGEST}");
            return Err(io::Error::other(reason));
        }
        self.maintenance.take(self.segment.number + 1, least)
    }

    /// Continues in this segment.
    fn begin(&mut self, segment: Segment) -> io::Result<()> {
        self.index.write().add_file(segment.clone());
        self.maintenance.prepare(segment.number + 1);
        (self.segment, self.end) = (segment, HEAD as u64);
        let state = self.state.clone();
        state.opening().try_for_each(|record| self.put(&record))
    }

    fn sync(&mut self) -> io::Result<()> {
        let began = Instant::now();
        self.segment.file.sync()?;
        self.syncs.push(began.elapsed());
        Ok(())
    }

    /// How long each sync took since the last call.
    pub(super) fn take_syncs(&mut self) -> impl Iterator<Item = Duration> {
        self.syncs.drain(..)
    }

    fn write(&mut self) -> io::Result<()> {
        if self.batch.is_empty() {
            return Ok(());
        }
        let bytes = self.batch.finish(self.sequence, self.segment.number, self.end);
        self.segment.file.write_at(bytes, self.end)?;
        let end = self.end + bytes.len() as u64;
        let is_vote = self.changes.is_empty();
        let unsynced = is_planted(Mutant::UnsyncedLog) || (is_planted(Mutant::UnsyncedVote) && is_vote);
        if !unsynced {
            self.sync()?;
        }
        if is_planted(Mutant::DoubleSync) {
            self.sync()?;
        }
        self.end = end;
        self.sequence += 1;
        self.batch.clear();
        let unused = {
            let mut index = self.index.write();
            self.changes.drain(..).for_each(|change| index.apply(change));
            // As long as nothing was purged, keep all segments: the first entry then shows whether one is
            // missing.
            match self.state.purged {
                Some(_) => index.retire(self.segment.number),
                None => Vec::new(),
            }
        };
        if !unused.is_empty() {
            self.maintenance.remove(unused);
        }
        Ok(())
    }
}
