//! How stale this node's directory may be. Reads that may be stale report this age.
//!
//! A leader uses the time since a majority last confirmed it: nobody else can have led before then. A
//! follower uses the time at which it asked its leader how far the log was acknowledged, provided that it has
//! applied that much since. Unsolicited messages do not count, because they may have been delayed. That leader
//! may have been deposed without knowing it, so its answer only counts up to its own last confirmation.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::{Duration, Instant};
use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};

use crate::raft::Consensus;

/// How many reports are remembered that are ahead of what is applied.
const REPORTS: usize = 64;

/// A leader's answer to the question of how far the log is acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// It covers everything that any leader had acknowledged until `unconfirmed` before the question.
    index: u64,
    /// How long before the question a majority last confirmed this leader; zero if one has since.
    unconfirmed: Duration,
}

/// What leaders reported about how far the log was acknowledged, and for which times that holds.
#[derive(Default)]
pub(crate) struct Reports {
    /// Reports that were ahead of what was applied, in order of index.
    ahead: VecDeque<(Instant, u64)>,
    /// The highest index reported.
    furthest: u64,
    /// The latest time of a report that the directory reflects.
    reached: Option<Instant>,
}

impl Reports {
    /// Adds the report of a leader that was asked at `asked`.
    pub(crate) fn note(&mut self, asked: Instant, Report { index, unconfirmed }: Report) {
        let Some(at) = asked.checked_sub(unconfirmed) else { return };
        if index < self.furthest {
            // A newer report has overtaken this one, so its time is misleading.
            return;
        }
        self.furthest = index;
        // Of two reports of the same index, the later one gives a lower age. If there are too many, dropping
        // one only makes the reported age too high.
        if self.ahead.back().is_some_and(|(_, last)| *last == index) || self.ahead.len() == REPORTS {
            self.ahead.pop_back();
        }
        self.ahead.push_back((at, index));
    }

    /// The latest time of a report that is covered by `applied`.
    fn reached(&mut self, applied: u64) -> Option<Instant> {
        while let Some((at, _)) = self.ahead.pop_front_if(|(_, index)| *index <= applied) {
            self.reached = self.reached.max(Some(at));
        }
        self.reached
    }
}

/// For each member, the term and the sending time of the latest append that it has answered as this node's follower.
/// Clones share their content.
///
/// openraft's own record is too recent: it takes an answer for one to all requests that end at the same entry.
#[derive(Clone, Default)]
pub(crate) struct Confirmations(Arc<Mutex<BTreeMap<NodeId, (u64, Instant)>>>);

impl Confirmations {
    pub(crate) fn note(&self, member: NodeId, term: u64, sent: Instant) {
        let mut members = self.0.lock();
        let latest = members.entry(member).or_insert((term, sent));
        *latest = (term, sent).max(*latest);
    }

    /// When the latest append was sent that this member has answered.
    pub(crate) fn latest(&self, member: NodeId) -> Option<Instant> {
        self.0.lock().get(&member).map(|(_, sent)| *sent)
    }

    /// Time since a majority of `voters` last confirmed that `leader` leads in this term.
    pub(crate) fn age(&self, leader: NodeId, term: u64, voters: &[NodeId]) -> Option<Duration> {
        let members = self.0.lock();
        let age = |voter: &NodeId| match *voter == leader {
            true => Some(Duration::ZERO),
            false => members.get(voter).filter(|(of, _)| *of == term).map(|(_, sent)| sent.elapsed()),
        };
        let mut ages: Vec<_> = voters.iter().filter_map(age).collect();
        ages.sort_unstable();
        ages.get(voters.len() / 2).copied()
    }
}

impl Consensus {
    /// The age of the local directory: it reflects everything that was acknowledged this long ago. `None` if
    /// this node has not heard from a leader yet.
    pub fn age(&self) -> Option<Duration> {
        if is_planted(Mutant::YoungStaleRead) {
            return Some(Duration::ZERO);
        }
        if self.leads() {
            return self.applied_as_leader().and_then(|_| self.unconfirmed());
        }
        let applied = self.machine.look(|state| state.applied.map_or(0, |log_id| log_id.index));
        self.reports.lock().reached(applied).map(|at| at.elapsed())
    }

    /// The highest index that a leader has reported as acknowledged.
    pub(crate) fn leader_index(&self) -> u64 {
        self.reports.lock().furthest
    }

    /// If this node leads, its answer to a question that arrived at `asked`.
    pub(crate) fn report(&self, asked: Instant) -> Option<Report> {
        // In this order, a pause between the steps makes the report older, never younger.
        let since_asked = asked.elapsed();
        let unconfirmed = self.unconfirmed()?.saturating_sub(since_asked);
        Some(Report { index: self.acknowledged()?, unconfirmed })
    }

    /// If this node leads, the index up to which its directory reflects the log, and with it everything that
    /// was ever acknowledged. `None` until the leader has applied an entry of its own term: before that, it
    /// may lack what its predecessor acknowledged.
    pub(crate) fn acknowledged(&self) -> Option<u64> {
        // A leader that has resigned may have been replaced.
        self.applied_as_leader().filter(|_| !self.is_silent())
    }

    fn applied_as_leader(&self) -> Option<u64> {
        let term = self.leads().then(|| self.leadership.borrow().term)?;
        let applied = self.machine.look(|state| state.applied)?;
        (applied.leader_id.term == term).then_some(applied.index)
    }

    /// Time since a majority last confirmed that this node leads.
    fn unconfirmed(&self) -> Option<Duration> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let voters: Vec<_> = metrics.membership_config.voter_ids().collect();
        self.contacts.confirmations.age(*self.raft.node_id(), metrics.current_term, &voters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn confirmed(index: u64) -> Report {
        Report { index, unconfirmed: Duration::ZERO }
    }

    #[test]
    fn a_report_keeps_its_bytes() {
        let report = Report { index: 5, unconfirmed: Duration::new(1, 7) };
        assert_eq!(veil_types::codec::encode(&report).unwrap(), [5, 1, 7]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_majority_of_the_voters_in_the_same_term_confirms_a_leader() {
        let (confirmations, began, second) =
            (Confirmations::default(), Instant::now(), Duration::from_secs(1));
        tokio::time::advance(10 * second).await;
        for (member, term, sent) in [(2, 7, 9), (2, 7, 1), (3, 7, 4), (4, 6, 10), (9, 7, 10)] {
            confirmations.note(member, term, began + sent * second);
        }
        assert_eq!(confirmations.age(1, 7, &[1]), Some(Duration::ZERO));
        assert_eq!(confirmations.age(1, 7, &[1, 2, 3]), Some(second));
        assert_eq!(confirmations.age(1, 7, &[1, 2, 3, 4, 5]), Some(6 * second));
        assert_eq!(confirmations.age(1, 7, &[2, 3]), Some(6 * second));
        assert_eq!(confirmations.age(1, 7, &[1, 2, 4, 5]), None);
        assert_eq!(confirmations.age(1, 8, &[1, 2, 3]), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_that_nobody_confirms_does_not_make_the_directory_younger() {
        let (mut reports, began, second) = (Reports::default(), Instant::now(), Duration::from_secs(1));
        reports.note(began + 3 * second, Report { index: 5, unconfirmed: 2 * second });
        assert_eq!(reports.reached(5), Some(began + second));
        // Nor older, nor does a time before the start of the clock count.
        for unconfirmed in [4 * second, Duration::MAX] {
            reports.note(began + 4 * second, Report { index: 5, unconfirmed });
            assert_eq!(reports.reached(5), Some(began + second));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_report_counts_from_when_it_was_asked_for_once_it_is_applied() {
        let mut reports = Reports::default();
        assert_eq!(reports.reached(9), None);
        let second = Duration::from_secs(1);
        let began = Instant::now();
        for (after, index) in [(0, 5), (1, 7), (2, 7), (3, 9)] {
            reports.note(began + after * second, confirmed(index));
        }
        assert_eq!(reports.reached(4), None);
        assert_eq!(reports.reached(6), Some(began));
        // Repeating the same report makes the directory newer.
        assert_eq!(reports.reached(7), Some(began + 2 * second));
        assert_eq!(reports.reached(8), Some(began + 2 * second));
        assert_eq!(reports.reached(9), Some(began + 3 * second));
        reports.note(began + 4 * second, confirmed(9));
        assert_eq!(reports.reached(9), Some(began + 4 * second));
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_that_lags_far_behind_remembers_little_and_never_claims_too_much() {
        let mut reports = Reports::default();
        let began = Instant::now();
        for number in 0..10_000 {
            reports.note(began + Duration::from_millis(number), confirmed(number));
        }
        assert!(reports.ahead.len() <= REPORTS);
        for applied in [0, 3, 50, 200, 9_998] {
            let reached = reports.reached(applied).unwrap();
            assert!(reached <= began + Duration::from_millis(applied), "at {applied}");
        }
        assert_eq!(reports.reached(9_999), Some(began + Duration::from_millis(9_999)));
    }
}
