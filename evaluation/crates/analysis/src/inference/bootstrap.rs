//! Quantiles of the measurements of several runs, by bootstrap (Efron, "Bootstrap methods", 1979).
//!
//! Measurements of one run have more in common than those of two, so whole runs are drawn (Davison and Hinkley, "Bootstrap
//! Methods and their Application", 1997, section 3.8).

use loadgen_record::statistics::nearest_rank;
use rand::{Rng, RngExt};
use statrs::distribution::{ContinuousCDF as _, Normal};

use super::{
    CONFIDENCE, Estimate, Interval, MIN_PAIRS,
    paired::{centre, students},
};

/// The number of resamples for the interval of a ratio.
const RESAMPLES: usize = 2_000;

/// The measurements of a run, each with its frequency. An infinite one is larger than all others.
pub type Sample = Vec<(f64, usize)>;

/// The measurements of all runs of one side.
struct Pool {
    /// Each measurement with its frequency and its run, the largest first.
    entries: Vec<(f64, usize, usize)>,
    /// The number of measurements in each run.
    counts: Vec<usize>,
}

impl Pool {
    fn of<'a>(runs: impl Iterator<Item = &'a Sample>) -> Self {
        let (mut entries, mut counts) = (Vec::new(), Vec::new());
        for (run, sample) in runs.enumerate() {
            entries.extend(sample.iter().map(|&(value, count)| (value, count, run)));
            counts.push(sample.iter().map(|(_, count)| count).sum());
        }
        entries.sort_unstable_by(|a, b| b.0.total_cmp(&a.0));
        Self { entries, counts }
    }

    /// A quantile of all measurements, if each run counts as often as `drawn` says.
    fn quantile(&self, q: f64, drawn: &[usize]) -> Option<f64> {
        let all: usize = self.counts.iter().zip(drawn).map(|(count, times)| count * times).sum();
        let (larger, mut seen) = (all.checked_sub(1)? - nearest_rank(all, q)?, 0);
        let found = self.entries.iter().find(|(_, count, run)| {
            seen += count * drawn[*run];
            seen > larger
        });
        found.map(|(value, ..)| *value)
    }
}

/// The quantile `q` (0 to 1) of all first runs of `pairs` together, that of all second runs, and the ratio of the second to
/// the first. `None` if a side has no measurements.
pub fn quantile_ratio(pairs: &[[Sample; 2]], q: f64, random: &mut impl Rng) -> Option<([f64; 2], Estimate)> {
    let count = pairs.len();
    let [base, head] = [0, 1].map(|side| Pool::of(pairs.iter().map(|pair| &pair[side])));
    let both = |q: f64, drawn: &[usize]| Some([base.quantile(q, drawn)?, head.quantile(q, drawn)?]);
    let values = both(q, &vec![1; count])?;

    // A bootstrap cannot show a small p, so the pairs are tested. A short run shows its tail only further out.
    let own_q = if q > 0.5 { f64::midpoint(q, 1.0) } else { q };
    let only = |pair: usize| Vec::from_iter((0..count).map(|other| usize::from(other == pair)));
    let own = Vec::from_iter((0..count).filter_map(|pair| both(own_q, &only(pair)).map(ratio)));
    let p = centre(&own).map_or(1.0, |own| own.p);
    let mut estimate = Estimate { value: ratio(values), low: f64::NEG_INFINITY, high: f64::INFINITY, p };
    let Some(students) = students(count).filter(|_| count >= MIN_PAIRS) else {
        return Some((values, estimate));
    };

    let mut ratios = Vec::from_iter((0..RESAMPLES).filter_map(|_| {
        let mut drawn = vec![0; count];
        (0..count).for_each(|_| drawn[random.random_range(0..count)] += 1);
        both(q, &drawn).map(ratio)
    }));
    ratios.sort_unstable_by(f64::total_cmp);
    // Few pairs understate their spread: Hesterberg, "What teachers should know about the bootstrap", 2015.
    let widened = students.inverse_cdf((1.0 - CONFIDENCE) / 2.0) * (count as f64 / (count - 1) as f64).sqrt();
    let tail = Normal::standard().cdf(widened);
    let at = |part: f64| nearest_rank(ratios.len(), part).map(|rank| ratios[rank]);
    (estimate.low, estimate.high) = (at(tail)?, at(1.0 - tail)?);
    Some((values, estimate))
}

/// The quantile `q` (0 to 1) of all measurements together, estimated by resampling. `None` if there are none. It has no interval
/// if they are so few that the true quantile may well lie outside all of them: below 6 for the median, and 299 for the p99.
pub fn quantile(runs: &[Vec<f64>], q: f64, resamples: usize, random: &mut impl Rng) -> Option<Interval> {
    let at = |pool: &mut [f64]| {
        let rank = nearest_rank(pool.len(), q)?;
        Some(*pool.select_nth_unstable_by(rank, f64::total_cmp).1)
    };
    let mut pool = runs.concat();
    let value = at(&mut pool)?;
    let count = pool.len() as f64;
    if q.powf(count) + (1.0 - q).powf(count) > 1.0 - CONFIDENCE {
        return Some(Interval { value, bounds: None });
    }
    let mut drawn = Vec::with_capacity(resamples);
    for _ in 0..resamples {
        pool.clear();
        resample(runs, &mut pool, random);
        drawn.extend(at(&mut pool));
    }
    drawn.sort_unstable_by(f64::total_cmp);
    let tail = (1.0 - CONFIDENCE) / 2.0;
    let bound = |part: f64| nearest_rank(drawn.len(), part).map(|rank| drawn[rank]);
    Some(Interval { value, bounds: bound(tail).zip(bound(1.0 - tail)) })
}

fn ratio([base, head]: [f64; 2]) -> f64 {
    // Two that never end are equally bad.
    if base == head { 0.0 } else { (head / base).ln() }
}

fn resample(runs: &[Vec<f64>], pool: &mut Vec<f64>, random: &mut impl Rng) {
    for _ in runs {
        let run = &runs[random.random_range(0..runs.len())];
        pool.extend(run.iter().map(|_| run[random.random_range(0..run.len())]));
    }
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::Noise;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::*;

    fn runs(noise: &mut Noise, median: f64) -> Vec<Vec<f64>> {
        let mut run = || {
            let median = noise.lognormal(median, 0.05);
            (0..10).map(|_| noise.lognormal(median, 0.4)).collect()
        };
        (0..12).map(|_| run()).collect()
    }

    fn estimate(base: &[Vec<f64>], head: &[Vec<f64>], q: f64) -> Option<Estimate> {
        let sample = |run: &Vec<f64>| Sample::from_iter(run.iter().map(|value| (*value, 1)));
        let pairs = Vec::from_iter(base.iter().zip(head).map(|(base, head)| [base, head].map(sample)));
        quantile_ratio(&pairs, q, &mut ChaCha8Rng::seed_from_u64(1)).map(|(_, estimate)| estimate)
    }

    #[test]
    fn a_median_that_is_half_as_large_again_is_found_and_none_where_there_is_none() {
        let mut noise = Noise(5);
        let (base, same, slow) = (runs(&mut noise, 12.0), runs(&mut noise, 12.0), runs(&mut noise, 18.0));
        let found = estimate(&base, &slow, 0.5).unwrap();
        assert!((found.value - 1.5f64.ln()).abs() < 0.15 && found.p < 0.001, "{found:?}");
        let none = estimate(&base, &same, 0.5).unwrap();
        assert!(none.low < 0.0 && none.high > 0.0 && none.p > 0.01, "{none:?}");
    }

    #[test]
    fn a_pooled_quantile_is_that_of_all_measurements() {
        let pairs = [[vec![(1.0, 97), (5.0, 3)], vec![(2.0, 1)]], [vec![(1.0, 100)], vec![(8.0, 2)]]];
        let of = |q| quantile_ratio(&pairs, q, &mut ChaCha8Rng::seed_from_u64(1)).unwrap().0;
        assert_eq!([of(0.2), of(0.98), of(0.99)], [[1.0, 2.0], [1.0, 8.0], [5.0, 8.0]]);
    }

    #[test]
    fn the_interval_of_a_median_holds_it_and_shrinks_with_more_runs() {
        let (mut noise, mut random) = (Noise(5), ChaCha8Rng::seed_from_u64(1));
        let all = runs(&mut noise, 12.0);
        let (low, high) = quantile(&all, 0.5, 2_000, &mut random).unwrap().bounds.unwrap();
        assert!(low < 12.5 && high > 11.5 && high - low < 4.0, "{low} to {high}");
        let (few_low, few_high) = quantile(&all[..3], 0.5, 2_000, &mut random).unwrap().bounds.unwrap();
        assert!(few_high - few_low > high - low, "{few_low} to {few_high}");
        assert_eq!(quantile(&[vec![]], 0.5, 99, &mut random), None);
    }

    #[test]
    fn what_never_ends_is_worse_than_what_does_and_nothing_says_nothing() {
        let (base, head) = (vec![vec![5.0; 10]; 8], vec![vec![f64::INFINITY; 10]; 8]);
        let worse = estimate(&base, &head, 0.5).unwrap();
        assert_eq!((worse.value, worse.low), (f64::INFINITY, f64::INFINITY));
        assert!(worse.p < 0.01, "{worse:?}");
        assert_eq!(estimate(&head, &head, 0.5).unwrap().value, 0.0);
        assert_eq!(estimate(&base, &[vec![]], 0.5), None);
    }
}
