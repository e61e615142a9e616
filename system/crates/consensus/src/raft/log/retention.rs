//! Decides which entries the log keeps. Pure.
//!
//! After a restart, a node does not need entries that a snapshot covers. They are kept for members that lack
//! them, because sending entries is faster than sending a snapshot. A member that is receiving a snapshot
//! also needs all entries after it. Both reasons count only up to a number of entries and bytes; members that
//! lack more get the next snapshot. Entries that no snapshot covers are always kept.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::sleep;

/// How many entries are kept although a snapshot covers them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Retention {
    /// Keep this many entries in any case, as long as the log has at most `bytes`.
    pub spare: u64,
    /// Keep more for members that lack them, as long as the log has at most this many entries.
    pub entries: u64,
    /// The maximum size of the log, bytes.
    pub bytes: u64,
}

/// The current extent of the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Kept {
    /// The last entry that a snapshot covers.
    pub snapshot: u64,
    /// The last entry.
    pub last: u64,
    /// The first entry to keep so that the log stays within its maximum size.
    pub first_within: u64,
}

/// A snapshot is made when the entries since the last one take 1/`SHARE` of the maximum size.
const SHARE: u64 = 4;
/// The log is purged when at least 1/`BATCH` of `spare` entries can go, or at once if it is too large.
const BATCH: u64 = 4;

/// How long a snapshot that was sent still counts as being transferred.
const AFTERMATH: Duration = Duration::from_secs(1);

impl Retention {
    /// Whether this many bytes of applied entries need a snapshot.
    pub(crate) fn is_due(&self, uncovered: u64) -> bool {
        uncovered > self.bytes / SHARE
    }

    /// Whether to purge a log that begins with `first` and takes `bytes`, up to `first_kept`. If the log is
    /// too large, even a single entry is worth it, because entries may be large.
    pub(crate) fn is_worthwhile(&self, first: u64, first_kept: u64, bytes: u64) -> bool {
        let enough = if bytes > self.bytes { 1 } else { (self.spare / BATCH).max(1) };
        first_kept >= first + enough
    }

    /// The first entry to keep. `needed` contains the first entry that each member needs.
    pub(crate) fn first_kept(&self, kept: Kept, needed: impl IntoIterator<Item = u64>) -> u64 {
        let after_snapshot = kept.snapshot + 1;
        let wanted = after_snapshot.saturating_sub(self.spare);
        let wanted = needed.into_iter().fold(wanted, u64::min);
        let bound = (kept.last + 1).saturating_sub(self.entries).max(kept.first_within);
        wanted.max(bound).min(after_snapshot)
    }
}

/// The first entry of the log that is not about to be purged. Clones share state.
///
/// openraft does not purge entries while it is sending them to a member. So the network refuses to send
/// entries before this index, and openraft sends a snapshot instead.
#[derive(Debug, Clone, Default)]
pub(crate) struct FirstKept(Arc<AtomicU64>);

impl FirstKept {
    pub(crate) fn set(&self, index: u64) {
        self.0.fetch_max(index, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The snapshots that are being sent. Clones share state.
#[derive(Debug, Clone, Default)]
pub(crate) struct Transfers(Arc<Mutex<BTreeMap<u64, u32>>>);

impl Transfers {
    /// Records that a snapshot up to `index` is being sent, until the result is dropped.
    pub(crate) fn begin(&self, index: u64) -> Transfer {
        *self.0.lock().entry(index).or_default() += 1;
        Transfer { transfers: self.clone(), index }
    }

    /// The lowest index that one of these snapshots covers.
    pub(crate) fn oldest(&self) -> Option<u64> {
        self.0.lock().keys().next().copied()
    }
}

/// A snapshot that is being sent.
#[derive(Debug)]
pub(crate) struct Transfer {
    transfers: Transfers,
    index: u64,
}

impl Transfer {
    /// Waits until Raft has recorded what the receiver has now, and drops the transfer. Until then, nothing
    /// else would keep the entries that the receiver needs next.
    pub(crate) async fn end_later(self) {
        sleep(AFTERMATH).await;
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        let mut transfers = self.transfers.0.lock();
        if let Some(count) = transfers.get_mut(&self.index) {
            *count -= 1;
            if *count == 0 {
                transfers.remove(&self.index);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RETENTION: Retention = Retention { spare: 50, entries: 1_000, bytes: 0 };

    fn kept(snapshot: u64, last: u64) -> Kept {
        Kept { snapshot, last, first_within: 0 }
    }

    #[test]
    fn without_anybody_who_lacks_anything_a_few_entries_before_the_snapshot_are_kept() {
        assert_eq!(RETENTION.first_kept(kept(500, 600), []), 451);
        assert_eq!(RETENTION.first_kept(kept(20, 600), []), 0);
        assert_eq!(RETENTION.first_kept(kept(500, 600), [590, 700]), 451);
    }

    #[test]
    fn what_a_member_lacks_and_what_follows_a_snapshot_in_progress_is_kept_up_to_the_bound() {
        assert_eq!(RETENTION.first_kept(kept(500, 600), [300, 590]), 300);
        assert_eq!(RETENTION.first_kept(kept(1_500, 1_600), [700]), 700);
        assert_eq!(RETENTION.first_kept(kept(1_500, 1_600), [300]), 601);
        let few_bytes = Kept { first_within: 1_200, ..kept(1_500, 1_600) };
        assert_eq!(RETENTION.first_kept(few_bytes, [700]), 1_200);
    }

    #[test]
    fn what_no_snapshot_covers_is_kept_whatever_it_takes() {
        assert_eq!(RETENTION.first_kept(kept(500, 9_000), [20]), 501);
        let many_bytes = Kept { first_within: 8_000, ..kept(500, 9_000) };
        assert_eq!(RETENTION.first_kept(many_bytes, []), 501);
        assert_eq!(RETENTION.first_kept(kept(0, 9_000), []), 1);
    }

    #[test]
    fn a_log_is_let_go_of_a_few_entries_at_a_time_and_one_that_takes_too_much_at_once() {
        let retention = Retention { bytes: 1_000, ..RETENTION };
        assert!(!retention.is_worthwhile(100, 111, 1_000) && retention.is_worthwhile(100, 112, 1_000));
        assert!(!retention.is_worthwhile(100, 100, 1_001) && retention.is_worthwhile(100, 101, 1_001));
    }

    #[tokio::test(start_paused = true)]
    async fn a_transfer_counts_until_raft_knows_of_its_end() {
        let transfers = Transfers::default();
        let ending = tokio::spawn(transfers.begin(10).end_later());
        sleep(AFTERMATH / 2).await;
        assert_eq!(transfers.oldest(), Some(10));
        ending.await.unwrap();
        assert_eq!(transfers.oldest(), None);
    }

    #[test]
    fn the_oldest_transfer_counts_until_it_ends() {
        let transfers = Transfers::default();
        assert_eq!(transfers.oldest(), None);
        let (old, same) = (transfers.begin(10), transfers.begin(10));
        let new = transfers.begin(20);
        drop(old);
        assert_eq!(transfers.oldest(), Some(10));
        drop(same);
        assert_eq!(transfers.oldest(), Some(20));
        drop(new);
        assert_eq!(transfers.oldest(), None);
    }
}
