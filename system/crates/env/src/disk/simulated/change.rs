//! Changes that may not be on the disk yet, and what happens to them when the power fails.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;

use crate::executor;

/// A change that may not be on the disk yet.
#[derive(Debug)]
pub(super) struct Pending<T> {
    pub(super) change: T,
    /// When it was made, including the time for which the work had [slept](executor::sleep).
    pub(super) made: Instant,
    /// When a sync that includes it ends.
    pub(super) synced: Option<Instant>,
}

impl<T> Pending<T> {
    pub(super) fn new(change: T) -> Self {
        Self { change, made: executor::now(), synced: None }
    }

    /// Continues with another clock, which shows this time. All syncs under the previous clock are complete.
    pub(super) fn begin(&mut self, now: Instant) {
        self.made = now;
        self.synced = self.synced.map(|_| now);
    }

    /// Whether no loss of power can undo it any more. Work that has slept is ahead of the clock, and the power may fail before
    /// its time has come.
    pub(super) fn is_settled(&self) -> bool {
        let now = Instant::now();
        self.made <= now && self.is_durable(now)
    }

    pub(super) fn is_durable(&self, at: Instant) -> bool {
        self.synced.is_some_and(|synced| synced <= at)
    }
}

/// What happens to unsynced changes.
#[derive(Debug, Clone, Copy)]
pub(super) enum Fate {
    Lost,
    Kept,
    /// A random one of these for each change.
    Mixed,
}

impl Fate {
    pub(super) fn draw(random: &mut ChaCha8Rng) -> Self {
        [Self::Lost, Self::Kept, Self::Mixed][random.random_range(0..3)]
    }

    /// Decides about one change.
    pub(super) fn of_one(self, random: &mut ChaCha8Rng) -> Self {
        match self {
            Self::Mixed => Self::draw(random),
            decided => decided,
        }
    }
}
