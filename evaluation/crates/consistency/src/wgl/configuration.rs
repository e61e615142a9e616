//! A position of a search: a state, and the operations that have taken effect on the way to it.

use std::{
    collections::HashMap,
    hash::{BuildHasherDefault, DefaultHasher, Hash},
};

/// Hashes without a seed, so that the same configurations are dropped every time if there are too many.
type Unseeded = BuildHasherDefault<DefaultHasher>;

/// Operations in flight that have taken effect, by slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Slots(Vec<u64>);

impl Slots {
    /// Whether it is there.
    pub fn contains(&self, slot: usize) -> bool {
        self.0.get(slot / 64).is_some_and(|word| word & (1 << (slot % 64)) != 0)
    }

    /// Adds it.
    pub fn insert(&mut self, slot: usize) {
        if self.0.len() <= slot / 64 {
            self.0.resize(slot / 64 + 1, 0);
        }
        self.0[slot / 64] |= 1 << (slot % 64);
    }

    pub(crate) fn count(&self) -> u32 {
        self.0.iter().map(|word| word.count_ones()).sum()
    }

    /// Whether it was there.
    pub fn remove(&mut self, slot: usize) -> bool {
        let was_there = self.contains(slot);
        if was_there {
            self.0[slot / 64] &= !(1 << (slot % 64));
            // Equal sets must be stored in the same way.
            while self.0.last() == Some(&0) {
                self.0.pop();
            }
        }
        was_there
    }
}

/// The number of operations of unknown outcome that have taken effect, for each class of equal ones. Of equal
/// operations, the
/// earliest is used first, because it can do whatever a later one can.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Spent(Vec<u32>);

impl Spent {
    pub(crate) fn of(&self, class: usize) -> u32 {
        self.0.get(class).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, class: usize) {
        if self.0.len() <= class {
            self.0.resize(class + 1, 0);
        }
        self.0[class] += 1;
    }

    fn total(&self) -> u64 {
        self.0.iter().map(|count| u64::from(*count)).sum()
    }

    /// Whether no class has used more operations than in the other one.
    fn is_within(&self, other: &Self) -> bool {
        self.0.iter().enumerate().all(|(class, count)| *count <= other.of(class))
    }
}

/// A possible position of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Configuration<S> {
    pub state: S,
    /// The operations in flight that have taken effect.
    pub done: Slots,
    /// The number of operations of unknown outcome that have.
    pub spent: Spent,
}

impl<S> Configuration<S> {
    /// How much it assumes: first the operations of unknown outcome that have taken effect, then those that took effect
    /// long before
    /// their answer. The true order usually assumes little.
    pub(crate) fn boldness(&self) -> (u64, u32) {
        (self.spent.total(), self.done.count())
    }
}

/// A set of configurations without redundant ones. If two have the same state and the same operations in flight have
/// taken effect,
/// the one that has used fewer operations of unknown outcome can do all that the other can.
#[derive(Debug)]
pub(crate) struct Configurations<S> {
    all: HashMap<(S, Slots), Vec<Spent>, Unseeded>,
    count: usize,
}

impl<S: Clone + Eq + Hash> Configurations<S> {
    pub(crate) fn new() -> Self {
        Self { all: HashMap::default(), count: 0 }
    }

    pub(crate) fn len(&self) -> usize {
        self.count
    }

    /// Adds a configuration, unless it is redundant. Returns whether it was added.
    pub(crate) fn insert(&mut self, Configuration { state, done, spent }: Configuration<S>) -> bool {
        let alike = self.all.entry((state, done)).or_default();
        if alike.iter().any(|other| other.is_within(&spent)) {
            return false;
        }
        let before = alike.len();
        alike.retain(|other| !spent.is_within(other));
        alike.push(spent);
        self.count = self.count + alike.len() - before;
        true
    }

    /// At most this many configurations, the most promising first; and whether these are all.
    pub(crate) fn into_best<K: Ord>(
        self,
        most: usize,
        outlook: impl Fn(&Configuration<S>) -> K,
    ) -> (Vec<Configuration<S>>, bool) {
        let mut all = Vec::with_capacity(self.count);
        for ((state, done), spent) in self.all {
            let one = |spent| Configuration { state: state.clone(), done: done.clone(), spent };
            all.extend(spent.into_iter().map(one));
        }
        all.sort_by_cached_key(outlook);
        let whole = all.len() <= most;
        all.truncate(most);
        (all, whole)
    }
}
