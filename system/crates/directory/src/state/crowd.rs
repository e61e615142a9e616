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
    /// The number of entries of each sender, and the oldest one.
    senders: OrdMap<(Whose, bool, UserName), (u64, T)>,
    /// The first entry of a list is dropped first.
    ranks: OrdSet<(Whose, bool, Reverse<u64>, T, UserName)>,
    sizes: OrdMap<Whose, u64>,
}

impl<Whose: Ord + Clone, T: Ord + Clone> Default for Crowd<Whose, T> {
    fn default() -> Self {
        Self { entries: OrdSet::new(), senders: OrdMap::new(), ranks: OrdSet::new(), sizes: OrdMap::new() }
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
        if self.entries.insert((of.clone(), known, sender.clone(), at.clone())).is_some() {
            return;
        }
        let key = (of.clone(), known, sender);
        let (count, oldest) = match self.take_rank(&key) {
            Some((count, oldest)) => (count + 1, oldest.min(at)),
            None => (1, at),
        };
        self.give_rank(key, count, oldest);
        self.sizes.insert(of.clone(), self.len(of) + 1);
    }

    pub fn remove(&mut self, of: &Whose, Entry { known, sender, at }: Entry<T>) {
        let Some(removed) = self.entries.remove(&(of.clone(), known, sender.clone(), at)) else { return };
        let key = (of.clone(), known, sender);
        match self.take_rank(&key) {
            Some((count @ 2.., oldest)) => {
                let next = if oldest == removed.3 { self.entries.get_next(&removed) } else { None };
                self.give_rank(key, count - 1, next.map_or(oldest, |(.., at)| at.clone()));
            }
            _ => drop(self.senders.remove(&key)),
        }
        match self.sizes.get_mut(of) {
            Some(size) if *size > 1 => *size -= 1,
            _ => drop(self.sizes.remove(of)),
        }
    }

    /// The number of entries in a list.
    pub fn len(&self, of: &Whose) -> u64 {
        self.sizes.get(of).copied().unwrap_or_default()
    }

    /// The number of entries that a sender has in a list.
    pub fn count(&self, of: &Whose, sender: &UserName) -> u64 {
        let count =
            |known| self.senders.get(&(of.clone(), known, sender.clone())).map_or(0, |(count, _)| *count);
        count(false) + count(true)
    }

    /// The oldest entry of a sender. Those from before the owner knew the sender come first.
    pub fn oldest(&self, of: &Whose, sender: &UserName) -> Option<Entry<T>> {
        let first = |known| self.senders.get(&(of.clone(), known, sender.clone())).cloned();
        let entry = |known| first(known).map(|(_, at)| Entry { known, sender: sender.clone(), at });
        entry(false).or_else(|| entry(true))
    }

    /// The entry to be dropped.
    pub fn loudest(&self, of: &Whose) -> Option<Entry<T>> {
        let from = (of.clone(), false, Reverse(u64::MAX), T::default(), UserName::bounds().0);
        let (found, known, _, at, sender) = self.ranks.range(from..).next()?;
        (found == of).then(|| Entry { known: *known, sender: sender.clone(), at: at.clone() })
    }

    /// Takes a sender out of the ranks. Returns the number of their entries, and the oldest one.
    fn take_rank(&mut self, key: &(Whose, bool, UserName)) -> Option<(u64, T)> {
        let (count, oldest) = self.senders.get(key)?.clone();
        let (of, known, sender) = key.clone();
        self.ranks.remove(&(of, known, Reverse(count), oldest.clone(), sender));
        Some((count, oldest))
    }

    fn give_rank(&mut self, key: (Whose, bool, UserName), count: u64, oldest: T) {
        let (of, known, sender) = key.clone();
        self.ranks.insert((of, known, Reverse(count), oldest.clone(), sender));
        self.senders.insert(key, (count, oldest));
    }
}
