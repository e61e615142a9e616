//! What the votes for this node have said about the voters' logs.
//!
//! A new leader probes for the end of each follower's log, with a round trip for each probe. The votes answer
//! the first two. That commits nothing: only an entry of the leader's own term does, and no voter had one.

use std::{collections::BTreeMap, sync::Arc};

use openraft::raft::{AppendError, AppendResult, ConflictHint};
use parking_lot::Mutex;
use veil_types::NodeId;

use crate::raft::types::{DiskId, LogId, TypeConfig};

/// Clones share their content.
#[derive(Clone, Default)]
pub(in crate::raft) struct VoterLogs(Arc<Mutex<BTreeMap<NodeId, Voted>>>);

struct Voted {
    disk: DiskId,
    term: u64,
    /// The voter's last entry at that time.
    last: LogId,
    /// Whether the leader has been told of that entry.
    is_told: bool,
}

impl VoterLogs {
    /// `voter`, whose log ended at `last`, has voted for this node.
    pub(in crate::raft) fn note(&self, voter: NodeId, disk: DiskId, term: u64, last: LogId) {
        self.0.lock().insert(voter, Voted { disk, term, last, is_told: false });
    }

    /// Answers for the voter whether it has the entry `before` those of a probe. Later, the voter's log has grown.
    pub(in crate::raft) fn answer(
        &self,
        voter: NodeId,
        disk: DiskId,
        term: u64,
        before: Option<LogId>,
    ) -> Option<AppendResult<TypeConfig>> {
        let mut votes = self.0.lock();
        let voted = votes.remove(&voter).filter(|voted| (voted.disk, voted.term) == (disk, term))?;
        let before = before?;
        if before > voted.last && !voted.is_told {
            let hint = Some(ConflictHint::new(vec![voted.last]));
            votes.insert(voter, Voted { is_told: true, ..voted });
            return Some(Err(AppendError::Conflict { log_id: before, hint }));
        }
        contains(voted.last, before).then_some(Ok(Some(before)))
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

    fn voted() -> (VoterLogs, DiskId) {
        let (logs, disk) = (VoterLogs::default(), DiskId::new(1, 1));
        logs.note(2, disk, 7, id(4, 100));
        (logs, disk)
    }

    #[test]
    fn a_vote_answers_only_for_its_disk_its_term_and_the_entries_that_it_proves() {
        let has = |voter, disk, term, entry| {
            voted().0.answer(voter, disk, term, Some(entry)) == Some(Ok(Some(entry)))
        };
        let (logs, disk) = voted();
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
        assert_eq!(logs.answer(2, disk, 7, Some(id(4, 8))), None);
    }

    #[test]
    fn a_vote_names_the_end_of_a_shorter_log_once_and_confirms_it_once() {
        for (second, confirms) in [(id(4, 100), true), (id(4, 103), false)] {
            let (logs, disk) = voted();
            let answer = |before| logs.answer(2, disk, 7, Some(before));
            let hint = Some(ConflictHint::new(vec![id(4, 100)]));
            assert_eq!(answer(id(4, 103)), Some(Err(AppendError::Conflict { log_id: id(4, 103), hint })));
            assert_eq!(answer(second), confirms.then_some(Ok(Some(second))));
            assert_eq!(answer(id(4, 100)), None);
        }
    }
}
