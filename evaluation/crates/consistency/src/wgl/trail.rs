//! Decides how many configurations a search keeps, and where it goes back to after it failed because these were too
//! few.
//!
//! At first, it goes back a little and keeps many more, until it is well past the place of the failure. If this fails,
//! it goes back
//! further. In the end, it returns to where it first dropped a configuration, and keeps more from there on, so nothing
//! that existed
//! before can be missing. A long history therefore takes little more time than its first search, if the choices that
//! matter are
//! close to where they have an effect. And a violation is detected if that is possible at all.

use std::collections::VecDeque;

/// The initial number of configurations.
const NARROW: usize = 4;
/// The factor by which this number grows with each search from the same place.
const WIDER: usize = 8;
/// A position is remembered each time that this many operations have ended.
const EVERY: u64 = 32;
/// How many of these positions a search goes back, for each failure at the same place.
const BACK: [usize; 4] = [2, 4, 16, 64];
/// A search is well past a place after this many further operations have ended.
const PAST: u64 = 4 * EVERY;

/// The history of a search, as positions `P` from which it can continue.
pub(crate) struct Trail<P> {
    /// The maximum number of configurations.
    limit: usize,
    /// The number of configurations that are kept in easy parts.
    narrow: usize,
    width: usize,
    /// Where some were first dropped.
    dropped: Option<P>,
    /// The last positions since then.
    later: VecDeque<P>,
    /// The furthest place of a failure, and the number of failures there.
    failed: Option<(u64, usize)>,
}

impl<P: Clone> Trail<P> {
    pub(crate) fn new(limit: usize) -> Self {
        let narrow = NARROW.min(limit);
        Self { limit, narrow, width: narrow, dropped: None, later: VecDeque::new(), failed: None }
    }

    /// The number of configurations to keep now.
    pub(crate) fn width(&self) -> usize {
        self.width
    }

    /// Whether none was ever dropped up to here.
    pub(crate) fn is_whole(&self) -> bool {
        self.dropped.is_none()
    }

    /// Remembers a position after this many operations have ended. `whole` is false if configurations were dropped
    /// there.
    pub(crate) fn pass(&mut self, at: &P, ended: u64, whole: bool) {
        if self.failed.is_none_or(|(place, _)| ended > place + PAST) {
            self.width = self.narrow;
        }
        if !whole && self.dropped.is_none() {
            self.dropped = Some(at.clone());
        }
        if self.dropped.is_some() && ended.is_multiple_of(EVERY) {
            self.later.push_back(at.clone());
            if self.later.len() > BACK[BACK.len() - 1] {
                self.later.pop_front();
            }
        }
    }

    /// Where to continue after a failure, when this many operations had ended. `None` if the maximum number of
    /// configurations was kept.
    pub(crate) fn retreat(&mut self, ended: u64) -> Option<P> {
        let times = match self.failed {
            Some((place, times)) if place >= ended => times + 1,
            _ => 0,
        };
        self.failed = Some((self.failed.map_or(ended, |(place, _)| place.max(ended)), times));
        if let Some(back) = BACK.get(times) {
            let left = self.later.len().saturating_sub(back - 1).max(1);
            self.later.truncate(left);
            if let Some(position) = self.later.back() {
                self.width = self.narrow.saturating_mul(WIDER.pow(times as u32 + 1)).min(self.limit);
                return Some(position.clone());
            }
        }
        if self.narrow == self.limit {
            return None;
        }
        self.narrow = self.narrow.saturating_mul(WIDER).min(self.limit);
        self.width = self.narrow;
        self.later.clear();
        self.failed = None;
        self.dropped.take()
    }
}
