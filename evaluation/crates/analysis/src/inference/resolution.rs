//! The smallest change that can be detected despite noise.

use statrs::distribution::{Binomial, ContinuousCDF as _, DiscreteCDF as _, Normal};

use super::{CONFIDENCE, Estimate, paired::signs};

/// The probability with which [`smallest_change`] is found.
const POWER: f64 = 0.95;
/// The change is computed this exactly, in standard deviations.
const STEP: f64 = 0.01;
/// The largest change that is tried, in standard deviations.
const MAX_CHANGE: f64 = 10.0;

/// The standard deviation of the logarithm of one pair, from an estimate over `pairs` pairs without a change. `None` if
/// there were too few.
pub fn noise(without_change: &Estimate, pairs: usize) -> Option<f64> {
    let width = without_change.high - without_change.low;
    let deviations = Normal::standard().inverse_cdf(0.5 + CONFIDENCE / 2.0);
    let noise = width / 2.0 / deviations * (pairs as f64).sqrt();
    noise.is_finite().then_some(noise)
}

/// The smallest logarithm of a ratio that [`centre`](super::centre) distinguishes from no change in 95 of 100 cases,
/// for this noise, number of pairs, and required `p`. `None` if there are too few pairs.
pub fn smallest_change(noise: f64, pairs: usize, p: f64) -> Option<f64> {
    // The maximum number of pairs with the opposite sign.
    let most = (0..pairs).take_while(|negative| signs(pairs, *negative) < p).last()?;
    let is_found = |deviations: f64| {
        let negative = Normal::standard().cdf(-deviations);
        Binomial::new(negative, pairs as u64).is_ok_and(|signs| signs.cdf(most as u64) >= POWER)
    };
    let mut steps = (0..(MAX_CHANGE / STEP) as u32).map(|step| f64::from(step) * STEP);
    steps.find(|deviations| is_found(*deviations)).map(|deviations| deviations * noise)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_pairs_show_smaller_changes_and_too_few_none() {
        let estimate = Estimate { value: 0.0, low: -0.0196, high: 0.0196, p: 0.5 };
        let noise = noise(&estimate, 16).unwrap();
        assert!((noise - 0.04).abs() < 1e-4, "{noise}");
        // Three of 24 pairs may go the other way: each does so in 5.9 % of all cases.
        let change = smallest_change(noise, 24, 0.000_5).unwrap();
        assert!((change / noise - 1.57).abs() < 0.03, "{change}");
        assert!(smallest_change(noise, 12, 0.000_5).unwrap() > change);
        assert_eq!(smallest_change(noise, 10, 0.000_5), None);
        let unbounded = Estimate { low: f64::NEG_INFINITY, high: f64::INFINITY, ..estimate };
        assert_eq!(super::noise(&unbounded, 3), None);
    }
}
