//! Limits lists to which many users add entries, and selects the entry that is dropped when one is full.
//!
//! Entries of strangers are dropped first; among these, one of the user with the most entries, and of that user's
//! entries the oldest one. So a list always has space for others, even if one user fills it, or a thousand accounts
//! that were created for the purpose.

use std::cmp::Reverse;

use imbl::{OrdMap, OrdSet};
use veil_types::UserName;

/// The entries of all lists, with their senders. `T` orders the entries of a list by age.
#[derive(Debug, Clone, PartialEq)]
pub struct Crowd<Whose: Ord + Clone, T: Ord + Clone> {
    entries: OrdSet<(Whose, bool, UserName, T)>,
    /// The number of entries of each sender.
    counts: OrdMap<(Whose, bool, UserName), u64>,
    /// The first entry of a list is dropped first.
    ranks: OrdSet<(Whose, bool, Reverse<u64>, T, UserName)>,
    sizes: OrdMap<Whose, u64>,
}

impl<Whose: Ord + Clone, T: Ord + Clone> Default for Crowd<Whose, T> {
    fn default() -> Self {
        Self { entries: OrdSet::new(), counts: OrdMap::new(), ranks: OrdSet::new(), sizes: OrdMap::new() }
    }
}

/// An entry of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry<T> {
    /// Whether the owner of the list knew the sender.
    pub known: bool,
    pub sender: UserName,
    pub at: T,
}

impl<Whose: Ord + Clone, T: Ord + Clone + Default> Crowd<Whose, T> {
    pub fn add(&mut self, of: &Whose, Entry { known, sender, at }: Entry<T>) {
        let key = (of.clone(), known, sender);
        self.take_rank(&key);
        let (of, known, sender) = key.clone();
        if self.entries.insert((of.clone(), known, sender, at)).is_none() {
            *self.counts.entry(key.clone()).or_default() += 1;
            *self.sizes.entry(of).or_default() += 1;
        }
        self.give_rank(key);
    }

    pub fn remove(&mut self, of: &Whose, Entry { known, sender, at }: Entry<T>) {
        let key = (of.clone(), known, sender);
        self.take_rank(&key);
        let (of, known, sender) = key.clone();
        if self.entries.remove(&(of.clone(), known, sender, at)).is_some() {
            count_down(&mut self.counts, &key);
            count_down(&mut self.sizes, &of);
        }
        self.give_rank(key);
    }

    /// The number of entries in a list.
    pub fn len(&self, of: &Whose) -> u64 {
        self.sizes.get(of).copied().unwrap_or_default()
    }

    /// The number of entries that a sender has in a list.
    pub fn count(&self, of: &Whose, sender: &UserName) -> u64 {
        let count =
            |known| self.counts.get(&(of.clone(), known, sender.clone())).copied().unwrap_or_default();
        count(false) + count(true)
    }

    /// The oldest entry of a sender. Those from before the owner knew the sender come first.
    pub fn oldest(&self, of: &Whose, sender: &UserName) -> Option<Entry<T>> {
        let first = |known| self.first(&(of.clone(), known, sender.clone()));
        let entry = |known| first(known).map(|at| Entry { known, sender: sender.clone(), at });
        entry(false).or_else(|| entry(true))
    }

    /// The entry to be dropped.
    pub fn loudest(&self, of: &Whose) -> Option<Entry<T>> {
        let from = (of.clone(), false, Reverse(u64::MAX), T::default(), UserName::bounds().0);
        let (found, known, _, at, sender) = self.ranks.range(from..).next()?;
        (found == of).then(|| Entry { known: *known, sender: sender.clone(), at: at.clone() })
    }

    fn first(&self, key: &(Whose, bool, UserName)) -> Option<T> {
        let (of, known, sender) = key;
        let from = (of.clone(), *known, sender.clone(), T::default());
        let (found, class, who, at) = self.entries.range(from..).next()?;
        (found == of && class == known && who == sender).then(|| at.clone())
    }

    fn rank(&self, key: &(Whose, bool, UserName)) -> Option<(Whose, bool, Reverse<u64>, T, UserName)> {
        let (of, known, sender) = key.clone();
        Some((of, known, Reverse(*self.counts.get(key)?), self.first(key)?, sender))
    }

    fn take_rank(&mut self, key: &(Whose, bool, UserName)) {
        if let Some(rank) = self.rank(key) {
            self.ranks.remove(&rank);
        }
    }

    fn give_rank(&mut self, key: (Whose, bool, UserName)) {
        if let Some(rank) = self.rank(&key) {
            self.ranks.insert(rank);
        }
    }
}

fn count_down<K: Ord + Clone>(counts: &mut OrdMap<K, u64>, key: &K) {
    match counts.get_mut(key) {
        Some(count) if *count > 1 => *count -= 1,
        _ => drop(counts.remove(key)),
    }
}
