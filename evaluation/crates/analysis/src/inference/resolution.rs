//! The smallest change that can be detected despite noise.

use statrs::distribution::{ContinuousCDF as _, Normal};

use super::{
    CONFIDENCE, Estimate, MIN_PAIRS,
    paired::{by_luck, students},
};

/// The probability with which [`smallest_change`] is found.
const POWER: f64 = 0.95;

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
    let students = students(pairs).filter(|_| pairs >= MIN_PAIRS && by_luck(pairs, 0) < p)?;
    let deviations = students.inverse_cdf(1.0 - p) + students.inverse_cdf(POWER);
    Some(deviations * noise / (pairs as f64).sqrt())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_pairs_show_smaller_changes_and_too_few_none() {
        let estimate = Estimate { value: 0.0, low: -0.0196, high: 0.0196, p: 0.5 };
        let noise = noise(&estimate, 16).unwrap();
        assert!((noise - 0.04).abs() < 1e-4, "{noise}");
        // With 23 degrees of freedom, the tables have 3.768 for 0.05 %, and 1.714 for 5 %.
        let change = smallest_change(noise, 24, 0.000_5).unwrap();
        assert!((change / noise * 24_f64.sqrt() - 5.482).abs() < 0.01, "{change}");
        assert!(smallest_change(noise, 12, 0.000_5).unwrap() > change);
        assert_eq!(smallest_change(noise, 5, 0.001), None);
        let unbounded = Estimate { low: f64::NEG_INFINITY, high: f64::INFINITY, ..estimate };
        assert_eq!(super::noise(&unbounded, 3), None);
    }
}
