//! Checks of Raft's invariants while a node runs. They hold after restarts, purges and snapshots, and on a disk that was
//! restored from a copy. An error stops Raft, and with it the node, before a wrong state reaches another node.

use std::io;

use super::types::{LogId, Vote};

fn ensure(holds: bool, violation: impl FnOnce() -> String) -> io::Result<()> {
    match holds {
        true => Ok(()),
        false => Err(io::Error::other(violation())),
    }
}

fn term(entry: LogId) -> u64 {
    entry.committed_leader_id().term
}

/// Log indexes are contiguous, and terms never decrease.
pub(super) fn check_appended(last: Option<LogId>, next: LogId) -> io::Result<()> {
    let Some(last) = last else { return Ok(()) };
    ensure(next.index == last.index + 1, || format!("the log has a gap before entry {}", next.index))?;
    ensure(term(next) >= term(last), || {
        format!(
            "entry {} is of term {}, and the one before it of term {}",
            next.index,
            term(next),
            term(last)
        )
    })
}

/// A committed entry is never removed, except by a purge.
pub(super) fn check_truncated(committed: Option<LogId>, last_kept: Option<LogId>) -> io::Result<()> {
    let (committed, last_kept) = (committed.map(|entry| entry.index), last_kept.map(|entry| entry.index));
    ensure(last_kept >= committed, || {
        format!(
            "the leader lacks entry {}, which was committed: the cluster has lost it. Replace this node, which still has it",
            committed.unwrap_or_default()
        )
    })
}

/// Each entry is applied once, in order.
pub(super) fn check_applied(last: Option<LogId>, next: LogId) -> io::Result<()> {
    let Some(last) = last else { return Ok(()) };
    ensure(next.index > last.index && term(next) >= term(last), || {
        format!(
            "entry {} of term {} was to be applied after entry {} of term {}",
            next.index,
            term(next),
            last.index,
            term(last)
        )
    })
}

/// A node votes once per term, and never in an earlier one.
pub(super) fn check_vote(last: Option<Vote>, next: Vote) -> io::Result<()> {
    let Some(last) = last else { return Ok(()) };
    ensure(next >= last, || format!("vote {next} was to replace vote {last}"))
}

/// A vote is on disk before it is sent.
pub(super) fn check_granted(on_disk: Option<Vote>, granted: Vote) -> io::Result<()> {
    ensure(on_disk.is_some_and(|on_disk| on_disk >= granted), || {
        format!("vote {granted} was granted before it was on disk")
    })
}

#[cfg(test)]
mod tests {
    use openraft::vote::leader_id_std::CommittedLeaderId;

    use super::*;

    fn entry(term: u64, index: u64) -> LogId {
        LogId::new(CommittedLeaderId::new(term), index)
    }

    #[test]
    fn entries_follow_one_another_in_index_and_term() {
        check_appended(None, entry(3, 9)).unwrap();
        check_appended(Some(entry(3, 9)), entry(3, 10)).unwrap();
        check_appended(Some(entry(3, 9)), entry(7, 10)).unwrap();
        for next in [entry(3, 9), entry(3, 11), entry(2, 10)] {
            check_appended(Some(entry(3, 9)), next).unwrap_err();
        }
    }

    #[test]
    fn committed_entries_stay() {
        check_truncated(None, None).unwrap();
        check_truncated(Some(entry(3, 9)), Some(entry(3, 9))).unwrap();
        for last_kept in [None, Some(entry(3, 8))] {
            check_truncated(Some(entry(3, 9)), last_kept).unwrap_err();
        }
    }

    #[test]
    fn entries_are_applied_once_and_in_order() {
        check_applied(None, entry(1, 0)).unwrap();
        check_applied(Some(entry(3, 9)), entry(4, 10)).unwrap();
        for next in [entry(3, 9), entry(4, 9), entry(2, 10)] {
            check_applied(Some(entry(3, 9)), next).unwrap_err();
        }
    }

    #[test]
    fn a_node_votes_once_a_term_and_follows_whoever_is_elected_in_it() {
        let voted = Some(Vote::new(3, 1));
        for next in [Vote::new(3, 1), Vote::new_committed(3, 1), Vote::new_committed(3, 2), Vote::new(4, 2)] {
            check_vote(voted, next).unwrap();
            check_granted(Some(next), Vote::new(3, 1)).unwrap();
        }
        for next in [Vote::new(3, 2), Vote::new(2, 1), Vote::new_committed(2, 1)] {
            check_vote(voted, next).unwrap_err();
            check_granted(voted, Vote::new(4, 1)).unwrap_err();
        }
        check_granted(None, Vote::new(1, 1)).unwrap_err();
    }
}
