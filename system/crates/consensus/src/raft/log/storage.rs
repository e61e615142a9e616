//! The log store as openraft uses it.

use std::{fmt::Debug, io, ops::RangeBounds};

use openraft::{
    LogState, OptionalSend, RaftLogReader,
    storage::{IOFlushed, RaftLogStorage},
};
use veil_env::executor;
use veil_types::{
    codec,
    mutant::{Mutant, is_planted},
};

use super::{
    LogStore, other, read_entries,
    tail::{Held, batch},
    writer::{Encoded, Write},
};
use crate::{
    raft::{
        encoding::Encoded as _,
        invariants::{check_appended, check_truncated, check_vote},
        types::{Entry, LogId, TypeConfig, Vote},
    },
    stages::Moment,
};

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        use std::ops::Bound;
        let from = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let until = match range.end_bound() {
            Bound::Included(index) => index + 1,
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        // Purged entries may still be on disk.
        let purged = self.memory.read().purged;
        let from = from.max(purged.map_or(0, |log_id| log_id.index + 1));
        {
            let tail = self.memory.read();
            let first = tail.first_index().unwrap_or(u64::MAX);
            // If the log begins in memory, there is nothing older on disk.
            let all_in_memory = first <= from || tail.purged.is_some_and(|purged| purged.index + 1 >= first);
            if all_in_memory {
                let skip = from.saturating_sub(first) as usize;
                let wanted = tail.entries.iter().skip(skip);
                let wanted = wanted.take_while(|held| held.entry.log_id.index < until);
                return Ok(wanted.map(|held| held.entry.clone()).collect());
            }
        }
        // Read the memory first. Otherwise, entries could be flushed and dropped from memory between the two
        // steps, and would be missing.
        let in_memory: Vec<Entry> = {
            let tail = self.memory.read();
            let wanted = tail.entries.iter().filter(|held| (from..until).contains(&held.entry.log_id.index));
            wanted.map(|held| held.entry.clone()).collect()
        };
        let index = self.index.clone();
        let on_disk = executor::spawn_blocking(move || {
            read_entries(&index, from, until, |entries| entries.collect::<io::Result<Vec<_>>>())
        });
        let on_disk = on_disk.await.map_err(other)??;
        let mut entries: Vec<_> = on_disk.into_iter().map(|held| held.entry).collect();
        let next = entries.last().map_or(from, |entry| entry.log_id.index + 1);
        entries.extend(in_memory.into_iter().filter(|entry| entry.log_id.index >= next));
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let vote = self.memory.read().vote;
        Ok(match is_planted(Mutant::ForgottenVote) {
            true => vote.map(|Vote { leader_id: known, .. }| {
                Vote::new(known.term.saturating_sub(1), known.voted_for)
            }),
            false => vote,
        })
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let in_memory = {
            let tail = self.memory.read();
            tail.first_index().filter(|first| *first <= start).map(|first| {
                let wanted = tail.entries.iter().skip((start - first) as usize);
                batch(wanted.take_while(|held| held.entry.log_id.index < end).cloned().map(Ok))
            })
        };
        let entries = match in_memory {
            Some(entries) => entries?,
            None => {
                let index = self.index.clone();
                let reading = move || read_entries(&index, start, end, |entries| batch(entries));
                executor::spawn_blocking(reading).await.map_err(other)??
            }
        };
        Ok(entries.into_iter().map(|held| held.entry).collect())
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let tail = self.memory.read();
        Ok(LogState { last_purged_log_id: tail.purged, last_log_id: tail.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let vote = *vote;
        if !is_planted(Mutant::ForgottenVote) {
            check_vote(self.memory.read().vote, vote)?;
        }
        self.order_and_wait(|flushed| Write::Vote { vote, flushed }).await?;
        self.memory.write().vote = Some(vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        if committed.is_some() {
            let mut tail = self.memory.write();
            tail.committed = committed;
            tail.unsent_commit = committed;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.memory.read().committed)
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut encoded = Encoded::default();
        let mut appended = Vec::new();
        let mut last = self.memory.read().last();
        for entry in entries {
            check_appended(last, entry.log_id)?;
            last = Some(entry.log_id);
            let before = encoded.bytes.len();
            codec::encode_into(&entry.to_form(), &mut encoded.bytes).map_err(other)?;
            let size = encoded.bytes.len() - before;
            encoded.entries.push((entry.log_id.index, size));
            appended.push(Held { entry, size });
        }
        {
            let mut tail = self.memory.write();
            appended.into_iter().for_each(|held| tail.push_back(held));
        }
        if let Some(indexes) = encoded.indexes() {
            self.stages.mark(Moment::Appended, indexes);
        }
        self.order(Write::Append { entries: encoded, flushed })
    }

    async fn truncate_after(&mut self, last_kept: Option<LogId>) -> io::Result<()> {
        check_truncated(self.memory.read().committed, last_kept)?;
        self.memory.write().truncate(last_kept);
        let last_kept = last_kept.map(|log_id| log_id.index);
        self.order_and_wait(|flushed| Write::Truncate { last_kept, flushed }).await
    }

    /// Does not wait for the disk, because Raft would not send heartbeats meanwhile. If a crash undoes the
    /// purge, the log contains a few entries that a snapshot covers. Segments are only deleted when the purge
    /// is on disk.
    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        {
            let mut tail = self.memory.write();
            tail.purged = tail.purged.max(Some(log_id));
            while tail.first_index().is_some_and(|first| first <= log_id.index) {
                tail.pop_front();
            }
        }
        self.order(Write::Purge(log_id))
    }
}
