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
    votes: BTreeMap<NodeId, Voted>,
    /// When a vote last stood in for an answer.
    used: Option<TokioInstant>,
}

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
        self.0.lock().votes.insert(voter, Voted { disk, term, last, is_shared: contains(own, last) });
    }

    /// Answers for the voter: the last of the entries after `before` and up to `end` that it is known to have.
    pub(in crate::raft) fn answer(
        &self,
        voter: NodeId,
        disk: DiskId,
        term: u64,
        (before, end): (Option<LogId>, LogId),
        now: TokioInstant,
    ) -> Option<LogId> {
        let mut known = self.0.lock();
        let voted = known.votes.get(&voter).filter(|voted| (voted.disk, voted.term) == (disk, term))?;
        let had = match voted.is_shared {
            // Logs that have an entry in common are equal up to it.
            true => Some(end.min(voted.last)).filter(|had| Some(*had) > before),
            false => Some(end).filter(|end| contains(voted.last, *end)),
        }?;
        known.used = Some(now);
        Some(had)
    }

    pub(in crate::raft) fn forget(&self, voter: NodeId) {
        self.0.lock().votes.remove(&voter);
    }

    /// Whether a majority has really answered requests of this time. openraft also counts the answers that votes gave.
    pub(in crate::raft) fn is_real(&self, confirmed: TokioInstant) -> bool {
        self.0.lock().used.is_none_or(|used| confirmed > used)
    }
}

/// Whether a log that ends at `last` must contain `entry`. The entries of one term come from one leader, in order.
fn contains(last: LogId, entry: LogId) -> bool {
    entry.leader_id == last.leader_id && entry.index <= last.index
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
        logs.note(2, disk, 7, id(4, 100), id(5, 120));
        let has =
            |voter, disk, term, entry| logs.answer(voter, disk, term, (None, entry), now) == Some(entry);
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
        assert!(logs.is_real(now));
        assert!(has(2, disk, 7, id(4, 100)) && has(2, disk, 7, id(4, 8)));
        logs.forget(2);
        assert!(!has(2, disk, 7, id(4, 8)));
        assert!(!logs.is_real(now) && logs.is_real(now + Duration::from_micros(1)));
    }

    #[test]
    fn a_voter_whose_last_entry_is_shared_has_all_up_to_it_and_no_more() {
        let (logs, disk, now) = (VoterLogs::default(), DiskId::new(1, 1), TokioInstant::now());
        logs.note(2, disk, 5, id(4, 100), id(4, 103));
        let answer = |before, end| logs.answer(2, disk, 5, (Some(before), end), now);
        assert_eq!(answer(id(1, 10), id(3, 50)), Some(id(3, 50)));
        assert_eq!(answer(id(3, 50), id(5, 104)), Some(id(4, 100)));
        assert_eq!(answer(id(4, 100), id(5, 104)), None);
    }
}
