//! A rate limiter that allows a burst, and then a constant rate. This is the generic cell rate algorithm
//! (ITU-T I.371).

use std::{collections::HashMap, hash::Hash, time::Duration};

/// Maximum number of keys that are remembered. Beyond it, the oldest are forgotten.
pub(crate) const REMEMBERED: usize = 100_000;

/// A limit: `at_once` events as a burst, and then one per `each`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Allowance {
    pub(crate) at_once: u32,
    pub(crate) each: Duration,
}

/// For each key, when all its past events will have expired.
#[derive(Debug)]
pub(crate) struct Counts<K>(HashMap<K, Duration>);

impl<K> Default for Counts<K> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<K: Hash + Eq + Clone> Counts<K> {
    /// How long until another event is allowed.
    pub(crate) fn wait(&self, key: &K, allowance: Allowance, now: Duration) -> Duration {
        let until = self.0.get(key).copied().unwrap_or(now).max(now);
        (until + allowance.each).saturating_sub(now + allowance.each * allowance.at_once)
    }

    /// Adds an event.
    pub(crate) fn note(&mut self, key: &K, allowance: Allowance, now: Duration) {
        self.make_room(now);
        let until = self.0.get(key).copied().unwrap_or(now).max(now);
        self.0.insert(key.clone(), until + allowance.each);
    }

    /// Takes an event back.
    pub(crate) fn take_back(&mut self, key: &K, allowance: Allowance) {
        if let Some(until) = self.0.get_mut(key) {
            *until = until.saturating_sub(allowance.each);
        }
    }

    /// Forgets all events of a key.
    pub(crate) fn forget(&mut self, key: &K) {
        self.0.remove(key);
    }

    fn make_room(&mut self, now: Duration) {
        if self.0.len() < REMEMBERED {
            return;
        }
        self.0.retain(|_, until| *until > now);
        if self.0.len() >= REMEMBERED
            && let Some(first) = self.0.iter().min_by_key(|(_, until)| **until).map(|(key, _)| key.clone())
        {
            self.0.remove(&first);
        }
    }
}
