//! A division of a counter's history into chains, and what their conflicts cost.

use std::collections::{BTreeMap, BTreeSet};

use super::chain::{Link, NEVER, Zone};

/// The cost of a gap that nothing can fill. Other gaps cost 1.
const OPEN_GAP: i64 = 4;
/// Passing over this many members or chains counts as a step.
const PASSED_BY: u64 = 8;

/// Chains, by the index of their setting in `settings`.
pub(super) struct Chains {
    pub settings: Vec<Link>,
    /// The members of each chain, sorted by position.
    pub members: Vec<Vec<Link>>,
    pub zones: Vec<Zone>,
    /// How much more the conflicts of a chain cost.
    pub weights: BTreeMap<usize, i64>,
    /// For each setting and take, its chain.
    pub owners: Vec<usize>,
    pub fillers: Fillers,
    /// The chains that may have a conflict or an open gap, by their first end.
    pub suspects: BTreeSet<(i64, usize)>,
    pub steps: u64,
    /// All chains by their first end, and those that last for some time.
    all: BTreeSet<(i64, usize)>,
    lasting: BTreeSet<(i64, usize)>,
}

impl Chains {
    /// `spare` are the takes of unknown outcome, and `operations` is the length of the history.
    pub(super) fn new(
        settings: Vec<Link>,
        members: Vec<Vec<Link>>,
        spare: &[Link],
        operations: usize,
    ) -> Self {
        let mut chains = Self {
            members: vec![Vec::new(); settings.len()],
            zones: vec![Zone::default(); settings.len()],
            weights: BTreeMap::new(),
            owners: vec![0; operations],
            fillers: Fillers::new(spare),
            suspects: BTreeSet::new(),
            steps: operations as u64,
            all: BTreeSet::new(),
            lasting: BTreeSet::new(),
            settings,
        };
        for (chain, members) in members.into_iter().enumerate() {
            chains.owners[chains.settings[chain].place] = chain;
            chains.set(chain, members);
        }
        chains
    }

    /// Gives a chain other members, takes back its fillers, and suspects it.
    pub(super) fn set(&mut self, chain: usize, members: Vec<Link>) {
        let zone = Zone::of(&self.settings[chain], &members).expect("no member finds more than is set");
        self.pass_by(members.len());
        members.iter().for_each(|member| self.owners[member.place] = chain);
        self.members[chain] = members;
        self.fillers.take_back(chain);
        self.suspects.remove(&(self.zones[chain].first_end, chain));
        self.suspects.insert((zone.first_end, chain));
        self.set_zone(chain, zone);
    }

    fn set_zone(&mut self, chain: usize, zone: Zone) {
        let before = (std::mem::replace(&mut self.zones[chain], zone).first_end, chain);
        self.all.remove(&before);
        self.lasting.remove(&before);
        self.all.insert((zone.first_end, chain));
        if zone.lasts() {
            self.lasting.insert((zone.first_end, chain));
        }
    }

    pub(super) fn pass_by(&mut self, count: usize) {
        self.steps += 1 + count as u64 / PASSED_BY;
    }

    /// The chains that may conflict with a zone. Of those that begin before it, only the last few: a conflict with an
    /// earlier one is seen from there.
    pub(super) fn near(&self, zone: &Zone) -> impl Iterator<Item = usize> {
        let (from, until) = ((zone.first_end, 0), (zone.last_begin.max(zone.first_end), 0));
        let before = self.lasting.range(..from).rev().take(4);
        before.chain(self.all.range(from..until)).map(|(_, chain)| *chain)
    }

    pub(super) fn weight(&self, chain: usize) -> i64 {
        1 + self.weights.get(&chain).unwrap_or(&0)
    }

    /// How badly a zone of a chain contradicts itself and the other chains, apart from one.
    pub(super) fn conflicts(&mut self, chain: usize, zone: &Zone, apart: usize) -> i64 {
        let weight = self.weight(chain);
        let (mut count, mut sum) = (0, zone.disorder * weight);
        for other in self.near(zone).filter(|other| ![chain, apart].contains(other)) {
            count += 1;
            if let conflict @ 1.. = zone.conflict(&self.zones[other]) {
                sum += conflict * weight.max(self.weight(other));
            }
        }
        self.pass_by(count);
        sum
    }

    /// The same, with the cost of its gaps.
    pub(super) fn cost(&mut self, chain: usize, zone: &Zone, apart: usize) -> i64 {
        let gap = if self.fillers.has_any(zone.last_begin) { 1 } else { OPEN_GAP * self.weight(chain) };
        self.conflicts(chain, zone, apart) + gap * (zone.gaps.min(1) + zone.gaps)
    }

    /// Fills the gaps of a chain, if that is possible without a conflict.
    pub(super) fn fill(&mut self, chain: usize) -> bool {
        let zone = self.zones[chain];
        self.fillers.fill(chain, &self.settings[chain], &self.members[chain], zone.last_begin);
        let members = self.filled(chain);
        self.pass_by(members.len());
        let filled = Zone::of(&self.settings[chain], &members);
        let filled = filled.filter(|one| one.gaps == 0 && self.conflicts(chain, one, chain) == 0);
        match filled {
            Some(filled) => self.set_zone(chain, Zone { gaps: zone.gaps, ..filled }),
            None => self.fillers.take_back(chain),
        }
        filled.is_some()
    }

    /// The members of a chain with its fillers.
    fn filled(&self, chain: usize) -> Vec<Link> {
        let mut all = self.members[chain].clone();
        all.extend(self.fillers.used.get(&chain).into_iter().flatten());
        all.sort_by_key(Link::position);
        all
    }

    /// The indexes of the operations, chain after chain. A setting of unknown outcome that nothing follows is left out.
    pub(super) fn order(&self) -> Vec<usize> {
        let mut chains: Vec<_> =
            (0..self.zones.len()).filter(|one| self.zones[*one].first_end != NEVER).collect();
        chains.sort_by_key(|chain| self.zones[*chain].middle());
        let links = |chain: usize| [self.settings[chain]].into_iter().chain(self.filled(chain));
        chains.into_iter().flat_map(links).map(|link| link.place).collect()
    }
}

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
