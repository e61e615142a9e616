//! Repairs the conflicts of chains by a local search, from the first to the last.
//!
//! Two chains exchange members, or the reads of one move to others. A change is kept if it costs no more, and now and then
//! if it costs little more. The conflicts of a chain weigh more the longer they last, so they move on until they reach a
//! chain that can give way. Only chains that are near in time take part, so the work grows with the length of the history.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{
    chain::{Link, NEVER, Zone},
    chains::Chains,
};

/// The number of tries without progress after which chains without a conflict change too, and weights start again.
const STUCK: usize = 256;
const FORGET: usize = 2_048;
/// The number of tries without progress after which it gives up, for each operation and at most.
const TRIES_EACH: usize = 200;
const MAX_TRIES: usize = 400_000;
/// The first so many suspects are repaired in turn.
const SUSPECTS: usize = 4;
/// The number of exchanges that one try draws, until one is kept.
const EXCHANGES: usize = 16;
/// One in so many tries adds weight, fills gaps, and moves reads. Gaps wait, so that an exchange can close them first.
const WEIGH: usize = 32;
const FILL: usize = 8;
const MOVE_READS: usize = 8;
/// A read looks at so many suppliers of its value on each side, and at a few of so many higher values.
const SUPPLIERS: usize = 32;
const HIGHER: usize = 24;

pub(super) struct Repair {
    pub chains: Chains,
    budget: u64,
    /// For each value, the operations that leave it.
    suppliers: BTreeMap<u32, Vec<usize>>,
    /// The settings of unknown outcome.
    unknown: Vec<usize>,
    drawn: u64,
}

impl Repair {
    pub(super) fn new(chains: Chains, budget: u64) -> Self {
        let mut suppliers: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for link in chains.settings.iter().chain(chains.members.iter().flatten()) {
            suppliers.entry(link.leaves()).or_default().push(link.place);
        }
        suppliers.values_mut().for_each(|places| places.sort_unstable());
        let unknown = chains.settings.iter().filter(|one| one.end == NEVER).map(|one| one.place).collect();
        Self { chains, budget, suppliers, unknown, drawn: 0 }
    }

    /// Adds reads to the chains, and repairs these.
    pub(super) fn add(&mut self, reads: Vec<Link>) -> Result<(), usize> {
        self.lodge(reads)?;
        self.run()
    }

    /// Repairs all chains. Fails with the last operation of one that it cannot repair.
    pub(super) fn run(&mut self) -> Result<(), usize> {
        let (mut furthest, mut fewest, mut tries) = (0, usize::MAX, 0_usize);
        while let Some(&first) = self.chains.suspects.first() {
            let count = self.chains.suspects.len();
            if first.0 > furthest || count < fewest {
                (furthest, fewest, tries) = (furthest.max(first.0), fewest.min(count), 0);
            }
            tries += 1;
            if tries > MAX_TRIES.min(TRIES_EACH * self.chains.owners.len()) || self.chains.steps > self.budget
            {
                let places = self.chains.members[first.1].iter().map(|one| one.place);
                return Err(places.max().unwrap_or(self.chains.settings[first.1].place));
            }
            if tries.is_multiple_of(FORGET) {
                self.chains.weights.clear();
            }
            let skipped = self.below(SUSPECTS);
            let suspect = *self.chains.suspects.iter().nth(skipped).unwrap_or(&first);
            if self.is_sound(suspect.1) {
                self.chains.suspects.remove(&suspect);
                continue;
            }
            if self.below(WEIGH) == 0 {
                *self.chains.weights.entry(suspect.1).or_default() += 1;
            }
            let chain = self.involved(suspect.1, tries > STUCK);
            if self.below(MOVE_READS) == 0 {
                let (takes, reads) = self.chains.members[chain].iter().partition(|one| one.takes);
                self.chains.set(chain, takes);
                self.lodge(reads)?;
            } else {
                (0..EXCHANGES).find_map(|_| self.exchange(chain));
            }
        }
        Ok(())
    }

    /// Whether a chain has no conflict, and no gap after this.
    fn is_sound(&mut self, chain: usize) -> bool {
        let zone = self.chains.zones[chain];
        if self.chains.conflicts(chain, &zone, chain) > 0 || (zone.gaps > 0 && self.below(FILL) > 0) {
            return false;
        }
        if zone.gaps == 0 || self.chains.fill(chain) {
            return true;
        }
        // An earlier chain may be able to do without its fillers.
        let scale = 1 << self.below(10);
        let skipped = self.below(scale);
        if let Some(&holder) = self.chains.fillers.used.keys().rev().nth(skipped) {
            self.chains.set(holder, self.chains.members[holder].clone());
        }
        false
    }

    /// Draws the chain that changes: this one, one that it conflicts with, or even a neighbour, which may make room.
    fn involved(&mut self, chain: usize, is_stuck: bool) -> usize {
        let zone = self.chains.zones[chain];
        let is_rival = |other: &usize| *other != chain && zone.conflict(&self.chains.zones[*other]) > 0;
        let rivals: Vec<usize> = self.chains.near(&zone).filter(is_rival).take(8).collect();
        let chain = rivals.get(self.below(2 * rivals.len() + 1)).copied().unwrap_or(chain);
        let at = self.below(2 * self.chains.members[chain].len() + 1);
        let link = self.chains.members[chain].get(at).copied().filter(|_| is_stuck);
        link.and_then(|link| self.partner(link.value, link.place)).unwrap_or(chain)
    }

    /// Draws some positions and another chain, and exchanges the members there, unless that is too much worse.
    fn exchange(&mut self, one: usize) -> Option<()> {
        let length = self.chains.members[one].len();
        let (at, until) = (self.below(length + 1), self.below(length + 1));
        let members = &self.chains.members[one];
        // Beyond its last member, the chain can only get some.
        let link = *members.get(at).or(members.last()).unwrap_or(&self.chains.settings[one]);
        let value = if at == length { link.leaves() } else { link.value };
        let end = (Reverse(0), usize::MAX);
        let last = members.get(at.max(until)).map_or(end, Link::position);
        let (from, to) = match self.below(6) {
            0 => ((Reverse(value), 0), end),
            1 => ((Reverse(value), usize::MAX), end),
            2 => ((Reverse(value), 0), last),
            3 => (link.position(), end),
            4 => (link.position(), last),
            _ => (link.position(), link.position()),
        };
        let other = self.partner(value, link.place).filter(|other| *other != one)?;
        self.chains.pass_by(length + self.chains.members[other].len());
        let pair = [one, other];
        let parts = pair.map(|chain| {
            let members = &self.chains.members[chain];
            let (before, rest) = members.split_at(members.partition_point(|one| one.position() < from));
            let (moved, after) = rest.split_at(rest.partition_point(|one| one.position() <= to));
            [before, moved, after]
        });
        if parts.iter().all(|[_, moved, _]| moved.is_empty()) {
            return None;
        }
        let members = [0, 1].map(|side| [parts[side][0], parts[1 - side][1], parts[side][2]].concat());
        let zone = |side: usize| Zone::of(&self.chains.settings[pair[side]], &members[side]);
        let (before, after) = (pair.map(|chain| self.chains.zones[chain]), [zone(0)?, zone(1)?]);
        let mut cost = |zones: [Zone; 2]| {
            let both = zones[0].conflict(&zones[1]) * self.chains.weight(one).max(self.chains.weight(other));
            self.chains.cost(one, &zones[0], other) + self.chains.cost(other, &zones[1], one) + both
        };
        // Each further unit of cost is a quarter as likely to be accepted.
        if cost(after) - cost(before) > i64::from(self.draw().trailing_zeros() / 2) {
            return None;
        }
        pair.into_iter().zip(members).for_each(|(chain, members)| self.chains.set(chain, members));
        Some(())
    }

    /// Draws a chain that has this value, or a higher one, near an operation.
    fn partner(&mut self, value: u32, place: usize) -> Option<usize> {
        let (kind, scale) = (self.below(8), 2 << self.below(5));
        let (offset, higher) = (self.below(2 * scale), value.saturating_add(self.below(4) as u32));
        let supplier = if kind == 0 && !self.unknown.is_empty() {
            // It may have been sent long before.
            let at = self.below(self.unknown.partition_point(|other| *other < place) + scale);
            self.unknown.get(at)
        } else {
            let (_, places) = self.suppliers.range(if kind == 1 { higher } else { value }..).next()?;
            places.get((places.partition_point(|other| *other < place) + offset).checked_sub(scale)?)
        };
        Some(self.chains.owners[*supplier?])
    }

    /// Puts each read into the chain where it costs least, among some that are near.
    fn lodge(&mut self, reads: Vec<Link>) -> Result<(), usize> {
        for read in reads {
            let near = self.suppliers.range(read.value..).take(HIGHER).flat_map(|(value, places)| {
                let at = places.partition_point(|other| *other < read.place);
                let offsets = 0..if *value == read.value { SUPPLIERS } else { 2 };
                let sides = offsets.flat_map(move |offset| [at.checked_sub(offset + 1), Some(at + offset)]);
                sides.filter_map(|at| places.get(at?))
            });
            let (chains, mut best) = (&mut self.chains, None::<(i64, usize, Vec<Link>)>);
            for place in near {
                let chain = chains.owners[*place];
                let mut members = chains.members[chain].clone();
                chains.pass_by(members.len());
                members.insert(members.partition_point(|one| one.position() < read.position()), read);
                let Some(after) = Zone::of(&chains.settings[chain], &members) else { continue };
                let before = chains.zones[chain];
                let beats = |cost: i64| best.as_ref().is_none_or(|(least, ..)| cost < *least);
                if !beats(after.disorder + after.gaps - before.disorder - before.gaps) {
                    continue;
                }
                let cost = chains.cost(chain, &after, chain) - chains.cost(chain, &before, chain);
                if beats(cost) {
                    best = Some((cost, chain, members));
                }
                if cost <= 0 {
                    break;
                }
            }
            let (_, chain, members) = best.filter(|_| chains.steps <= self.budget).ok_or(read.place)?;
            chains.set(chain, members);
        }
        Ok(())
    }

    fn draw(&mut self) -> u64 {
        self.drawn += 1;
        mixed(self.drawn)
    }

    fn below(&mut self, limit: usize) -> usize {
        (self.draw() % limit as u64) as usize
    }
}

/// A number that looks random, and is the same every time: the output function of SplitMix64.
pub fn mixed(number: u64) -> u64 {
    let number = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}
