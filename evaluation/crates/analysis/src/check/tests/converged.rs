use super::*;

#[test]
fn nodes_that_differ_have_not_converged() {
    let hash = Script::default().reports(0, |run| node(run, 1).hash = [8; 32]);
    assert!(failure(&hash, HistoryCheck::Converged)[0].contains("log index 1000"));
    let behind = Script::default().reports(0, |run| node(run, 2).applied = 998);
    assert!(failure(&behind, HistoryCheck::Converged)[0].contains("n3 up to 998"));
}

#[test]
fn nodes_of_a_cluster_to_which_others_write_differ_and_may_be_equal() {
    let others = |change: fn(&mut RunDirectory)| {
        let reports = Script::default().reports(0, |run| {
            run.manifest.driver = "existing".into();
            change(run);
        });
        result(&reports, HistoryCheck::Converged).clone()
    };
    let behind = others(|run| node(run, 2).applied = 998);
    let CheckResult::Inconclusive { reason } = &behind else { panic!("{behind:?}") };
    assert!(reason.contains("others wrote"), "{reason}");
    // At one index there is no excuse.
    assert_eq!(others(|run| node(run, 1).hash = [8; 32]).name(), "fail");
}
