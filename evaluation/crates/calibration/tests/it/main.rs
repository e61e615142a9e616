//! Compares every figure with the truth of scripted systems. It reads what users read: CSV, JSON, terminal and plots.
//!
//! `SEEDS=200` tries that many seeds, and `SEEDS=17..18` only that one.

#![expect(clippy::unwrap_used, reason = "tests")]

mod failover;
mod impact;
mod intervals;
mod load;
mod outputs;
mod throughput;

use std::{env, ops::Range, panic::AssertUnwindSafe};

use loadgen_scenario::Scenario;
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

/// The seeds to try; by default, the first `usual` ones.
fn seeds(usual: u64) -> Range<u64> {
    let Ok(text) = env::var("SEEDS") else { return 0..usual };
    let (from, to) = text.split_once("..").unwrap_or(("0", &text));
    from.parse().unwrap()..to.parse().unwrap()
}

/// Calls `check` for each seed, and then names all that failed.
fn for_seeds(usual: u64, mut check: impl FnMut(u64, &mut ChaCha8Rng)) {
    let fails = |seed: &u64| {
        let check = AssertUnwindSafe(|| check(*seed, &mut ChaCha8Rng::seed_from_u64(*seed)));
        std::panic::catch_unwind(check).inspect_err(|_| eprintln!("that was seed {seed}\n")).is_err()
    };
    let failed = Vec::from_iter(seeds(usual).filter(fails));
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
}

/// A scenario for a scripted system. `load` begins within the table `[load]`.
fn scenario(seed: u64, nodes: u32, load: &str) -> Scenario {
    let head =
        format!("version = 1\nseed = {seed}\n[cluster]\nnodes = {nodes}\ndriver = 'simulated'\ntls = false");
    Scenario::parse(&format!("{head}\n[pass]\nhistory = []\n[load]\nclients = 4\n{load}"), "scripted")
        .unwrap()
}

#[track_caller]
fn assert_near(what: &str, reading: f64, truth: f64, tolerance: f64) {
    assert!(
        (reading - truth).abs() <= tolerance + 1e-3,
        "{what}: Veil reads {reading}, and the truth is {truth} ± {tolerance}"
    );
}
