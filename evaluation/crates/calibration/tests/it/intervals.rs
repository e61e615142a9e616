//! The 95 % intervals of experiments cover the truth about that often.

use std::collections::BTreeMap;

use evaluation_calibration::{Effect, Failover, Latency, Outage, Script};
use rand::RngExt as _;

use crate::{for_seeds, outputs::Outputs, scenario};

/// For each figure, how many intervals there were, and how many of them covered the truth.
#[derive(Debug, Default)]
struct Coverage(BTreeMap<&'static str, (u32, u32)>);

impl Coverage {
    fn add(&mut self, outputs: &Outputs, figure: &'static str, truth: f64) {
        let (low, high) = outputs.figure(figure).bounds();
        let (all, covered) = self.0.entry(figure).or_default();
        *all += 1;
        *covered += u32::from((low..=high).contains(&truth));
    }

    /// Misses may be three standard deviations from one in twenty, which with few seeds only shows gross errors.
    fn assert_95_percent(&self) {
        println!("intervals, and those that cover the truth: {:?}", self.0);
        for (figure, (all, covered)) in &self.0 {
            let (all, misses) = (f64::from(*all), f64::from(all - covered));
            let slack = (3.0 * (all * 0.05 * 0.95).sqrt()).max(1.0);
            assert!(
                (misses - 0.05 * all).abs() <= slack,
                "{figure}: {covered} of {all} intervals cover the truth"
            );
        }
    }
}

#[test]
fn intervals_of_means_cover_the_truth() {
    let mut coverage = Coverage::default();
    for_seeds(2, |seed, rng| {
        let rate = rng.random_range(40..80);
        let script = Script {
            latency: Latency { least: rng.random_range(5..50), tail: rng.random_range(40.0..80.0) },
            errors: rng.random_range(0.1..0.4),
            weights: (0..3).map(|_| rng.random_range(1..4)).collect(),
            ..Script::default()
        };
        let load = format!(
            "arrival = 'poisson'\ntimeout = '5s'\nmix = {{ seal = 50, grant = 50 }}
            stages = [{{ for = '1s', rate = {rate}, warmup = true }}, {{ for = '3s', rate = {rate} }}]"
        );
        let runs =
            (0..rng.random_range(2..=5)).map(|run| (script.clone(), scenario(10 * seed + run, 3, &load)));
        let outputs = Outputs::of_experiment(runs);
        let succeeds = 1.0 - script.errors / 2.0;
        coverage.add(&outputs, "throughput", f64::from(rate) * succeeds);
        coverage.add(&outputs, "success_rate", 100.0 * succeeds);
        coverage.add(&outputs, "p50", script.latency.quantile(0.5));
        coverage.add(
            &outputs,
            "n1.share",
            100.0 * f64::from(script.weights[0]) / f64::from(script.weights.iter().sum::<u32>()),
        );
    });
    coverage.assert_95_percent();
}

#[test]
fn intervals_of_the_median_downtime_cover_the_truth() {
    let mut coverage = Coverage::default();
    for_seeds(1, |seed, rng| {
        let lengths = Latency { least: rng.random_range(150..300), tail: rng.random_range(100.0..150.0) };
        let (runs, kills) = (rng.random_range(1..=3), rng.random_range(8..=12));
        let load = format!(
            "arrival = 'constant'\ntimeout = '5s'\nmix = {{ grant = 100 }}\nstages = [{{ for = '{}s', rate = 50 }}]
            [[fault]]\nevery = '3s'\nbetween = ['3s', '{}s']\ndo = 'kill'\ntarget = 'leader'\nheal = '1500ms'",
            3 * kills + 3, 3 * kills + 1
        );
        let mut failover = |_| {
            let outages = vec![Outage { during: 0..lengths.draw(rng), only: None, effect: Effect::Holds }];
            Failover { detected: 10, elected: 20, outages, ..Failover::default() }
        };
        let script = |run| {
            let script = Script {
                failovers: (0..kills).map(&mut failover).collect(),
                latency: Latency { least: 1, tail: 0.0 },
                ..Script::default()
            };
            (script, scenario(10 * seed + run, 3, &load))
        };
        // A request is due at the instant of each kill, so the lower bound is the length without the latency.
        coverage.add(
            &Outputs::of_experiment((0..runs).map(script)),
            "kill.downtime.p50",
            lengths.quantile(0.5) - 1.0,
        );
    });
    coverage.assert_95_percent();
}
