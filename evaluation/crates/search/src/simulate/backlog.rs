//! `--backlog`: a node misses many writes, and has to catch up over a slow link. The seed draws both.

use std::time::Duration;

use loadgen_record::NodeSample;
use loadgen_scenario::{
    Fault, OperationKind, Scenario, ScenarioError, Stage, Target,
    fault::{Kill, Link, Reach},
};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// The name of the check.
pub(super) const NAME: &str = "catch_up";
/// A separate stream of random numbers, which neither the scenario nor its load uses.
const STREAM: u64 = 69;
/// The ranges of the bandwidth, in bytes per second, and of the number of missed writes. Each order of magnitude is as likely.
const BANDWIDTH: [f64; 2] = [16e3, 2e6];
const WRITES: [f64; 2] = [300.0, 10_000.0];
/// More than a write adds to the log or to a snapshot, bytes. The node has the time to receive this much for each.
const WRITE_SIZE: f64 = 1_000.0;
/// The time to reconnect, and for an attempt that times out.
const RECOVERY: Duration = Duration::from_secs(20);
/// The stages before and during the outage.
const LEAD_IN: Duration = Duration::from_secs(2);
const OUTAGE: Duration = Duration::from_secs(5);
/// The request rate outside the outage, which the slowest link carries easily.
const LIGHT: f64 = 2.0;
/// In the end, a node may lag by this many seconds.
const MAX_LAG_S: f64 = 3.0;

/// Settles the scenario with this seed, and replaces its stages, its mix and its faults.
pub(super) fn draw(scenario: &Scenario, seed: u64) -> Result<Scenario, ScenarioError> {
    let mut scenario = Scenario { seed, chaos: None, ..scenario.clone() }.settle()?;
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let [bandwidth, writes] =
        [BANDWIDTH, WRITES].map(|[low, high]| rng.random_range(low.ln()..high.ln()).exp().round());
    let target = Target::node(rng.random_range(1..=u64::from(scenario.cluster.nodes)));

    let stage = |length, rate| Stage { length, rate_from: rate, rate_to: rate, warmup: false };
    let catching_up = RECOVERY + Duration::from_secs((writes * WRITE_SIZE / bandwidth) as u64);
    let busy = stage(OUTAGE, (writes / OUTAGE.as_secs_f64()).round());
    scenario.load.stages = vec![stage(LEAD_IN, LIGHT), busy, stage(catching_up, LIGHT)];
    for (kind, weight) in &mut scenario.load.mix {
        *weight = u32::from(*kind == OperationKind::Grant || *kind == OperationKind::Register);
    }

    let mut slow_link = Link { links: Reach::Nodes, ..Link::default() };
    slow_link.quality.rate = Some(bandwidth as u64);
    scenario.faults = vec![
        Fault { at: LEAD_IN / 4, ..Fault::new(slow_link, target.clone()) },
        Fault { at: LEAD_IN / 2, heal: Some(LEAD_IN / 2 + OUTAGE), ..Fault::new(Kill, target) },
    ];
    scenario.pass.limits.clear();
    Ok(scenario)
}

/// Describes each node that has not caught up by the end of the load, while its link is still slow.
pub(super) fn laggards(scenario: &Scenario, samples: &[NodeSample]) -> Vec<String> {
    let end_s = scenario.load.length().as_secs_f64();
    let applied = |node: Option<u64>, until_s: f64| {
        let of_node = samples.iter().filter(|sample| node.is_none_or(|node| sample.node == node));
        of_node.filter(|sample| sample.at_s < until_s).map(|sample| sample.applied).max().unwrap_or(0)
    };
    let goal = applied(None, end_s - MAX_LAG_S);
    let nodes = (1..=u64::from(scenario.cluster.nodes)).map(|node| (node, applied(Some(node), end_s)));
    nodes
        .filter(|(_, index)| *index < goal || goal == 0)
        .map(|(node, index)| format!("n{node} has applied {index} of {goal} log entries after {end_s} s"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_drawn_can_be_run_again_and_a_node_without_samples_has_not_caught_up() {
        let scenario =
            Scenario::parse("version = 1\nload.stages = [{ for = '1s', rate = 1 }]", "a.toml").unwrap();
        for seed in 0..200 {
            let drawn = draw(&scenario, seed).unwrap();
            assert_eq!(Scenario::parse(&drawn.to_toml(), "b.toml").unwrap().settle().unwrap(), drawn);
            assert_eq!(laggards(&drawn, &[]).len(), 3);
        }
    }
}
