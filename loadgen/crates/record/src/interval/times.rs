//! A histogram of durations.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

/// The number of significant bits of a duration. The steps are smaller than 1 %.
const DIGITS: u32 = 8;

/// The number of durations of each length, ns. They are rounded down, so that whatever is counted above a bound was
/// really above it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Times(BTreeMap<u64, u64>);

impl Times {
    /// Adds a duration.
    pub fn add(&mut self, ns: u64) {
        let spare = (u64::BITS - ns.leading_zeros()).saturating_sub(DIGITS);
        *self.0.entry(ns >> spare << spare).or_default() += 1;
    }

    /// Adds the counts of another histogram, such as that of another load generator.
    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(ns, count)| *self.0.entry(*ns).or_default() += count);
    }

    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.0.values().sum()
    }

    /// The number of durations that are at least `bound`.
    pub fn at_least(&self, bound: Duration) -> u64 {
        let bound = u64::try_from(bound.as_nanos()).unwrap_or(u64::MAX);
        self.0.range(bound..).map(|(_, count)| count).sum()
    }

    /// The quantile `q`, from 0 to 1, by nearest rank. `None` if there are no durations.
    pub fn quantile(&self, q: f64) -> Option<Duration> {
        let rank = (q.clamp(0.0, 1.0) * self.count() as f64 - 1e-9).ceil().max(1.0) as u64;
        let mut passed = 0;
        let found = self.0.iter().find(|(_, count)| {
            passed += **count;
            passed >= rank
        });
        found.map(|(ns, _)| Duration::from_nanos(*ns))
    }

    /// The sum of all durations. It saturates instead of overflowing.
    pub fn sum(&self) -> Duration {
        let ns = self.0.iter().fold(0u64, |sum, (ns, count)| sum.saturating_add(ns.saturating_mul(*count)));
        Duration::from_nanos(ns)
    }

    /// The longest duration; zero if there is none.
    pub fn longest(&self) -> Duration {
        self.0.last_key_value().map_or(Duration::ZERO, |(ns, _)| Duration::from_nanos(*ns))
    }

    /// Each length with its count, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = (Duration, u64)> {
        self.0.iter().map(|(ns, count)| (Duration::from_nanos(*ns), *count))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_quantile_is_never_too_long_and_hardly_too_short(mut all in prop::collection::vec(1u64..1 << 45, 1..200)) {
            let mut times = Times::default();
            all.iter().for_each(|ns| times.add(*ns));
            all.sort_unstable();
            for (q, rank) in [(0.5, all.len().div_ceil(2)), (1.0, all.len())] {
                let (found, exact) = (times.quantile(q).unwrap().as_nanos() as f64, all[rank - 1] as f64);
                prop_assert!(found <= exact && found > exact * 0.99, "{found} for {exact}");
            }
            let bound = all[all.len() / 2];
            let exact = all.iter().filter(|ns| **ns >= bound).count() as u64;
            prop_assert!(times.at_least(Duration::from_nanos(bound)) <= exact);
        }
    }

    #[test]
    fn of_nothing_there_is_no_quantile() {
        let none = Times::default();
        assert_eq!((none.quantile(0.5), none.longest(), none.count()), (None, Duration::ZERO, 0));
    }
}
