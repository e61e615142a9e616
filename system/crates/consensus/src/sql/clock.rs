//! The time according to the database, which all nodes share.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::time::Instant;
use veil_env::UnixClock;

use crate::{Judgement, Time};

/// The clock of the database, extrapolated since its last answer.
pub(super) struct Clock {
    own: UnixClock,
    /// The last answer of the database, and when it was asked.
    database: Mutex<Option<(u64, Instant)>>,
}

impl Clock {
    pub(super) fn new(own: UnixClock) -> Self {
        Self { own, database: Mutex::default() }
    }

    /// The database, asked at `asked`, says that it is `now_ms`.
    pub(super) fn note(&self, now_ms: u64, asked: Instant) {
        *self.database.lock() = Some((now_ms, asked));
    }

    /// The time of the database; this node's own if it has not heard from the database.
    pub(super) fn time(&self) -> Time {
        match *self.database.lock() {
            Some((ms, asked)) => {
                Time { now_ms: ms.saturating_add(asked.elapsed().as_millis() as u64), agreed: true }
            }
            None => Time { now_ms: (self.own)(), agreed: false },
        }
    }

    /// This node's own clock is not used, so it never counts as wrong. The difference is still reported.
    pub(super) fn judge(&self) -> Judgement {
        match self.time() {
            Time { now_ms, agreed: true } => {
                Judgement::Right { off_ms: (self.own)().wrapping_sub(now_ms) as i64 }
            }
            Time { agreed: false, .. } => Judgement::Unknown { apart: BTreeMap::new() },
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_time_is_that_of_the_database_once_it_has_answered() {
        let clock = Clock::new(Arc::new(|| 500));
        assert_eq!((clock.time().now_ms, clock.time().agreed), (500, false));
        assert_eq!(clock.judge(), Judgement::Unknown { apart: BTreeMap::new() });
        clock.note(2_000, Instant::now());
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!((clock.time().now_ms, clock.time().agreed), (3_000, true));
        assert_eq!(clock.judge(), Judgement::Right { off_ms: -2_500 });
    }
}
