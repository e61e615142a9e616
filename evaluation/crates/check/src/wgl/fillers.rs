//! Takes of unknown outcome, which fill the gaps of chains. Each can do so once.

use std::collections::{BTreeMap, BTreeSet};

use super::chain::{Link, NEVER};

pub(super) struct Fillers {
    /// The begin and the index of those that fill no gap.
    spare: BTreeSet<(i64, usize)>,
    /// The others, by their chain.
    pub used: BTreeMap<usize, Vec<Link>>,
}

impl Fillers {
    pub(super) fn new(spare: &[Link]) -> Self {
        Self { spare: spare.iter().map(|one| (one.begin, one.place)).collect(), used: BTreeMap::new() }
    }

    /// Whether a spare one has begun by this time.
    pub(super) fn has_any(&self, time: i64) -> bool {
        self.spare.first().is_some_and(|(begin, _)| *begin <= time)
    }

    /// Fills as many gaps of a chain as it can, by preference with takes that have begun by `last_begin`.
    pub(super) fn fill(&mut self, chain: usize, setting: &Link, members: &[Link], last_begin: i64) {
        let (used, mut latest) = (self.used.entry(chain).or_default(), last_begin);
        for (at, member) in members.iter().enumerate().rev() {
            latest = latest.min(member.end);
            for value in member.value..members[..at].last().unwrap_or(setting).leaves() {
                // Earlier ones fit more chains, and are kept for these.
                let last = self.spare.range(..=(latest, usize::MAX)).next_back();
                let Some(&(begin, place)) = last.or(self.spare.first()) else { return };
                self.spare.remove(&(begin, place));
                used.push(Link { place, begin, end: NEVER, value: value + 1, takes: true });
            }
        }
    }

    pub(super) fn take_back(&mut self, chain: usize) {
        self.spare.extend(self.used.remove(&chain).into_iter().flatten().map(|one| (one.begin, one.place)));
    }
}
