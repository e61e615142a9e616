//! Runs, metrics and limits that cannot be compared must not make a version pass.

use super::*;

fn same() -> Vec<[Run; 2]> {
    pairs(12, |_, _| vec![(SEAL, 4.0)])
}

#[test]
fn a_violation_fails_in_a_run_without_a_counterpart() {
    let mut sides = sides(&same());
    sides[1].push(Run { violations: vec!["no_lost_ack: 1".to_owned()], ..Run::with(24, &[]) });
    let decision = decide_by(&sides, &Limits::default(), None).unwrap();
    assert_eq!(decision.verdict, Verdict::Fail);
    assert_eq!(decision.reasons, ["run-24: a check found violations: no_lost_ack: 1"]);
}

#[test]
fn a_limit_has_to_be_measured_in_some_scenario() {
    let of_memory = pairs(12, |_, _| vec![(Metric::Memory, 4.0)]);
    let mut decisions = [same(), of_memory].map(|pairs| decided(&pairs));
    require(&["seal.p50".to_owned(), "memory".to_owned()], &mut decisions);
    assert!(decisions.iter().all(|decision| decision.verdict == Verdict::Pass));
    require(&["syncs".to_owned()], &mut decisions);
    assert_eq!(decisions[0].verdict, Verdict::Inconclusive);
    assert_eq!(decisions[0].reasons, ["syncs has a limit, but the runs do not measure it"]);
}

#[test]
fn a_metric_that_one_run_lacks_is_compared_in_the_other_pairs() {
    let mut pairs =
        pairs(24, |_, is_head| vec![(SEAL, if is_head { 6.0 } else { 4.0 }), (Metric::Memory, 9.0)]);
    pairs[3][0].values.remove(&SEAL);
    assert_eq!(
        decided(&pairs).reasons,
        ["seal.p50 is worse by +50.0 % (+50.0 to +50.0 %); the limit is 5 %"]
    );
    pairs.iter_mut().for_each(|pair| pair[1].values.retain(|metric, _| *metric != SEAL));
    assert_eq!(decided(&pairs).reasons, ["seal.p50 is missing in runs of the head"]);
}

#[test]
fn elections_that_are_hardly_chance_do_not_pass() {
    let mut pairs = same();
    pairs.iter_mut().take(6).for_each(|pair| pair[1].elections = 1);
    let decision = decided(&pairs);
    assert_eq!(decision.verdict, Verdict::Inconclusive);
    assert_eq!(decision.reasons, ["6 elections instead of 0, which may be chance"]);
}

#[test]
fn a_metric_that_both_sides_have_in_different_pairs_is_missed() {
    let mut pairs = pairs(24, |_, _| vec![(SEAL, 4.0), (Metric::Memory, 9.0)]);
    for (place, pair) in pairs.iter_mut().take(16).enumerate() {
        pair[place % 2].values.remove(&SEAL);
    }
    assert_eq!(decided(&pairs).reasons, ["seal.p50 is missing in runs of the head"]);
}

#[test]
fn elections_are_compared_pair_by_pair() {
    let with = |elections: fn(usize) -> [u64; 2]| {
        let mut pairs = pairs(12, |_, _| vec![(SEAL, 4.0)]);
        for (place, pair) in pairs.iter_mut().enumerate() {
            [pair[0].elections, pair[1].elections] = elections(place);
        }
        decided(&pairs)
    };
    assert_eq!(with(|_| [20, 22]).verdict, Verdict::Fail);
    assert_eq!(with(|place| if place < 8 { [0, 30] } else { [1, 0] }).verdict, Verdict::Inconclusive);
    assert_eq!(with(|place| [0, if place < 4 { 11 } else { 0 }]).verdict, Verdict::Inconclusive);
    let burst = with(|place| [0, if place == 4 { 11 } else { 0 }]);
    assert_eq!(burst.verdict, Verdict::Pass);
    assert_eq!(burst.notes, ["11 elections instead of 0, but in too few pairs to count"]);
}

#[test]
fn a_limit_that_the_head_broke_is_always_named() {
    let with = |base: usize, head: usize| {
        let mut pairs = pairs(12, |_, _| vec![(SEAL, 4.0)]);
        for (place, pair) in pairs.iter_mut().enumerate() {
            for (run, broken) in pair.iter_mut().zip([base, head]) {
                run.limits.insert("success_rate >= 0.99".to_owned(), place < broken);
            }
        }
        let decision = decided(&pairs);
        assert!(
            show::render(std::slice::from_ref(&decision), Format::Terminal)
                .contains(&format!("was not met in {head} of 12 runs of the head"))
        );
        decision.verdict
    };
    assert_eq!([with(1, 10), with(1, 7), with(3, 3)], [Verdict::Fail, Verdict::Inconclusive, Verdict::Pass]);
}
