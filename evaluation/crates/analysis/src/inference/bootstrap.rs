//! The ratio of a quantile in two sets of runs, by bootstrap (Efron, "Bootstrap methods", 1979).
//!
//! Measurements of one run have more in common than those of two. So runs are drawn first, and then measurements
//! within them (Davison and Hinkley, "Bootstrap Methods and their Application", 1997, section 3.8).

use loadgen_record::statistics::nearest_rank;
use rand::{Rng, RngExt};

use super::{CONFIDENCE, Estimate, Interval};

/// The ratio of the quantile `q` (0 to 1) in `head` to that in `base`, estimated by resampling. Each set is a list of
/// runs, and each run a list of measurements; an infinite one is larger than all others. `None` if there are no
/// measurements.
pub fn quantile_ratio(
    [base, head]: [&[Vec<f64>]; 2],
    q: f64,
    resamples: usize,
    random: &mut impl Rng,
) -> Option<Estimate> {
    let mut pool = Vec::new();
    let mut quantile = |draw: &mut dyn FnMut(&mut Vec<f64>)| {
        pool.clear();
        draw(&mut pool);
        let rank = nearest_rank(pool.len(), q)?;
        Some(*pool.select_nth_unstable_by(rank, f64::total_cmp).1)
    };
    let all = |runs: &[Vec<f64>], pool: &mut Vec<f64>| runs.iter().for_each(|run| pool.extend(run));
    let value = ratio(
        quantile(&mut |pool: &mut Vec<f64>| all(base, pool))?,
        quantile(&mut |pool: &mut Vec<f64>| all(head, pool))?,
    );
    let mut ratios = Vec::with_capacity(resamples);
    for _ in 0..resamples {
        let base = quantile(&mut |pool: &mut Vec<f64>| resample(base, pool, random));
        let head = quantile(&mut |pool: &mut Vec<f64>| resample(head, pool, random));
        // Only runs without measurements were drawn: that says nothing.
        ratios.extend(base.zip(head).map(|(base, head)| ratio(base, head)));
    }
    ratios.sort_unstable_by(f64::total_cmp);
    let tail = (1.0 - CONFIDENCE) / 2.0;
    let at = |part: f64| nearest_rank(ratios.len(), part).map(|rank| ratios[rank]);
    let at_most_0 = ratios.partition_point(|ratio| *ratio <= 0.0);
    let p = (at_most_0 + 1) as f64 / (ratios.len() + 1) as f64;
    Some(Estimate { value, low: at(tail)?, high: at(1.0 - tail)?, p })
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

fn ratio(base: f64, head: f64) -> f64 {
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

    #[test]
    fn a_median_that_is_half_as_large_again_is_found_and_none_where_there_is_none() {
        let (mut noise, mut random) = (Noise(5), ChaCha8Rng::seed_from_u64(1));
        let (base, same, slow) = (runs(&mut noise, 12.0), runs(&mut noise, 12.0), runs(&mut noise, 18.0));
        let found = quantile_ratio([&base, &slow], 0.5, 2_000, &mut random).unwrap();
        assert!((found.value - 1.5f64.ln()).abs() < 0.15 && found.p < 0.001, "{found:?}");
        let none = quantile_ratio([&base, &same], 0.5, 2_000, &mut random).unwrap();
        assert!(none.low < 0.0 && none.high > 0.0 && none.p > 0.01, "{none:?}");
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
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let (base, head) = (vec![vec![5.0; 10]], vec![vec![f64::INFINITY; 10]]);
        let worse = quantile_ratio([&base, &head], 0.5, 99, &mut random).unwrap();
        assert_eq!((worse.value, worse.low, worse.p), (f64::INFINITY, f64::INFINITY, 0.01));
        assert_eq!(quantile_ratio([&head, &head], 0.5, 99, &mut random).unwrap().value, 0.0);
        assert_eq!(quantile_ratio([&base, &[vec![]]], 0.5, 99, &mut random), None);
    }
}
