//! What could not be seen in runs of the head.

use super::*;

#[test]
fn what_can_only_be_seen_of_the_base_may_have_regressed() {
    let reason = "check no_lost_ack could not be completed";
    let blind_in = |base: usize, head: usize| {
        let mut pairs = pairs(12, |_, _| vec![(SEAL, 4.0)]);
        for (side, count) in [base, head].into_iter().enumerate() {
            let runs = pairs.iter_mut().take(count).map(|pair| &mut pair[side]);
            runs.for_each(|run| run.blind = BTreeSet::from([reason.to_owned()]));
        }
        decided(&pairs)
    };
    let some = blind_in(0, 2);
    assert_eq!(some.verdict, Verdict::Inconclusive);
    assert_eq!(some.reasons, [format!("{reason} in 2 of 12 runs of the head, and in 0 of the base")]);
    assert_eq!(blind_in(1, 12).verdict, Verdict::Inconclusive);
    assert_eq!(blind_in(2, 3).verdict, Verdict::Pass, "that is chance");
    assert_eq!(blind_in(12, 12).verdict, Verdict::Pass, "nothing has changed");
}

#[test]
fn a_run_tells_what_it_does_not_show() {
    let blind = |run: &_| Run::of("somewhere".as_ref(), run, &assess(run)).blind;
    let mut run = SyntheticRun::leader_kill().run();
    assert_eq!(blind(&run), BTreeSet::new());
    run.readback = None;
    assert!(blind(&run).contains("check no_lost_ack could not be completed"), "{:?}", blind(&run));
    let mut run = SyntheticRun::leader_kill().run();
    let operation = &mut run.history.operations[5_000];
    let [sent_ns, done_ns] = [2, 3].map(|later_s| Some(operation.due_ns + later_s * 1_000_000_000));
    *operation = operation.at(sent_ns, done_ns);
    assert!(blind(&run).contains("the load generator was late"), "{:?}", blind(&run));
}
