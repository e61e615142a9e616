//! What a load test tolerates if its scenario says nothing.

use evaluation_synthetic::load_test::LoadTest;
use loadgen_record::read::RunDirectory;

use crate::{assessment::assess, verdict::Verdict};

/// Twenty seconds, in which this share of the requests is refused from some time on.
fn refusing(share: f64, from_s: u32, test: LoadTest) -> RunDirectory {
    let starts = (5 * from_s..100).map(|fifth| f64::from(fifth) / 5.0);
    let refusals = starts.map(|at_s| (at_s, at_s + share / 5.0)).collect();
    let folder = tempfile::tempdir().unwrap();
    LoadTest { rate: 1000, seconds: 20, refusals, ..test }.write(folder.path());
    RunDirectory::open(folder.path()).unwrap()
}

fn verdict(run: &RunDirectory) -> Verdict {
    assess(run).judgement.verdict
}

#[test]
fn errors_without_a_fault_fail_unless_they_are_few_or_allowed() {
    let mut run = refusing(0.05, 0, LoadTest::default());
    assert!(assess(&run).judgement.reasons[0].starts_with("too many requests failed"));
    assert_eq!(verdict(&run), Verdict::Fail);
    assert_eq!(verdict(&refusing(0.01, 0, LoadTest::default())), Verdict::Pass);
    let limited = LoadTest { limits: vec!["success_rate >= 90%"], ..LoadTest::default() };
    assert_eq!(verdict(&refusing(0.05, 0, limited)), Verdict::Pass);
    let others = LoadTest { limits: vec!["item.success_rate >= 50%", "ok >= 1"], ..LoadTest::default() };
    assert_eq!(verdict(&refusing(0.05, 0, others)), Verdict::Fail);
    run.scenario.load.stages[0].rate_from = 1.0;
    assert_eq!(verdict(&run), Verdict::Fail, "a sweep does not overload at its lowest rates");
    let mut sweep = refusing(0.05, 10, LoadTest::default());
    assert_eq!(verdict(&sweep), Verdict::Fail);
    sweep.scenario.load.stages[0].rate_from = 1.0;
    assert_eq!(verdict(&sweep), Verdict::Pass, "a sweep may overload on purpose");
}

#[test]
fn errors_that_begin_with_a_fault_and_last_fail() {
    let killed = || LoadTest { faults: vec![(5.0, 6.0)], ..LoadTest::default() };
    let assessment = assess(&refusing(0.25, 6, killed()));
    assert!(assessment.failures().any(|finding| finding.signature() == "not_recovered/recovered"));
    assert_eq!(verdict(&refusing(0.25, 0, killed())), Verdict::Pass, "they were there before");
    assert_eq!(verdict(&refusing(0.05, 6, killed())), Verdict::Pass, "they are within the tolerance");
}

#[test]
fn lasting_errors_are_only_blamed_on_a_fault_if_a_control_does_not_have_them() {
    let mut run = refusing(0.25, 6, LoadTest { faults: vec![(5.0, 6.0)], ..LoadTest::default() });
    for (share, expected) in [(0.0, Verdict::Fail), (0.25, Verdict::Pass), (1.0, Verdict::Inconclusive)] {
        run.control = Some(Ok(refusing(share, 6, LoadTest::default()).into()));
        assert_eq!(verdict(&run), expected, "{share}");
    }
    run.control = Some(Ok(refusing(0.25, 0, LoadTest::default()).into()));
    assert_eq!(verdict(&run), Verdict::Fail, "that control has inherited the damage");
    run.control = Some(Err("there is no copy".to_owned()));
    assert_eq!(verdict(&run), Verdict::Inconclusive);
}

#[test]
fn a_ramp_before_the_fault_does_not_raise_the_tolerance() {
    let mut run = refusing(0.25, 6, LoadTest { faults: vec![(5.0, 6.0)], ..LoadTest::default() });
    let (stages, second) = (&mut run.scenario.load.stages, std::time::Duration::from_secs(1));
    stages[0].length -= second;
    stages.insert(0, loadgen_scenario::Stage { length: second, rate_from: 1.0, ..stages[0] });
    assert_eq!(verdict(&run), Verdict::Fail);
}
