//! How much the log contains.

use std::sync::Arc;

use parking_lot::RwLock;

use super::{index::Index, read_entries, tail::Tail};
use crate::raft::types::{LogId, Vote};

/// Shows how much the log contains, and how much of it is not on disk yet. It does not keep the log open.
#[derive(Clone)]
pub(in crate::raft) struct Extent {
    pub(super) memory: Arc<RwLock<Tail>>,
    pub(super) index: Arc<RwLock<Index>>,
}

impl Extent {
    /// Number and total size of the entries that are not on disk yet.
    pub(in crate::raft) fn unwritten(&self) -> (usize, usize) {
        self.memory.read().unflushed()
    }

    /// The last vote on disk.
    pub(in crate::raft) fn vote(&self) -> Option<Vote> {
        self.memory.read().vote
    }

    /// The term of the last vote on disk, and the last entry on disk.
    pub(in crate::raft) fn durable(&self) -> (u64, Option<LogId>) {
        let memory = self.memory.read();
        (memory.vote.map_or(0, |vote| vote.leader_id.term), memory.durable())
    }

    /// Whether a node that has applied this entry has another history than this log, which is the leader's. `false` for
    /// purged entries, which cannot be compared: such a node gets a snapshot that replaces all of its data.
    pub(in crate::raft) fn contradicts(&self, applied: LogId) -> bool {
        let memory = self.memory.read();
        if memory.last().is_none_or(|last| last.index < applied.index) {
            return true;
        }
        if memory.purged.is_some_and(|purged| applied.index <= purged.index) {
            return false;
        }
        let at = memory.first_index().and_then(|first| applied.index.checked_sub(first));
        if let Some(held) = at.and_then(|at| memory.entries.get(at as usize)) {
            return held.entry.log_id != applied;
        }
        drop(memory);
        let found =
            read_entries(&self.index, applied.index, applied.index + 1, |entries| entries.next().transpose());
        // Read errors are reported where the entry is needed.
        found.ok().flatten().is_some_and(|held| held.entry.log_id != applied)
    }

    /// The index of the first entry on disk.
    #[cfg(test)]
    pub(in crate::raft) fn first(&self) -> Option<u64> {
        self.index.read().bounds().map(|(first, _)| first)
    }

    /// Total size of the segments from the one that contains entry `index`, bytes.
    pub(in crate::raft) fn bytes_from(&self, index: u64) -> u64 {
        self.index.read().bytes_from(index)
    }

    /// The first entry such that all segments from its own on have at most `bytes` in total. If the newest
    /// segment alone is larger, the index after the last entry.
    pub(in crate::raft) fn first_within(&self, bytes: u64) -> u64 {
        self.index.read().first_within(bytes)
    }
}
