//! Estimates the round trip of a link, as TCP does (RFC 6298). Pure.

use std::time::Duration;

/// No [bound](RoundTrip::bound) is longer, so that no timeout grows without limit.
const LONGEST: Duration = Duration::from_secs(2);

/// The smoothed round trip, and how much it varies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct RoundTrip {
    /// The moving average.
    pub smoothed: Duration,
    variation: Duration,
}

impl RoundTrip {
    /// The estimate after one more measurement.
    pub fn after(known: Option<Self>, measured: Duration) -> Self {
        let measured = measured.min(LONGEST);
        match known {
            None => Self { smoothed: measured, variation: measured / 2 },
            Some(Self { smoothed, variation }) => Self {
                smoothed: (7 * smoothed + measured) / 8,
                variation: (3 * variation + smoothed.abs_diff(measured)) / 4,
            },
        }
    }

    /// A time that a round trip seldom exceeds.
    pub fn bound(self) -> Duration {
        (self.smoothed + 4 * self.variation).min(LONGEST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bound_ms(measured: impl Iterator<Item = u64>) -> u128 {
        let estimate =
            measured.fold(None, |known, ms| Some(RoundTrip::after(known, Duration::from_millis(ms))));
        estimate.unwrap().bound().as_millis()
    }

    #[test]
    fn the_bound_follows_the_distance_covers_jitter_and_has_a_limit() {
        assert_eq!(bound_ms([1; 100].into_iter().chain([200; 200])), 200);
        assert!((120..250).contains(&bound_ms([80, 120].into_iter().cycle().take(100))));
        assert_eq!(bound_ms([60_000].into_iter()), LONGEST.as_millis());
    }
}
