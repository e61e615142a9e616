use loadgen_calls::{Access, Protocol};

use super::*;
use crate::hunt::calls::{CallCoverage, CallPoints};

/// Six calls, and two more once a call of the worker has been refused.
fn calls(faults: &[Fault]) -> Vec<CallCount> {
    let row = |caller: &str, callee: &str, name: &str, access| CallCount {
        caller: caller.into(),
        callee: callee.into(),
        name: name.into(),
        protocol: if callee == "db" { Protocol::Postgres } else { Protocol::Http },
        access,
        count: 100_000,
        ..CallCount::default()
    };
    let mut rows = vec![
        row("clients", "app", "POST /orders/*", Access::Commit),
        row("app", "db", "BEGIN", Access::Session),
        row("app", "db", "SELECT items", Access::Read),
        row("app", "db", "COMMIT", Access::Commit),
        row("worker", "db", "DELETE jobs", Access::Commit),
        row("worker", "app", "POST /charges/*", Access::Commit),
    ];
    if let last_fault @ Some(_) = faults.iter().position(|fault| fault.kind.rejects_call()) {
        rows.extend(["INSERT refunds", "UPDATE refunds"].map(|name| CallCount {
            count: 1,
            during_faults: 1,
            last_fault,
            ..row("worker", "db", name, Access::Commit)
        }));
    }
    rows
}

fn at_calls(runs: &[Scenario]) -> Vec<String> {
    faults(runs).filter(|fault| fault.kind.crash_point().call().is_some()).map(describe).collect()
}

#[test]
fn commits_come_first_and_a_call_that_follows_an_error_gets_its_cause() {
    let (runs, summary) = play_with(APPLICATION, "--time-limit 5m", calls, correct);
    let all = at_calls(&runs);
    let first = Vec::from_iter(Fault::trials(&runs[0].faults).next().unwrap().iter().map(describe));
    assert!(first.contains(&"reset_call at the reply to `app -> db: COMMIT`".to_owned()), "{first:#?}");
    let has_refund = |trial: &&[Fault]| trial.iter().any(|fault| describe(fault).contains("refunds"));
    let with_refund = runs.iter().flat_map(|run| Fault::trials(&run.faults)).find(has_refund).unwrap();
    assert!(with_refund.iter().any(|fault| fault.kind.rejects_call()), "{all:#?}");
    let mut points = CallPoints::default();
    let faults = &with_refund[with_refund.len() - 1..];
    let record = TrialRecord { faults: 1, ended_s: 9.0, ..TrialRecord::default() };
    let refunds = calls(with_refund).split_off(6);
    points.learn(&Status { trial: record, calls: refunds, ..Status::default() }, faults, true);
    let apart = trial::split(with_refund, &points).unwrap();
    assert!(
        Fault::trials(&apart).count() == 2 && Fault::trials(&apart).all(|trial| trial.len() > 1),
        "{apart:#?}"
    );
    assert!(all.iter().any(|one| one.starts_with("kill of n1 at")), "one replica at a time");
    assert!(summary.to_string().contains("14 of 14 call points"), "{summary}");
}

#[test]
fn a_pass_needs_no_write_broken_that_only_came_before_the_first_fault() {
    let (mut points, mut coverage) = (CallPoints::default(), CallCoverage::default());
    for (faults, began_s, now_s) in [(0, 0.0, 9.0), (1, 10.0, 20.0)] {
        let last_s = |row: &CallCount| if row.name == "DELETE jobs" { 2.0 } else { now_s };
        let calls =
            Vec::from_iter(calls(&[]).into_iter().map(|row| CallCount { last_s: last_s(&row), ..row }));
        let trial = TrialRecord { faults, began_s, ended_s: now_s, ..TrialRecord::default() };
        points.learn(&Status { trial, calls, ..Status::default() }, &[], false);
    }
    coverage.update(points.0.iter(), true);
    assert_eq!(coverage.unbroken_writes(), ["app -> db: COMMIT", "worker -> app: POST /charges/*"]);
}

#[test]
fn a_request_is_rejected_before_any_reply_is_lost() {
    let all = at_calls(&play_with(APPLICATION, "--time-limit 2m", calls, correct).0);
    let charges = Vec::from_iter(all.iter().filter(|one| one.contains("POST /charges")));
    assert!(charges[..2].iter().all(|one| one.starts_with("reject_call")), "{all:#?}");
}

#[test]
fn many_calls_leave_time_for_the_other_faults_that_a_pass_requires() {
    let many = |_: &[Fault]| {
        (0..60).map(|n| CallCount { name: format!("INSERT t{n}"), ..calls(&[]).remove(3) }).collect()
    };
    let (_, summary) = play_with(APPLICATION, "--time-limit 2m", many, correct);
    assert_eq!(summary.verdict(), (Verdict::Pass, None));
}

#[test]
fn each_call_point_belongs_to_one_shard() {
    let points = |shard: &str| {
        let (runs, summary) =
            play_with(APPLICATION, &format!("--time-limit 3m --shard {shard}"), |_| calls(&[]), correct);
        assert_eq!(summary.verdict(), (Verdict::Pass, None));
        BTreeSet::from_iter(faults(&runs).filter_map(|fault| fault.kind.crash_point().call()))
    };
    let [first, second, all] = ["1/2", "2/2", "1/1"].map(points);
    assert!(first.is_disjoint(&second) && !first.is_empty() && !second.is_empty());
    assert_eq!((&first | &second, 10), (all.clone(), all.len()));
}

#[test]
fn a_shared_trial_is_narrowed_down_and_the_other_calls_are_still_tried() {
    const BUG: &str = "reset_call at the reply to `app -> db: COMMIT`";
    let (runs, summary) = play_with(APPLICATION, "--time-limit 4m --keep-going", calls, |run, outcome| {
        if Fault::trials(&run.faults)
            .next_back()
            .is_some_and(|last| last.iter().any(|fault| describe(fault) == BUG))
        {
            outcome.findings.push(Finding { trial: Some(outcome.trials.len() - 1), ..Finding::default() });
        }
    });
    assert_eq!(Vec::from_iter(summary.findings.all.iter().map(|entry| entry.trial.as_deref())), [Some(BUG)]);
    assert!(at_calls(&runs[2..]).iter().take(12).any(|one| one.contains("worker -> db")));
}

#[test]
fn options_and_targets_restrict_the_faults_at_calls() {
    let spared = APPLICATION.replace("ports.", "targets = ['worker'], ports.");
    let all = at_calls(&play_with(&spared, "--only kill,hold_call", calls, correct).0);
    let is_allowed = |one: &String| {
        one.contains("`worker ->") && (one.starts_with("kill of worker") || one.starts_with("hold_call"))
    };
    assert!(all.len() > 4 && all.iter().all(is_allowed), "{all:#?}");
}
