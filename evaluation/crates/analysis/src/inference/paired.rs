//! Pairs of measurements: by how much they differ, and whether that may be chance.
//!
//! The estimate is the trimmed mean, with the t-test of Tukey and McLaughlin ("Less vulnerable confidence and significance
//! procedures for location based on a single sample", 1963). It needs few pairs, and ignores a run that was unlucky.

use statrs::{
    distribution::{Binomial, ContinuousCDF as _, DiscreteCDF as _, StudentsT},
    statistics::Statistics as _,
};

use super::{CONFIDENCE, Estimate};

/// Fewer pairs have no interval.
pub const MIN_PAIRS: usize = 6;
/// One in so many differences is trimmed at each end.
const TRIMMED: usize = 5;
/// An infinite difference counts as this large.
const LARGEST: f64 = 100.0;

/// The centre of differences that are distributed symmetrically around it. `None` without differences.
///
/// If the order within each pair was random and nothing has changed, the differences are symmetric around 0, whatever
/// the noise.
pub fn centre(differences: &[f64]) -> Option<Estimate> {
    let mut sorted = Vec::from_iter(differences.iter().map(|difference| difference.clamp(-LARGEST, LARGEST)));
    sorted.sort_unstable_by(f64::total_cmp);
    let (count, cut) = (sorted.len(), sorted.len() / TRIMMED);
    let kept = &sorted[cut..count - cut];
    let (least, most, value) = (*kept.first()?, *kept.last()?, kept.mean());
    let Some(students) = students(kept.len()).filter(|_| count >= MIN_PAIRS) else {
        return Some(Estimate { value, low: f64::NEG_INFINITY, high: f64::INFINITY, p: 1.0 });
    };
    let squares =
        sorted.iter().map(|difference| difference.clamp(least, most)).variance() * (count - 1) as f64;
    let error = (squares.max(0.0) / (kept.len() * (kept.len() - 1)) as f64).sqrt();
    let half = students.inverse_cdf(f64::midpoint(1.0, CONFIDENCE)) * error;
    let by_t = if value > 0.0 { students.sf(value / error) } else { 1.0 };
    let p = by_t.max(by_luck(count, sorted.partition_point(|difference| *difference <= 0.0)));
    Some(Estimate { value, low: value - half, high: value + half, p })
}

/// The distribution of t for this many values, if there are at least two.
pub(super) fn students(count: usize) -> Option<StudentsT> {
    StudentsT::new(0.0, 1.0, count as f64 - 1.0).ok()
}

/// The highest probability that luck makes all of `count` differences but the `others` positive and alike, which the t-test
/// would take for certainty. If a process is either fast or slow, at most a quarter of the pairs have a fast base and a slow head.
pub(super) fn by_luck(count: usize, others: usize) -> f64 {
    Binomial::new(0.75, count as u64).map_or(1.0, |pairs| pairs.cdf(others as u64))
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
        for wild in [50.0, -50.0, f64::INFINITY] {
            differences[3] = wild;
            let wild = centre(&differences).unwrap();
            assert!((wild.value - calm.value).abs() < 0.002 && wild.low > 0.1 && wild.p < 1e-5, "{wild:?}");
        }
    }

    #[test]
    fn the_interval_is_that_of_the_trimmed_t_test() {
        // The six in the middle have a mean of 5.5. The winsorized sum of squares is 42.5, and t for 5 degrees of freedom 2.571.
        let found = centre(&[-40.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0, 70.0]).unwrap();
        assert!((found.high - 5.5 - 2.571 * (42.5_f64 / 30.0).sqrt()).abs() < 1e-3, "{found:?}");
    }

    #[test]
    fn equal_differences_may_be_luck() {
        assert!((centre(&[0.2; 6]).unwrap().p - 1.0 / 4096.0).abs() < 1e-12);
    }

    #[test]
    fn few_pairs_exclude_nothing_and_none_say_nothing() {
        let few = centre(&[1.0; 5]).unwrap();
        assert_eq!((few.value, few.low, few.high, few.p), (1.0, f64::NEG_INFINITY, f64::INFINITY, 1.0));
        assert_eq!(centre(&[]), None);
        assert_eq!(centre(&[0.0; 12]).unwrap().p, 1.0, "equal is not more");
    }
}
