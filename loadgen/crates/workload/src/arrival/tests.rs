use std::time::Duration;

use loadgen_scenario::Scenario;
use proptest::{collection::vec, prelude::*};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::*;

fn load(arrival: Arrival, stages: &[(f64, f64, f64)]) -> Load {
    let text = "version = 1\nload.stages = [{ for = \"1s\", rate = 1 }]";
    let mut load = Scenario::parse(text, "a.toml").unwrap().load;
    load.arrival = arrival;
    load.stages = (stages.iter())
        .map(|(seconds, rate_from, rate_to)| Stage {
            length: Duration::from_secs_f64(*seconds),
            rate_from: *rate_from,
            rate_to: *rate_to,
            warmup: false,
        })
        .collect();
    load
}

fn draw(load: &Load, seed: u64) -> Vec<u64> {
    schedule(load, ChaCha8Rng::seed_from_u64(seed)).collect()
}

/// How many due times are in [from, to) seconds.
fn count(due: &[u64], from: f64, to: f64) -> usize {
    due.iter().map(|ns| *ns as f64 / SECOND).filter(|s| (from..to).contains(s)).count()
}

/// A Poisson count differs from its mean by more than five standard deviations only once in two million draws. The
/// seeds are fixed, so the result never changes.
#[track_caller]
fn assert_near(count: usize, mean: f64) {
    let away = (count as f64 - mean).abs() / mean.sqrt();
    assert!(away < 5.0, "{count} is {away:.1} standard deviations from {mean}");
}

#[test]
fn constant_gaps_are_equal_and_counts_exact() {
    let due = draw(&load(Arrival::Constant, &[(5.0, 100.0, 100.0), (2.0, 400.0, 400.0)]), 1);
    assert_eq!(due.len(), 500 + 800);
    for (k, ns) in due.iter().enumerate() {
        let expected =
            if k < 500 { k as u64 * 10_000_000 } else { 5_000_000_000 + (k as u64 - 500) * 2_500_000 };
        assert_eq!(*ns, expected, "operation {k}");
    }
}

#[test]
fn a_part_of_a_gap_is_carried_into_the_next_stage() {
    // 2.5 operations in the first stage: the fourth, k = 3, is half a gap into the second.
    let due = draw(&load(Arrival::Constant, &[(1.0, 2.5, 2.5), (1.0, 5.0, 5.0)]), 1);
    let expected = [0, 400, 800, 1100, 1300, 1500, 1700, 1900].map(|ms| ms * 1_000_000);
    assert_eq!(due, expected);
}

#[test]
fn a_constant_ramp_has_the_area_under_it() {
    let due = draw(&load(Arrival::Constant, &[(10.0, 100.0, 300.0)]), 1);
    assert_eq!(due.len(), 2000);
    // Λ(5) = 100 · 5 + 20 · 25 / 2 = 750, reached by operation 750 on the nanosecond.
    assert_eq!(due[750], 5_000_000_000);
    assert_eq!(count(&due, 0.0, 5.0), 750);

    let up = draw(&load(Arrival::Constant, &[(4.0, 0.0, 100.0)]), 1);
    let down = draw(&load(Arrival::Constant, &[(4.0, 100.0, 0.0)]), 1);
    assert_eq!((up.len(), down.len()), (200, 200));
    // The two mirror each other.
    for k in 1..200 {
        assert!(up[k].abs_diff(4_000_000_000 - down[200 - k]) <= 1000, "operation {k}");
    }
}

#[test]
fn poisson_counts_are_near_their_means() {
    let load = load(Arrival::Poisson, &[(10.0, 100.0, 100.0), (10.0, 100.0, 900.0), (5.0, 900.0, 0.0)]);
    for seed in 0..20 {
        let due = draw(&load, seed);
        assert_near(count(&due, 0.0, 10.0), 1000.0);
        // The quarters of the ramp, between which the rate is 100, 300, 500, 700 and 900.
        assert_near(count(&due, 10.0, 12.5), 500.0);
        assert_near(count(&due, 12.5, 15.0), 1000.0);
        assert_near(count(&due, 15.0, 17.5), 1500.0);
        assert_near(count(&due, 17.5, 20.0), 2000.0);
        assert_near(count(&due, 20.0, 25.0), 2250.0);
        assert_near(due.len(), 8250.0);
    }
}

#[test]
fn poisson_gaps_are_exponential() {
    let due = draw(&load(Arrival::Poisson, &[(200.0, 1000.0, 1000.0)]), 7);
    let mut gaps: Vec<f64> = due.windows(2).map(|pair| (pair[1] - pair[0]) as f64 / 1e6).collect();
    gaps.sort_by(f64::total_cmp);
    let n = gaps.len() as f64;
    // The Kolmogorov–Smirnov distance between the two distributions. With a correct sampler, it exceeds 1.95 / √n once
    // in a thousand draws.
    let distance = (gaps.iter().enumerate())
        .map(|(i, gap)| ((i as f64 + 0.5) / n - (1.0 - (-gap).exp())).abs())
        .fold(0.0, f64::max);
    assert!(distance < 1.95 / n.sqrt(), "{distance} of {n}");
}

#[test]
fn golden_schedule() {
    let stages = [(1.0, 10.0, 10.0), (1.0, 10.0, 30.0)];
    let due = draw(&load(Arrival::Poisson, &stages), 42);
    let first = [68_189_619, 110_941_260, 291_328_536, 381_508_853, 440_806_710, 458_720_351];
    assert_eq!(due[..6], first);
    assert_eq!((due.len(), due.last()), (37, Some(&1_947_122_209)));
    assert_ne!(due, draw(&load(Arrival::Poisson, &stages), 43));
}

fn stages() -> impl Strategy<Value = Vec<(f64, f64, f64)>> {
    let rate = || prop_oneof![Just(0.0), 0.0..2000.0, Just(1000.0)];
    vec((0.001..2.0, rate(), rate()), 1..5)
}

proptest! {
    #[test]
    fn due_times_ascend_and_end_in_time(stages in stages(), seed: u64, poisson: bool) {
        let arrival = if poisson { Arrival::Poisson } else { Arrival::Constant };
        let load = load(arrival, &stages);
        let due = draw(&load, seed);
        prop_assert!(due.is_sorted());
        prop_assert!(due.last().is_none_or(|last| u128::from(*last) < load.length().as_nanos()));
        prop_assert_eq!(draw(&load, seed), due);
    }

    #[test]
    fn a_constant_load_has_as_many_operations_as_its_area(stages in stages()) {
        let load = load(Arrival::Constant, &stages);
        let mass: f64 = load.stages.iter().map(Stage::operations).sum();
        let due = draw(&load, 0).len() as f64;
        // The first operation is due at 0, so there is one more if the area is not a whole number. One at the very end
        // may be lost to rounding.
        prop_assert!(due >= mass.floor() - 1.0 && due <= mass.ceil() + 1.0, "{due} of {mass}");
    }

    #[test]
    fn the_inverse_is_one(length in 0.001..100.0, from in 0.0..1e4, to in 0.0..1e4, part in 0.0..1.0) {
        let load = load(Arrival::Constant, &[(length, from, to)]);
        let stage = &load.stages[0];
        let mass = stage.operations() * part;
        let t = time_of(stage, mass) / SECOND;
        let slope = (to - from) / stage.length.as_secs_f64();
        let again = from * t + slope * t * t / 2.0;
        prop_assert!((again - mass).abs() <= 1e-9 * stage.operations().max(1.0), "{again} {mass}");
    }
}
