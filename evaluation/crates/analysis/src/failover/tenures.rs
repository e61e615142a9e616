//! Which node led at what time, and how long an election took.

use loadgen_record::{EventKind, read::RunDirectory};

use super::{Elect, occurrence::Occurrence};

/// The leaders that were seen, in order.
pub(super) struct Tenures {
    /// For each leader: when it was first seen, s, its number, its term, and how long it may have led unseen, s.
    seen: Vec<(f64, u64, u64, f64)>,
    /// For each leader, the index of the one with the highest term up to there.
    highest: Vec<usize>,
}

impl Tenures {
    pub(super) fn of(run: &RunDirectory) -> Self {
        let mut seen = Vec::from_iter(leaders(run));
        seen.sort_by(|a, b| a.0.total_cmp(&b.0));
        let mut highest: Vec<usize> = Vec::with_capacity(seen.len());
        for (place, one) in seen.iter().enumerate() {
            let before = highest.last().copied().filter(|&before| seen[before].2 > one.2);
            highest.push(before.unwrap_or(place));
        }
        Self { seen, highest }
    }

    /// How many leaders were seen until `at_s`.
    fn count(&self, at_s: f64) -> usize {
        self.seen.partition_point(|one| one.0 <= at_s)
    }

    /// The leader with the highest term that was seen until `asked_s`, when a fault was requested, and its term.
    pub(super) fn before(&self, asked_s: f64) -> Option<(u64, u64)> {
        let last = self.count(asked_s).checked_sub(1)?;
        let (_, node, term, _) = self.seen[self.highest[last]];
        Some((node, term))
    }

    pub(super) fn elect(&self, fault: &Occurrence, limit_s: f64) -> Elect {
        let Some((_, old_term)) =
            self.before(fault.asked_s).filter(|(leader, _)| fault.nodes.contains(leader))
        else {
            return Elect::NotLeader;
        };
        let later = &self.seen[self.count(fault.asked_s)..];
        let elected =
            later.iter().take_while(|one| one.0 <= limit_s).find(|one| one.2 > old_term || old_term == 0);
        elected.map_or(Elect::Never, |&(at_s, node, term, unseen_s)| Elect::After {
            unseen_ms: unseen_s * 1e3,
            ms: (at_s - fault.asked_s) * 1e3,
            node,
            term,
        })
    }
}

/// The term is 0 if the system reports none.
fn leaders(run: &RunDirectory) -> impl Iterator<Item = (f64, u64, u64, f64)> {
    run.events
        .iter()
        .filter(|e| e.event == EventKind::Leader)
        .map(|e| (e.completed_s, e.node, e.term.unwrap_or(0), (e.completed_s - e.invoked_s).max(0.0)))
}
