//! Decides when a peer compares its files with the directory's list.
//!
//! Notices are only hints. They vanish when any program of the user acknowledges them, and a full inbox drops them.

use std::{convert::Infallible, time::Duration};

use tokio::{
    sync::Notify,
    time::{Instant, sleep, sleep_until, timeout},
};
use veil_env::system_clock;

/// The longest time between two comparisons. All peers ask the leader at this interval.
const INTERVAL: Duration = Duration::from_secs(300);
/// The time from a suspicion to the comparison, so that one is enough for many notices.
const DELAY: Duration = Duration::from_secs(2);
/// After a comparison, the next one waits this many times as long as it took. So a long list is not read all the time.
const REST: u32 = 20;
/// How often the peer checks whether it has been asleep.
const TICK: Duration = Duration::from_secs(2);

/// Whether the peer may have missed something.
#[derive(Default)]
pub struct Suspicion(Notify);

impl Suspicion {
    /// Makes the peer compare soon.
    pub fn raise(&self) {
        self.0.notify_one();
    }

    /// Waits until the next comparison is due. `took` is how long the last one took.
    pub async fn due(&self, took: Duration) {
        let rested = Instant::now() + INTERVAL.min(took * REST);
        // The interval counts as a suspicion.
        let _ = timeout(INTERVAL, self.0.notified()).await;
        sleep_until(rested.max(Instant::now() + DELAY)).await;
        // The comparison also covers those that came meanwhile.
        let _ = timeout(Duration::ZERO, self.0.notified()).await;
    }

    /// Raises it whenever the process was stopped or the machine has slept. Only the time of day shows the latter.
    pub async fn watch_clock(&self) -> Infallible {
        let clock = system_clock();
        loop {
            let before = clock();
            sleep(TICK).await;
            if u128::from(clock().abs_diff(before)) > 2 * TICK.as_millis() {
                self.raise();
            }
        }
    }
}
