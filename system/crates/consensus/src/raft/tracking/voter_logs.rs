//! What the votes for this node have said about the voters' logs.
//!
//! A new leader finds the end of each follower's log by a binary search, with a round trip for each step. The votes answer
//! most steps. That commits nothing: only an entry of the leader's own term does, and no voter had one.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use veil_types::NodeId;

use crate::raft::types::{DiskId, LogId};

/// Clones share their content.
#[derive(Clone, Default)]
pub(in crate::raft) struct VoterLogs(Arc<Mutex<BTreeMap<NodeId, Voted>>>);

struct Voted {
    disk: DiskId,
    term: u64,
    /// The voter's last entry at that time.
    last: LogId,
    /// Whether this node has that entry, too.
    is_shared: bool,
}

impl VoterLogs {
    /// `voter`, whose log ended at `last`, has voted for this node, whose log ended at `own`.
    pub(in crate::raft) fn note(&self, voter: NodeId, disk: DiskId, term: u64, last: LogId, own: LogId) {
        self.0.lock().insert(voter, Voted { disk, term, last, is_shared: contains(own, last) });
    }

    /// Answers for the voter: the last of the entries after `before` and up to `end` that it is known to have.
    pub(in crate::raft) fn answer(
        &self,
        voter: NodeId,
        disk: DiskId,
        term: u64,
        (before, end): (Option<LogId>, LogId),
    ) -> Option<LogId> {
        let votes = self.0.lock();
        let voted = votes.get(&voter).filter(|voted| (voted.disk, voted.term) == (disk, term))?;
        match voted.is_shared {
            // Logs that have an entry in common are equal up to it.
            true => Some(end.min(voted.last)).filter(|had| Some(*had) > before),
            false => Some(end).filter(|end| contains(voted.last, *end)),
        }
    }

    pub(in crate::raft) fn forget(&self, voter: NodeId) {
        self.0.lock().remove(&voter);
    }
}

/// Whether a log that ends at `last` must contain `entry`. The entries of one term come from one leader, in order.
fn contains(last: LogId, entry: LogId) -> bool {
    entry.leader_id == last.leader_id && entry.index <= last.index
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId as _;

    use super::*;
    use crate::raft::types::Vote;

    fn id(term: u64, index: u64) -> LogId {
        LogId::new(Vote::new(term, 1).leader_id.to_committed(), index)
    }

    #[test]
    fn a_vote_answers_only_for_its_disk_its_term_and_the_entries_that_it_proves() {
        let (logs, disk) = (VoterLogs::default(), DiskId::new(1, 1));
        logs.note(2, disk, 7, id(4, 100), id(5, 120));
        let has = |voter, disk, term, entry| logs.answer(voter, disk, term, (None, entry)) == Some(entry);
        let others = [
            (3, disk, 7, id(4, 100)),
            (2, DiskId::new(2, 2), 7, id(4, 100)),
            (2, disk, 6, id(4, 100)),
            (2, disk, 7, id(4, 101)),
            (2, disk, 7, id(3, 50)),
        ];
        for (voter, disk, term, entry) in others {
            assert!(!has(voter, disk, term, entry), "{voter} {disk:?} {term} {entry}");
        }
        assert!(has(2, disk, 7, id(4, 100)) && has(2, disk, 7, id(4, 8)));
        logs.forget(2);
        assert!(!has(2, disk, 7, id(4, 8)));
    }

    #[test]
    fn a_voter_whose_last_entry_is_shared_has_all_up_to_it_and_no_more() {
        let (logs, disk) = (VoterLogs::default(), DiskId::new(1, 1));
        logs.note(2, disk, 5, id(4, 100), id(4, 103));
        let answer = |before, end| logs.answer(2, disk, 5, (Some(before), end));
        assert_eq!(answer(id(1, 10), id(3, 50)), Some(id(3, 50)));
        assert_eq!(answer(id(3, 50), id(5, 104)), Some(id(4, 100)));
        assert_eq!(answer(id(4, 100), id(5, 104)), None);
    }
}
