//! Compares the clocks of load generators on other hosts with that of the run.
//!
//! The run asks each generator for its time. The generator reads its clock at some moment between the question and the
//! arrival of the answer, which limits the difference between the two clocks. The faster the answer, the narrower these
//! limits are.

use std::time::{Duration, Instant};

use loadgen_workload::generator::clock::machine_ns;

/// The number of comparisons before the start.
pub(crate) const COMPARISONS: usize = 20;
/// The interval between later comparisons. They are necessary because clocks do not run at exactly the same rate.
pub(crate) const PERIOD: Duration = Duration::from_millis(200);
/// Clocks are assumed to drift apart by at most one part in this many: 0.1 ms per second.
const DRIFT: u64 = 10_000;

/// This machine's clock, nanoseconds.
pub(crate) fn now_ns() -> u64 {
    machine_ns(Instant::now())
}

/// The time that another clock showed at some moment between two readings of this machine's clock, in nanoseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reading {
    pub(crate) sent_ns: u64,
    pub(crate) at_ns: u64,
    pub(crate) heard_ns: u64,
}

impl Reading {
    /// The minimum and maximum by which the other clock was ahead. Negative if it was behind.
    fn ahead_ns(self) -> [i64; 2] {
        [self.heard_ns, self.sent_ns].map(|here_ns| self.at_ns.wrapping_sub(here_ns) as i64)
    }
}

/// How far another clock is ahead of this machine's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ahead {
    by_ns: i64,
    /// The maximum error of `by_ns` at the last comparison.
    off_ns: u64,
    /// When the clocks were last compared, on this machine's clock.
    compared_ns: u64,
    /// The maximum error of `by_ns` so far.
    error_ns: u64,
}

impl Ahead {
    /// Uses the comparison with the fastest answer. `None` without comparisons.
    pub(crate) fn of(readings: &[Reading]) -> Option<Self> {
        let closest = readings.iter().min_by_key(|reading| reading.heard_ns.abs_diff(reading.sent_ns))?;
        let [least, most] = closest.ahead_ns();
        let by_ns = least + (most - least) / 2;
        let off_ns = by_ns.abs_diff(least).max(by_ns.abs_diff(most));
        Some(Self { by_ns, off_ns, compared_ns: closest.heard_ns, error_ns: off_ns })
    }

    /// The reading of the other clock when this machine's clock reads `ns`.
    pub(crate) fn there_ns(self, ns: u64) -> u64 {
        ns.saturating_add_signed(self.by_ns)
    }

    /// Compares the clocks again.
    pub(crate) fn check(&mut self, reading: Reading) {
        let [least, most] = reading.ahead_ns();
        // The error is now between these two values. After a slow answer, they are far apart.
        let at_most = self.by_ns.abs_diff(least).max(self.by_ns.abs_diff(most));
        let at_least = least.saturating_sub(self.by_ns).max(self.by_ns.saturating_sub(most)).max(0);
        // The earlier limit is still valid if the drift since then is added, unless the clocks drifted more than
        // assumed.
        let drift_ns = reading.heard_ns.saturating_sub(self.compared_ns) / DRIFT;
        let expected = self.off_ns.saturating_add(drift_ns);
        self.off_ns = if at_least.unsigned_abs() > expected { at_most } else { at_most.min(expected) };
        self.compared_ns = reading.heard_ns;
        self.error_ns = self.error_ns.max(self.off_ns);
    }

    /// The maximum error so far.
    pub(crate) fn error(self) -> Duration {
        Duration::from_nanos(self.error_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A reading of a clock that is `ahead_ns` ahead. The question takes `there_ns`, and the answer `back_ns`.
    fn reading(ahead_ns: i64, there_ns: u64, back_ns: u64) -> Reading {
        let sent_ns = 5_000_000_000;
        let at_ns = (sent_ns + there_ns).saturating_add_signed(ahead_ns);
        Reading { sent_ns, at_ns, heard_ns: sent_ns + there_ns + back_ns }
    }

    #[test]
    fn the_fastest_answer_bounds_the_difference() {
        assert_eq!(Ahead::of(&[]), None);
        for truth in [-4_000_000_000, 0, 7_000_000_000_000] {
            let readings = [reading(truth, 900, 100), reading(truth, 100, 300), reading(truth, 5_000, 0)];
            let ahead = Ahead::of(&readings).unwrap();
            assert_eq!(ahead.error(), Duration::from_nanos(200));
            assert!(ahead.by_ns.abs_diff(truth) <= 200, "{ahead:?}");
        }
        let ahead = Ahead::of(&[reading(-1_000, 0, 0)]).unwrap();
        assert_eq!(ahead.there_ns(5_000), 4_000);
    }

    /// The same, but this much later.
    fn later(after: Duration, ahead_ns: i64, there_ns: u64, back_ns: u64) -> Reading {
        let Reading { sent_ns, at_ns, heard_ns } = reading(ahead_ns, there_ns, back_ns);
        let [sent_ns, at_ns, heard_ns] = [sent_ns, at_ns, heard_ns].map(|ns| ns + after.as_nanos() as u64);
        Reading { sent_ns, at_ns, heard_ns }
    }

    #[test]
    fn an_error_is_never_larger_than_was_said_while_clocks_drift_apart() {
        // Fast enough to matter, and faster than any clock should drift.
        for drift_ns in [10_000, 100_000] {
            let mut ahead = Ahead::of(&[reading(0, 100, 100)]).unwrap();
            for number in 1..=300 {
                let truth = drift_ns * i64::from(number);
                ahead.check(later(PERIOD * number, truth, 100, 100));
                let error = ahead.error().as_nanos() as i64;
                assert!((truth..=truth + 200).contains(&error), "{error} ns instead of {truth}");
            }
        }
    }

    #[test]
    fn a_slow_answer_is_not_taken_for_a_wrong_clock() {
        let mut ahead = Ahead::of(&[reading(0, 100, 100)]).unwrap();
        for number in 1..=100 {
            let slow_ns = if number % 5 == 0 { 100 } else { 50_000_000 };
            ahead.check(later(PERIOD * number, 0, 100, slow_ns));
        }
        // The maximum drift in a second, and a little for the time that messages take.
        assert!(ahead.error() < Duration::from_micros(120), "{:?}", ahead.error());
    }
}
