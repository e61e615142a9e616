//! Stopping as soon as the result is clear.

use std::time::SystemTime;

use loadgen_record::statistics::Latencies;

use super::*;
use crate::runs::{Profile, Requests};

/// Up to 24 pairs that ran at once: the machine's speed varies widely, but alike for both sides. One process in ten is
/// `lucky`, and faster by that factor.
fn at_once(noise: &mut Noise, slower: f64, lucky: f64) -> Vec<[Run; 2]> {
    let speeds = Vec::from_iter((0..24).map(|_| noise.lognormal(3.0, 0.3)));
    pairs(24, |run, is_head| {
        let luck = if noise.uniform() < 0.1 { lucky } else { 1.0 };
        let ms = noise.lognormal(speeds[run / 2], 0.02) * luck * if is_head { slower } else { 1.0 };
        vec![(SEAL, ms), (Metric::Processor, ms), (Metric::Memory, noise.lognormal(30.0, 0.005))]
    })
}

/// How many of 500 comparisons have this verdict, and the median number of their pairs.
fn outcomes(seed: u64, (slower, lucky): (f64, f64), verdict: Verdict) -> (usize, usize) {
    let mut noise = Noise(seed);
    let decisions = (0..500).map(|_| regress(&at_once(&mut noise, slower, lucky)));
    let mut pairs = Vec::from_iter(decisions.filter(|one| one.verdict == verdict).map(|one| one.pairs));
    pairs.sort_unstable();
    (pairs.len(), pairs.get(pairs.len() / 2).copied().unwrap_or(0))
}

#[test]
fn a_look_after_each_pair_raises_at_most_one_false_alarm_in_a_hundred() {
    for lucky in [1.0, 0.8] {
        let (alarms, _) = outcomes(21, (1.0, lucky), Verdict::Fail);
        assert!(alarms <= 5, "{alarms} alarms with a luck of {lucky}");
    }
}

#[test]
fn a_clear_result_takes_a_third_of_the_pairs() {
    for (slower, verdict) in [(1.0, Verdict::Pass), (1.15, Verdict::Fail)] {
        let (count, pairs) = outcomes(22, (slower, 1.0), verdict);
        assert!(count >= 495 && pairs <= 8, "{count} times {verdict:?}, after {pairs} pairs");
    }
}

#[test]
fn stopping_early_lets_no_change_of_twice_the_limit_pass() {
    assert_eq!(outcomes(23, (1.1, 1.0), Verdict::Pass).0, 0);
}

/// Runs of a hundred requests. In the head, each of them takes twenty times as long with this probability.
fn with_tail(noise: &mut Noise, slow: f64) -> Vec<[Run; 2]> {
    let mut pairs = pairs(24, |_, _| vec![(SEAL, 30.0)]);
    for pair in &mut pairs {
        for (run, slow) in pair.iter_mut().zip([0.0, slow]) {
            let mut ns =
                |_| (noise.lognormal(30e6, 0.03) * if noise.uniform() < slow { 20.0 } else { 1.0 }) as u64;
            run.latencies = (0..100).map(&mut ns).collect();
            run.values.insert(Metric::Tail, run.latencies.quantile_ms(0.99).unwrap());
            run.profile =
                Profile { has_unknown_noise: true, coarse: [Metric::Tail].into(), ..Profile::default() };
        }
    }
    pairs
}

#[test]
fn a_tail_is_taken_from_all_runs_and_is_not_passed_early() {
    let mut noise = Noise(24);
    for _ in 0..10 {
        let decision = regress(&with_tail(&mut noise, 0.02));
        assert!(decision.reasons[0].starts_with("p99 is worse by"), "{:?}", decision.reasons);
        assert!(decision.rows[0].head > 500.0, "{:?}", decision.rows);
        let same = regress(&with_tail(&mut noise, 0.0));
        assert_eq!((same.verdict, same.pairs), (Verdict::Pass, 6));
    }
}

/// Pairs that ran at once, with the latencies in base and head, ms, that `draw` gives each of a hundred requests.
fn by_request(mut draw: impl FnMut(i64) -> [f64; 2]) -> Vec<[Run; 2]> {
    let mut pairs = pairs(24, |_, _| Vec::new());
    for pair in &mut pairs {
        let requests = Vec::from_iter((0..100).map(|due| (due, draw(due))));
        for (side, run) in pair.iter_mut().enumerate() {
            let latencies =
                BTreeMap::from_iter(requests.iter().map(|(due, ms)| (*due, (ms[side] * 1e6) as u64)));
            run.values
                .insert(SEAL, Latencies::from_iter(latencies.values().copied()).quantile_ms(0.5).unwrap());
            run.requests =
                Requests { began: Some(SystemTime::UNIX_EPOCH), latencies: [(SEAL, latencies)].into() };
        }
    }
    pairs
}

#[test]
fn runs_at_once_are_compared_request_by_request() {
    let mut noise = Noise(25);
    let mut pairs = by_request(|_| {
        let ms = noise.lognormal(4.0, 1.5);
        [ms, noise.lognormal(1.1 * ms, 0.1)]
    });
    let width = |pairs: &[[Run; 2]]| decided(pairs).rows[0].worse.high - decided(pairs).rows[0].worse.low;
    let at_once = width(&pairs);
    assert_eq!(regress(&pairs).verdict, Verdict::Fail);
    pairs.iter_mut().for_each(|pair| pair[1].requests.began = Some(SystemTime::now()));
    assert!(width(&pairs) > 2.0 * at_once, "{} and {at_once}", width(&pairs));
}

#[test]
fn a_median_that_a_few_requests_move_still_regresses() {
    // A cache hits 45 times instead of 55.
    let decision = regress(&by_request(|due| [55, 45].map(|hits| if due < hits { 1.0 } else { 10.0 })));
    assert!(decision.reasons[0].starts_with("seal.p50 is worse by +900.0 %"), "{:?}", decision.reasons);
}

#[test]
fn a_head_that_needs_much_more_in_some_of_its_starts_does_not_pass_early() {
    let memory = |run: usize, is_head| if is_head && run / 2 % 4 == 3 { 300.0 } else { 100.0 };
    let decision =
        regress(&pairs(24, |run, is_head| vec![(SEAL, 4.0), (Metric::Memory, memory(run, is_head))]));
    assert_eq!((decision.verdict, decision.pairs), (Verdict::Inconclusive, 24));
}
