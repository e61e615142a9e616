//! Runs that others have disturbed, and those that nobody can disturb.

use super::*;

#[test]
fn what_was_measured_on_a_disturbed_machine_decides_nothing_and_lost_work_does() {
    let same = pairs(12, |_, _| vec![(SEAL, 4.0)]);
    let mut slower = pairs(12, |_, is_head| vec![(SEAL, if is_head { 8.0 } else { 4.0 })]);
    for pairs in [&same, &slower] {
        let decision = decide_while(pairs, Some("others took 30 %")).unwrap();
        assert_eq!(decision.verdict, Verdict::Inconclusive);
        assert_eq!(decision.reasons[0], "others took 30 %");
    }
    slower[0][1].violations = vec!["no_lost_ack: 1".to_owned()];
    assert_eq!(decide_while(&slower, Some("others took 30 %")).unwrap().verdict, Verdict::Fail);
}

#[test]
fn simulated_runs_with_other_seeds_are_exact_and_need_no_turns() {
    // So many messages more with each seed, in the base's run and in the head's.
    let with = |more: fn(usize) -> f64| {
        let mut pairs = pairs(12, |run, is_head| {
            let messages = 3.0 + (run / 2) as f64 * 0.01;
            vec![(Metric::Messages, if is_head { messages + more(run / 2) } else { messages })]
        });
        for (seed, pair) in pairs.iter_mut().enumerate() {
            for run in pair {
                // Within one second.
                run.started = "0001".to_owned();
                run.facts.insert("the driver".to_owned(), "simulated".to_owned());
                run.facts.insert("seed".to_owned(), seed.to_string());
            }
        }
        decided(&pairs)
    };
    assert_eq!(with(|_| 0.0).verdict, Verdict::Pass);
    let decision = with(|_| 0.02);
    assert_eq!((decision.verdict, decision.rows[0].limit), (Verdict::Fail, 0.0), "{:?}", decision.reasons);
    let here_and_there = with(|seed| if seed.is_multiple_of(2) { 0.02 } else { -0.02 });
    assert_eq!(here_and_there.verdict, Verdict::Pass, "{:?}", here_and_there.reasons);
}
