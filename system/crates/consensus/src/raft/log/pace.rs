//! Measures how long writes to this node's disk take. Pure: takes the time as an argument.

use std::{collections::VecDeque, time::Duration};

use tokio::time::Instant;

/// The number of writes that are remembered. An occasional slow sync does not make a disk slow.
const REMEMBERED: usize = 9;

/// The durations of the last writes to the log, syncs included.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    took: VecDeque<Duration>,
    /// When the current write began, if there is one.
    begun: Option<Instant>,
}

impl Pace {
    /// A write begins.
    pub(crate) fn begin(&mut self, now: Instant) {
        self.begun = Some(now);
    }

    /// The current write has finished or failed.
    pub(crate) fn end(&mut self, now: Instant) {
        let took = self.waited(now);
        self.begun = None;
        if self.took.len() == REMEMBERED {
            self.took.pop_front();
        }
        self.took.push_back(took);
    }

    /// How long the current write has been running.
    pub(crate) fn waited(&self, now: Instant) -> Duration {
        self.begun.map_or(Duration::ZERO, |begun| now.saturating_duration_since(begun))
    }

    /// The usual duration of a write: the median of the last ones.
    pub(crate) fn median(&self) -> Duration {
        let mut took: Vec<_> = self.took.iter().copied().collect();
        took.sort_unstable();
        took.get(took.len() / 2).copied().unwrap_or_default()
    }

    /// The usual duration, or that of the current write if it has been running for longer.
    pub(crate) fn usual(&self, now: Instant) -> Duration {
        self.median().max(self.waited(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn one_slow_sync_is_no_slow_disk_and_many_are() {
        let mut now = Instant::now();
        let mut pace = Pace::default();
        assert_eq!(pace.usual(now), ms(0));
        let mut sync = |pace: &mut Pace, took| {
            pace.begin(now);
            now += took;
            pace.end(now);
            pace.usual(now)
        };
        for _ in 0..20 {
            assert_eq!(sync(&mut pace, ms(2)), ms(2));
        }
        for _ in 0..REMEMBERED / 2 {
            assert_eq!(sync(&mut pace, ms(300)), ms(2));
        }
        assert_eq!(sync(&mut pace, ms(300)), ms(300));
    }

    #[test]
    fn one_that_does_not_end_counts_while_it_lasts() {
        let now = Instant::now();
        let mut pace = Pace::default();
        pace.begin(now);
        assert_eq!((pace.waited(now + ms(700)), pace.usual(now + ms(700))), (ms(700), ms(700)));
        pace.end(now + ms(700));
        assert_eq!(pace.waited(now + ms(800)), ms(0));
    }
}
