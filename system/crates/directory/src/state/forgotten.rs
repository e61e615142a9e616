//! The periods from which answers were forgotten. No request from these is applied again if the clock is set back.

use serde::{Deserialize, Serialize};

use crate::REQUEST_WINDOW_MS;

/// Forgotten requests that are further apart than this form separate periods, in milliseconds.
const APART_MS: u64 = REQUEST_WINDOW_MS;
/// The maximum number of periods. If there is one more, the two earliest are joined, including the gap between them.
const MAX_SPANS: usize = 32;

/// The first and the last time, in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Span {
    from_ms: u64,
    until_ms: u64,
}

/// The periods, in order. Requests from these may have been applied before.
///
/// If the clock never goes back, there is one period, which has no effect. If the clock has jumped a year ahead and was
/// corrected, one period ends at the jump, and another one begins where the clock had jumped to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forgotten(Vec<Span>);

impl Forgotten {
    /// Notes that the answer to a request from this time was forgotten.
    pub fn add(&mut self, ms: u64) {
        let Self(spans) = self;
        let near = spans.partition_point(|span| span.until_ms.saturating_add(APART_MS) < ms);
        match spans.get_mut(near) {
            Some(span) if span.from_ms <= ms.saturating_add(APART_MS) => {
                span.from_ms = span.from_ms.min(ms);
                span.until_ms = span.until_ms.max(ms);
            }
            _ => spans.insert(near, Span { from_ms: ms, until_ms: ms }),
        }
        let met = |pair: &[Span]| pair[1].from_ms <= pair[0].until_ms.saturating_add(APART_MS);
        if let Some(first) = spans.windows(2).position(met) {
            self.join(first);
        }
        if self.0.len() > MAX_SPANS {
            self.join(0);
        }
    }

    /// The end of the period that contains this time, if there is one.
    pub fn until(&self, ms: u64) -> Option<u64> {
        let at = self.0.partition_point(|span| span.until_ms < ms);
        self.0.get(at).filter(|span| span.from_ms <= ms).map(|span| span.until_ms)
    }

    /// Joins the period at `first` with the next one.
    fn join(&mut self, first: usize) {
        let next = self.0.remove(first + 1);
        if let Some(span) = self.0.get_mut(first) {
            span.until_ms = span.until_ms.max(next.until_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn of(times: &[u64]) -> Forgotten {
        let mut forgotten = Forgotten::default();
        times.iter().for_each(|ms| forgotten.add(*ms));
        forgotten
    }

    #[test]
    fn times_that_are_near_are_one_span_and_others_are_not() {
        let year = 365 * 24 * 3_600_000;
        let forgotten = of(&[1_000, 2_000, year, year + APART_MS, 2_000 + APART_MS]);
        assert_eq!(forgotten.0.len(), 2);
        for (ms, contained) in [
            (999, false),
            (1_000, true),
            (1_500, true),
            (2_000 + APART_MS, true),
            (2_001 + APART_MS, false),
            (year - 1, false),
            (year + 1, true),
            (year + APART_MS + 1, false),
        ] {
            assert_eq!(forgotten.until(ms).is_some(), contained, "{ms}");
        }
    }

    #[test]
    fn a_time_between_two_spans_joins_them() {
        let forgotten = of(&[0, 2 * APART_MS, APART_MS]);
        assert_eq!(forgotten.0, [Span { from_ms: 0, until_ms: 2 * APART_MS }]);
    }

    proptest! {
        #[test]
        fn what_was_added_is_contained_in_few_ascending_spans(
            times in prop::collection::vec(0..200 * APART_MS, 0..300),
        ) {
            let forgotten = of(&times);
            prop_assert!(times.iter().all(|ms| forgotten.until(*ms).is_some()));
            prop_assert!(forgotten.0.len() <= MAX_SPANS);
            prop_assert!(forgotten.0.windows(2).all(|pair| pair[0].until_ms + APART_MS < pair[1].from_ms));
            // The latest periods are exact. Only the earliest are joined across a gap.
            let latest = times.iter().max().copied().unwrap_or(0);
            prop_assert!(forgotten.until(latest + 1).is_none());
        }
    }
}
