//! Limits the rate at which files are sent.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// How much unused time can be made up for later.
const BURST: Duration = Duration::from_millis(50);

/// How far turns may be taken in advance before no further transfer begins. A receiver gives up a peer that sends nothing
/// for 5 s, and the list of hashes of a large file takes a turn of more than 2 s at the lowest rate.
const LONGEST_QUEUE: Duration = Duration::from_secs(2);

/// A rate that all transfers share. They take turns: after each small amount, a transfer waits until all others have
/// had their turn.
#[derive(Debug)]
pub struct RateLimit {
    bytes_per_second: f64,
    /// When the next bytes may be sent.
    next: Mutex<Instant>,
}

impl RateLimit {
    /// Allows this many bytes per second, but at least one.
    pub fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second: bytes_per_second.max(1) as f64, next: Mutex::new(Instant::now()) }
    }

    /// Whether so many transfers share the rate that another one would make all of them wait too long.
    pub(super) fn is_busy(&self) -> bool {
        self.next.lock().saturating_duration_since(Instant::now()) > LONGEST_QUEUE
    }

    /// Waits until this many bytes may be sent.
    pub(super) async fn wait(&self, bytes: usize) {
        let turn = {
            let mut next = self.next.lock();
            let now = Instant::now();
            let turn = (*next).max(now.checked_sub(BURST).unwrap_or(now));
            *next = turn + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second);
            turn
        };
        sleep_until(turn).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn transfers_share_the_rate_evenly() {
        let rate = RateLimit::new(100_000);
        let began = Instant::now();
        let send = async || {
            let mut sent = 0;
            while began.elapsed() < Duration::from_secs(10) {
                rate.wait(1_000).await;
                sent += 1_000;
            }
            sent
        };
        let (one, two) = tokio::join!(send(), send());
        assert!((990_000..=1_010_000).contains(&(one + two)), "{one} and {two} bytes in ten seconds");
        assert!(i32::abs_diff(one, two) <= 5_000, "{one} and {two}");
    }
}
