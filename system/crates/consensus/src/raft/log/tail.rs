//! The part of the log that is in memory: its newest entries, vote and limits.

use std::{collections::VecDeque, io};

use openraft::entry::RaftEntry;

use super::journal::State;
use crate::raft::types::{Entry, LogId, Vote};

/// Maximum number of flushed entries in memory.
pub(in crate::raft) const TAIL_LIMIT: usize = 16_384;
/// Maximum size of flushed entries in memory, encoded, bytes.
const TAIL_BYTES: usize = 64 << 20;
/// Maximum number and size of entries that are read at once for a follower, so that they fit into a frame
/// between nodes. A single entry always does, see [`COMMAND_LIMIT`](crate::COMMAND_LIMIT).
const BATCH: usize = 1_024;
const BATCH_BYTES: usize = 4 << 20;

/// What is known without reading the disk.
#[derive(Debug, Default)]
pub(super) struct Tail {
    pub vote: Option<Vote>,
    pub committed: Option<LogId>,
    /// The same, until it is passed to the writer with the next order.
    pub unsent_commit: Option<LogId>,
    pub purged: Option<LogId>,
    /// The last entry that was dropped from memory.
    removed: Option<LogId>,
    /// The newest entries, without gaps. Includes all that are not flushed.
    pub entries: VecDeque<Held>,
    /// Total size of the entries, bytes.
    bytes: usize,
    /// Total size of the entries that are not on disk, bytes.
    unflushed_bytes: usize,
    /// The index of the last entry on disk.
    flushed: Option<u64>,
}

/// An entry and its encoded size.
#[derive(Debug, Clone)]
pub(super) struct Held {
    pub entry: Entry,
    pub size: usize,
}

impl Tail {
    /// The tail of a log in this state, without its entries.
    pub(super) fn new(state: &State) -> Self {
        let State { vote, committed, purged, last, .. } = *state;
        Self { vote, committed, purged, flushed: last, ..Self::default() }
    }

    pub(super) fn last(&self) -> Option<LogId> {
        self.entries.back().map(|held| held.entry.log_id()).or(self.removed.max(self.purged))
    }

    /// The last entry on disk.
    pub(super) fn durable(&self) -> Option<LogId> {
        let flushed = self.flushed?;
        // During a truncation, removed entries are no longer in memory, but still on disk.
        let on_disk = self.entries.back().map(|held| flushed.min(held.entry.log_id.index));
        let at = on_disk.and_then(|index| index.checked_sub(self.first_index()?));
        let held = at.and_then(|at| self.entries.get(at as usize)).map(|held| held.entry.log_id());
        held.or_else(|| {
            [self.removed, self.purged].into_iter().flatten().filter(|gone| gone.index <= flushed).max()
        })
    }

    pub(super) fn first_index(&self) -> Option<u64> {
        self.entries.front().map(|held| held.entry.log_id.index)
    }

    /// Whether an entry of this size fits within the limits. The first one always does.
    pub(super) fn has_room(&self, size: usize) -> bool {
        self.entries.is_empty() || (self.entries.len() < TAIL_LIMIT && self.bytes + size <= TAIL_BYTES)
    }

    fn is_full(&self) -> bool {
        self.entries.len() > TAIL_LIMIT || self.bytes > TAIL_BYTES
    }

    /// Adds a new entry, which is not on disk yet.
    pub(super) fn push_back(&mut self, held: Held) {
        self.bytes += held.size;
        self.unflushed_bytes += held.size;
        self.entries.push_back(held);
    }

    /// Adds an older entry, which is on disk.
    pub(super) fn push_front(&mut self, held: Held) {
        self.bytes += held.size;
        self.entries.push_front(held);
    }

    pub(super) fn pop_front(&mut self) {
        let removed = self.entries.pop_front();
        self.removed = removed.as_ref().map(|held| held.entry.log_id()).or(self.removed);
        self.forget(removed);
    }

    fn pop_back(&mut self) {
        let removed = self.entries.pop_back();
        self.forget(removed);
    }

    /// Removes the entries after `last_kept`.
    pub(super) fn truncate(&mut self, last_kept: Option<LogId>) {
        let index = last_kept.map(|log_id| log_id.index);
        while self.entries.back().is_some_and(|held| Some(held.entry.log_id.index) > index) {
            self.pop_back();
        }
        if self.entries.is_empty() {
            self.removed = last_kept;
        }
    }

    fn forget(&mut self, removed: Option<Held>) {
        let Some(Held { entry, size }) = removed else { return };
        self.bytes -= size;
        if Some(entry.log_id.index) > self.flushed {
            self.unflushed_bytes -= size;
        }
    }

    /// Number and total size of the entries that are not on disk.
    pub(super) fn unflushed(&self) -> (usize, usize) {
        let last = self.entries.back().map_or(0, |held| held.entry.log_id.index + 1);
        let on_disk = self.flushed.map_or(0, |flushed| flushed + 1);
        (last.saturating_sub(on_disk) as usize, self.unflushed_bytes)
    }

    /// Records that all entries up to `last` are on disk.
    pub(super) fn flush(&mut self, last: Option<u64>) {
        let first = self.first_index().unwrap_or(0);
        let at = |index: Option<u64>| index.map_or(0, |index| (index + 1).saturating_sub(first) as usize);
        let newly = at(self.flushed)..at(last).min(self.entries.len());
        self.unflushed_bytes -=
            self.entries.range(newly.start.min(newly.end)..newly.end).map(|held| held.size).sum::<usize>();
        self.flushed = last;
    }

    pub(super) fn trim(&mut self) {
        let Some(flushed) = self.flushed else { return };
        while self.is_full() && self.first_index().is_some_and(|first| first <= flushed) {
            self.pop_front();
        }
    }
}

/// Takes entries up to the limits of one read.
pub(super) fn batch(entries: impl Iterator<Item = io::Result<Held>>) -> io::Result<Vec<Held>> {
    let (mut taken, mut bytes) = (Vec::new(), 0);
    for held in entries.take(BATCH) {
        let held = held?;
        bytes += held.size;
        if bytes > BATCH_BYTES && !taken.is_empty() {
            break;
        }
        taken.push(held);
    }
    Ok(taken)
}

#[cfg(test)]
mod tests {
    use openraft::{EntryPayload, vote::leader_id_std::CommittedLeaderId};

    use super::*;

    fn log_id(index: u64) -> LogId {
        LogId::new(CommittedLeaderId::new(1), index)
    }

    /// Entries 5 to 9 in memory, those before only on disk.
    fn tail() -> Tail {
        let mut tail = Tail::default();
        (1..10).for_each(|index| {
            tail.push_back(Held { entry: Entry::new(log_id(index), EntryPayload::Blank), size: 1 });
        });
        tail.flush(Some(9));
        (1..5).for_each(|_| tail.pop_front());
        tail
    }

    #[test]
    fn what_is_kept_of_a_log_is_on_disk_also_when_nothing_of_it_is_in_memory() {
        let mut tail = tail();
        assert_eq!(tail.durable(), Some(log_id(9)));
        tail.truncate(Some(log_id(2)));
        assert_eq!((tail.durable(), tail.last()), (Some(log_id(2)), Some(log_id(2))));
        tail.flush(Some(2));
        assert_eq!((tail.durable(), tail.last()), (Some(log_id(2)), Some(log_id(2))));
    }

    #[test]
    fn a_purge_that_is_not_on_disk_hides_nothing_that_is() {
        let mut tail = tail();
        tail.purged = Some(log_id(20));
        (5..10).for_each(|_| tail.pop_front());
        assert_eq!(tail.durable(), Some(log_id(9)));
        tail.flush(Some(20));
        assert_eq!(tail.durable(), Some(log_id(20)));
    }
}
