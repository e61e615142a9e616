//! Estimates how fast a member receives data, to size batches and their timeouts. Pure.

use std::time::Duration;

/// Less data in flight says nothing about the bandwidth, and this much is always allowed, bytes.
const MIN_WINDOW: usize = 32 << 10;
/// The estimate before any measurement, and its lower limit, bytes per second.
const INITIAL: f64 = 2e6;
const SLOWEST: f64 = 4e3;
/// How long data may queue on the link. Heartbeats and votes may be behind it.
const QUEUE: Duration = Duration::from_millis(100);
/// A transfer may take this many times as long as expected.
const TOLERANCE: f64 = 4.0;

/// The estimated bandwidth to a member, bytes per second.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bandwidth(f64);

impl Default for Bandwidth {
    fn default() -> Self {
        Self(INITIAL)
    }
}

impl Bandwidth {
    /// How many bytes may be in flight. `latency` is that of a small request.
    pub(super) fn window(self, latency: Duration) -> usize {
        ((self.0 * target(latency).as_secs_f64()) as usize).max(MIN_WINDOW)
    }

    /// The time that these bytes add to a timeout.
    pub(super) fn allowance(self, bytes: usize) -> Duration {
        Duration::from_secs_f64(TOLERANCE * bytes as f64 / self.0)
    }

    /// A request was answered. `bytes` includes those that were in flight before it.
    pub(super) fn answered(&mut self, bytes: usize, took: Duration, latency: Duration) {
        if bytes < MIN_WINDOW / 2 {
            return;
        }
        let measured = bytes as f64 / took.as_secs_f64();
        if measured > self.0 {
            // A burst may be faster than the link, so the window at most doubles what has arrived in time.
            let proven = 2.0 * bytes as f64 / target(latency).as_secs_f64();
            self.0 = self.0.max(measured.min(proven));
        } else if took > target(latency) {
            self.0 = measured.max(SLOWEST);
        }
    }

    /// A request was not answered in time, with `bytes` in flight. The next attempt sends less, or waits longer for what cannot be split.
    pub(super) fn timed_out(&mut self, bytes: usize, after: Duration) {
        if bytes >= MIN_WINDOW / 2 {
            // The cause may be a cut, so one timeout does not decide.
            self.0 = (bytes as f64 / after.as_secs_f64()).clamp(self.0 / 16.0, self.0).max(SLOWEST);
        }
    }
}

/// How long a full window should take.
fn target(latency: Duration) -> Duration {
    QUEUE + 2 * latency
}
