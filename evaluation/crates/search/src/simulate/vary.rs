//! `--vary-load`: draws an idle period from the seed, and whether the load only reads.

use std::time::Duration;

use loadgen_scenario::{Scenario, ScenarioError, Stage};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::liveness::READS;

/// A separate stream of random numbers, which neither the scenario nor its load uses.
const STREAM: u64 = 39;
/// The load of one seed in so many only reads.
const READ_ONLY: u32 = 4;

/// Settles the scenario with this seed, and varies its load. The result has nothing random left to draw.
pub(super) fn draw(scenario: &Scenario, seed: u64) -> Result<Scenario, ScenarioError> {
    let mut scenario = Scenario { seed, ..scenario.clone() }.settle()?;
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let load = &mut scenario.load;
    if rng.random_ratio(1, READ_ONLY) {
        load.mix
            .iter_mut()
            .for_each(|(kind, weight)| *weight = u32::from(READS.iter().any(|read| kind == read)));
    }
    // Idle time costs processor time, too, so long spells are rare.
    let quiet_ms = match rng.random_range(0..200) {
        0 => rng.random_range(60_000..=180_000),
        1..=16 => rng.random_range(10_000..=15_000),
        17..=76 => rng.random_range(1..=4_000),
        _ => return Ok(scenario),
    };
    let place = rng.random_range(0..load.stages.len());
    let begins: Duration = load.stages[..place].iter().map(|stage| stage.length).sum();
    let length = Duration::from_millis(quiet_ms);
    load.stages.insert(place, Stage { length, rate_from: 0.0, rate_to: 0.0, warmup: false });
    // Later faults either move with their stages, or less far, so that they meet an idle cluster.
    let delay = Duration::from_millis(if rng.random() { quiet_ms } else { rng.random_range(0..quiet_ms) });
    scenario.faults.iter_mut().filter(|fault| fault.at >= begins).for_each(|fault| fault.at += delay);
    Ok(scenario)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use loadgen_scenario::{OperationKind, ScenarioText};

    use super::*;

    #[test]
    fn long_spells_are_rare_and_what_is_drawn_can_be_run_again() {
        let text = ScenarioText::open(Path::new("wide-area-chaos")).unwrap();
        let scenario = Scenario::parse(text.as_str(), "a.toml").unwrap();
        let drawn: Vec<_> = (0..1_000).map(|seed| draw(&scenario, seed).unwrap()).collect();
        for one in &drawn {
            assert_eq!(Scenario::parse(&one.to_toml(), "b.toml").unwrap().settle().unwrap(), *one);
        }
        assert_eq!(draw(&scenario, 7).unwrap(), drawn[7]);
        let quiet_for = |seconds| {
            drawn
                .iter()
                .filter(|one| (one.load.length() - scenario.load.length()).as_secs() >= seconds)
                .count()
        };
        assert!((50..130).contains(&quiet_for(10)) && (1..20).contains(&quiet_for(60)));
        let read_only = drawn.iter().filter(|one| one.load.mix[&OperationKind::View.into()] == 0).count();
        assert!((200..300).contains(&read_only), "{read_only}");
    }
}
