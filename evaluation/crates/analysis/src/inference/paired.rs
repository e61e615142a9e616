//! Pairs of measurements: by how much they differ, and whether that may be chance.
//!
//! The estimate and its interval are those of the signed-rank test (Hodges and Lehmann, "Estimates of location based on
//! rank tests", 1963). Two tests decide whether there is a difference at all. Student's t-test needs the fewest pairs, but one
//! outlier blinds it. The sign test (Dixon and Mood, "The statistical sign test", 1946) ignores outliers, but needs more pairs.

use statrs::{
    distribution::{Binomial, ContinuousCDF as _, DiscreteCDF as _, StudentsT},
    statistics::Statistics as _,
};

use super::{CONFIDENCE, Estimate};

/// Fewer pairs have no interval, and the t-test would rest too much on its assumption of normal noise.
pub const MIN_PAIRS: usize = 6;

/// The centre of differences that are distributed symmetrically around it. `None` without differences.
///
/// If the order within each pair was random and nothing has changed, the differences are symmetric around 0, whatever
/// the noise.
pub fn centre(differences: &[f64]) -> Option<Estimate> {
    let mut walsh: Vec<f64> = Vec::with_capacity(differences.len() * (differences.len() + 1) / 2);
    for (place, one) in differences.iter().enumerate() {
        walsh.extend(differences[place..].iter().map(|other| (one + other) / 2.0));
    }
    walsh.sort_unstable_by(f64::total_cmp);
    let last = walsh.len().checked_sub(1)?;
    let at_most = rank_sums(differences.len());
    let tail = (1.0 - CONFIDENCE) / 2.0;
    // Leave out as many averages at each end as the confidence allows.
    let (low, high) = match at_most.partition_point(|chance| *chance <= tail).checked_sub(1) {
        Some(cut) => (walsh[cut], walsh[last - cut]),
        None => (f64::NEG_INFINITY, f64::INFINITY),
    };
    let p = chance(differences);
    Some(Estimate { value: f64::midpoint(walsh[last / 2], walsh[last.div_ceil(2)]), low, high, p })
}

/// The probability of differences this far above 0 if their centre is 0. Each of the two tests gets half of it.
pub(super) fn chance(differences: &[f64]) -> f64 {
    let count = differences.len();
    let by_signs = signs(count, differences.iter().filter(|difference| **difference <= 0.0).count());
    let t = differences.mean() / differences.std_dev() * (count as f64).sqrt();
    let by_t =
        students(count).filter(|_| count >= MIN_PAIRS && t > 0.0).map_or(1.0, |students| students.sf(t));
    (2.0 * by_signs.min(by_t)).min(1.0)
}

/// The distribution of t for this many pairs, if there are at least two.
pub(super) fn students(pairs: usize) -> Option<StudentsT> {
    StudentsT::new(0.0, 1.0, pairs as f64 - 1.0).ok()
}

/// The probability that the second counts of pairs exceed the first ones this much or more, if both sides are alike: the
/// signed-rank test. Pairs of equal counts say nothing, and a burst in one run is only one rank.
pub fn more_in_pairs(pairs: impl Iterator<Item = [u64; 2]>) -> f64 {
    let unequal = pairs.filter(|[first, second]| first != second);
    let mut differences: Vec<(u64, bool)> =
        unequal.map(|[first, second]| (first.abs_diff(second), second < first)).collect();
    differences.sort_unstable();
    let (mut below, mut negative) = (0, 0.0);
    for alike in differences.chunk_by(|one, next| one.0 == next.0) {
        let rank = below as f64 + (alike.len() + 1) as f64 / 2.0;
        negative += rank * alike.iter().filter(|(_, is_negative)| *is_negative).count() as f64;
        below += alike.len();
    }
    rank_sums(differences.len()).get(negative.ceil() as usize).copied().unwrap_or(1.0)
}

/// The probability that at most `negative` of `count` differences are negative, if both signs are equally likely.
fn signs(count: usize, negative: usize) -> f64 {
    Binomial::new(0.5, count as u64).map_or(1.0, |signs| signs.cdf(negative as u64))
}

/// The probabilities that the ranks of the negative ones among `count` differences add up to at most 0, 1, 2, …, if
/// both signs are
/// equally likely.
fn rank_sums(count: usize) -> Vec<f64> {
    let mut chances = vec![0.0; count * (count + 1) / 2 + 1];
    chances[0] = 1.0;
    for rank in 1..=count {
        for sum in (0..chances.len()).rev() {
            let without = chances[sum];
            let with = if sum >= rank { chances[sum - rank] } else { 0.0 };
            chances[sum] = (without + with) / 2.0;
        }
    }
    let mut total = 0.0;
    for chance in &mut chances {
        total += *chance;
        *chance = total;
    }
    chances
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_distribution_is_that_of_published_tables() {
        // The largest sums that are in the lower 2.5 % and 0.5 % tails: Wilcoxon and Wilcox, 1964.
        for (count, in_25, in_5) in [(6, 0, None), (8, 3, Some(0)), (12, 13, Some(7)), (20, 52, Some(37))] {
            let chances = rank_sums(count);
            let critical = |tail: f64| chances.partition_point(|chance| *chance <= tail).checked_sub(1);
            assert_eq!((critical(0.025), critical(0.005)), (Some(in_25), in_5), "{count}");
            assert!((chances.last().unwrap() - 1.0).abs() < 1e-12);
        }
    }

    #[test]
    fn an_estimate_lies_in_the_middle_and_ignores_one_wild_value() {
        let mut differences: Vec<f64> = (1..=12).map(|step| 0.1 + f64::from(step) * 0.001).collect();
        let calm = centre(&differences).unwrap();
        assert!((calm.value - 0.1065).abs() < 1e-9 && calm.low > 0.1 && calm.high < 0.113, "{calm:?}");
        assert!(calm.p < 1e-12, "{calm:?}");
        differences[3] = 50.0;
        let wild = centre(&differences).unwrap();
        assert!((wild.value - calm.value).abs() < 0.002, "{wild:?}");
        assert!((wild.p - 2.0 / 4096.0).abs() < 1e-12, "{wild:?}");
        differences[3] = -50.0;
        assert!((centre(&differences).unwrap().p - 26.0 / 4096.0).abs() < 1e-12);
    }

    #[test]
    fn the_t_test_is_that_of_the_sleep_data() {
        // Student, "The probable error of a mean", 1908: t is 4.06, with a two-sided p of 0.00283.
        let gained = [1.2, 2.4, 1.3, 1.3, 0.0, 1.0, 1.8, 0.8, 4.6, 1.4];
        assert!((chance(&gained) - 0.002_83).abs() < 1e-5, "{}", chance(&gained));
    }

    #[test]
    fn few_pairs_exclude_nothing_and_none_say_nothing() {
        let few = centre(&[1.0; 5]).unwrap();
        assert_eq!((few.value, few.low, few.high), (1.0, f64::NEG_INFINITY, f64::INFINITY));
        assert!((few.p - 2.0 / 32.0).abs() < 1e-12, "{few:?}");
        assert_eq!(centre(&[]), None);
        assert_eq!(centre(&[0.0; 12]).unwrap().p, 1.0, "equal is not more");
    }
}
