use evaluation_analysis::assessment::assess;
use evaluation_synthetic::SyntheticRun;
use loadgen_record::evidence::{Evidence, EvidenceRow, finding};

use super::*;

#[track_caller]
fn assert_summary(run: &RunDirectory, start: &str, parts: &[&str]) {
    let text = render(run, &assess(run), Path::new("report.html"), Detail::Brief);
    assert!(text.starts_with(start) && text.contains("\n\nplot:   figures/"), "{text}");
    assert!(text.ends_with(".png\ntable:  summary.csv\nreport: report.html\n"), "{text}");
    // The headline stays one line, for scripts.
    assert!(
        text.lines().count() <= 24 && text.lines().skip(1).all(|line| line.chars().count() <= WIDTH),
        "{text}"
    );
    assert!(!text.contains("examined"), "{text}");
    for part in parts {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
fn a_pass_names_the_fault_and_its_downtime() {
    assert_summary(
        &SyntheticRun::leader_kill().run(),
        "pass: leader killed, 12 requests lost, recovered after 432 to 602 ms, 351 to 354 ms of downtime, no data lost\n\n  requests   ",
        &[
            "  failover   n2 killed at 15.0 s; ",
            "elected after 298 to 300 ms",
            "downtime 351 to 354 ms (noise: ",
            " had nothing to check in this load\n",
        ],
    );
}

#[test]
fn a_failure_says_what_went_wrong_and_gives_an_example() {
    let mut run = SyntheticRun::leader_kill().run();
    run.readback.as_mut().unwrap().nodes[0].images.clear();
    run.scenario.pass.limits[0].value = 1.0;
    assert_summary(
        &run,
        "fail: 3,420 violations of no_lost_ack: n1 ",
        &[
            "  reason     stored data differs from acknowledged writes (check no_lost_ack: ",
            "  violation  n1 does not hold image",
            ", 1 not met\n",
        ],
    );
}

#[test]
fn an_inconclusive_run_is_not_mistaken_for_a_failure() {
    let mut run = SyntheticRun::leader_kill().run();
    run.manifest.complete = false;
    run.manifest.interrupted = Some("Ctrl-C".into());
    assert_summary(&run, "inconclusive: the run is not complete: Ctrl-C\n", &["no check or limit failed"]);
}

#[test]
fn the_full_summary_lists_every_fault_check_and_limit() {
    let run = SyntheticRun::many_kills(5).run();
    let assessment = assess(&run);
    let text = render(&run, &assessment, Path::new("report.html"), Detail::Full);
    assert_eq!(text.matches(" killed at ").count(), 5, "{text}");
    assert_eq!(text.matches("examined").count(), assessment.checks.len(), "{text}");
    assert!(assessment.limits.iter().all(|limit| text.contains(&limit.text)), "{text}");
}

#[test]
fn lines_break_after_clauses_and_never_inside_words() {
    assert_eq!(wrap("5 µs late; it gave up", 16), ["5 µs late;", "  it gave up"]);
    assert_eq!(wrap("see /a/very/long/path now", 8), ["see", "  /a/very/long/path", "  now"]);
}

#[test]
fn a_fault_without_effect_is_inconclusive_but_hides_no_violation() {
    let mut run = SyntheticRun::leader_kill().run();
    run.evidence = Evidence::new(vec![EvidenceRow {
        fault: 0,
        kind: "kill".into(),
        node: 2,
        name: "db".into(),
        what: finding::NO_EFFECT.into(),
        amount: None,
        subject: Some("the remedy".into()),
    }]);
    let evidence = ["  evidence   kill of db: no effect\n"];
    assert_summary(&run, "inconclusive: fault 0 (kill of db) touched nothing: the remedy\n", &evidence);
    run.readback.as_mut().unwrap().nodes[0].images.clear();
    assert_summary(&run, "fail: ", &evidence);
}

#[test]
fn a_failure_says_how_many_failed_requests_were_in_the_warm_up() {
    let mut run = SyntheticRun::leader_kill().run();
    run.scenario.pass.limits[0].value = 1.0;
    let phases = run.phases();
    let early = run.history.operations.iter_mut().find(|operation| operation.due_s() > 1.0).unwrap();
    assert!(phases.is_warmup(early.due_s()));
    early.outcome = loadgen_scenario::OutcomeKind::Failed;
    assert_summary(&run, "fail: ", &["1 of the failed requests were in the warm-up"]);
}
