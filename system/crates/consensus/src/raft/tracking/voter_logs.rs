//! What the votes for this node have said about the voters' logs.
//!
//! A new leader finds the end of each follower's log by a binary search, with a round trip for each step. The votes answer
//! most steps. That commits nothing: only an entry of the leader's own term does, and no voter had one.

use std::{collections::BTreeMap, sync::Arc};

use openraft::TokioInstant;
use parking_lot::Mutex;
use veil_types::NodeId;

use crate::raft::types::{DiskId, LogId};

/// Clones share their content.
#[derive(Clone, Default)]
pub(in crate::raft) struct VoterLogs(Arc<Mutex<Known>>);

#[derive(Default)]
struct Known {
    /// Each voter's disk, the term of its vote, and the last entry that it had then.
    votes: BTreeMap<NodeId, (DiskId, u64, LogId)>,
    /// When a vote last stood in for an answer.
    used: Option<TokioInstant>,
}

impl VoterLogs {
    pub(in crate::raft) fn note(&self, voter: NodeId, disk: DiskId, term: u64, last: LogId) {
        self.0.lock().votes.insert(voter, (disk, term, last));
    }

    /// Answers for the voter, if it had `entry` and so all entries before it. Those of one term come from one leader, in
    /// order.
    pub(in crate::raft) fn answer(
        &self,
        voter: NodeId,
        disk: DiskId,
        term: u64,
        entry: LogId,
        now: TokioInstant,
    ) -> bool {
        let mut known = self.0.lock();
        let had = known.votes.get(&voter).is_some_and(|&(voted_with, voted_in, last)| {
            (voted_with, voted_in) == (disk, term)
                && entry.leader_id == last.leader_id
                && entry.index <= last.index
        });
        if had {
            known.used = Some(now);
        }
        had
    }

    pub(in crate::raft) fn forget(&self, voter: NodeId) {
        self.0.lock().votes.remove(&voter);
    }

    /// Whether a majority has really answered requests of this time. openraft also counts the answers that votes gave.
    pub(in crate::raft) fn is_real(&self, confirmed: TokioInstant) -> bool {
        self.0.lock().used.is_none_or(|used| confirmed > used)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use openraft::{Instant as _, vote::RaftLeaderId as _};

    use super::*;
    use crate::raft::types::Vote;

    fn id(term: u64, index: u64) -> LogId {
        LogId::new(Vote::new(term, 1).leader_id.to_committed(), index)
    }

    #[test]
    fn a_vote_answers_only_for_its_disk_its_term_and_the_entries_that_it_proves() {
        let (logs, disk, now) = (VoterLogs::default(), DiskId::new(1, 1), TokioInstant::now());
        logs.note(2, disk, 5, id(4, 100));
        let others = [
            (3, disk, 5, id(4, 100)),
            (2, DiskId::new(2, 2), 5, id(4, 100)),
            (2, disk, 6, id(4, 100)),
            (2, disk, 5, id(4, 101)),
            (2, disk, 5, id(3, 50)),
        ];
        for (voter, disk, term, entry) in others {
            assert!(!logs.answer(voter, disk, term, entry, now), "{voter} {disk:?} {term} {entry}");
        }
        assert!(logs.is_real(now));
        assert!(logs.answer(2, disk, 5, id(4, 100), now) && logs.answer(2, disk, 5, id(4, 8), now));
        logs.forget(2);
        assert!(!logs.answer(2, disk, 5, id(4, 8), now));
        assert!(!logs.is_real(now) && logs.is_real(now + Duration::from_micros(1)));
    }
}
