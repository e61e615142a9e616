//! Limits that a scenario implies.

use super::*;

/// The faults of a run of which all nodes were affected from `from_s` until `to_s`, one after the other.
fn all_affected(from_s: f64, to_s: f64) -> (RunDirectory, Vec<Failover>) {
    let mut run = SyntheticRun::leader_kill().run();
    run.scenario.pass.limits.clear();
    let mut failovers = failover::analyse(&run);
    failovers[0].nodes = vec![1, 2, 3];
    (failovers[0].asked_s, failovers[0].healed_s) = (from_s, Some(to_s));
    for operation in run.history.operations.iter_mut().filter(|o| (from_s..to_s).contains(&o.due_s())) {
        operation.outcome = OutcomeKind::Unknown;
    }
    (run, failovers)
}

fn half_answered(run: &RunDirectory, failovers: &[Failover]) -> LimitReport {
    let reports = evaluate(run, failovers);
    reports.into_iter().find(|r| r.implied == Some(Implied::HalfAnswered)).unwrap()
}

#[test]
fn service_that_was_good_before_the_healing_is_not_recovered_from_it() {
    let run = SyntheticRun::leader_kill().run();
    let mut failovers = failover::analyse(&run);
    failovers[0].settle = Recover::Undecided { seen_ms: 100.0 };
    failovers[0].again = failover::Again::NotSeen;
    assert!(failovers[0].recover.ms().is_some());
    let reports = evaluate(&run, &failovers);
    let recovered = reports.iter().find(|r| r.implied == Some(Implied::Recovered)).unwrap();
    assert!(!recovered.holds && recovered.undecided && recovered.value == Some(0.0), "{recovered:?}");
}

#[test]
fn nobody_is_blamed_for_what_was_due_while_every_node_was_affected() {
    let (run, mut failovers) = all_affected(10.0, 40.0);
    let report = half_answered(&run, &failovers);
    assert!(
        report.holds && report.shown.contains("that waited while faults affected every node"),
        "{report:?}"
    );
    // One node was left, or could be reached.
    failovers[0].nodes.pop();
    assert!(!half_answered(&run, &failovers).holds);
    failovers[0].nodes.push(3);
    failovers[0].kind = "throttle".into();
    assert!(!half_answered(&run, &failovers).holds);
    // Of next to nothing no pass is made, and no failure if that was answered.
    let (run, failovers) = all_affected(6.0, 44.0);
    let report = half_answered(&run, &failovers);
    assert!(!report.holds && report.undecided, "{report:?}");
    let (run, failovers) = all_affected(0.0, 45.0);
    let report = half_answered(&run, &failovers);
    assert!(!report.holds && report.undecided, "{report:?}");
}

#[test]
fn a_fault_after_which_nobody_asked_is_none_to_be_recovered_from() {
    let run = SyntheticRun::leader_kill().run();
    let mut failovers = failover::analyse(&run);
    failovers[0].settle = Recover::Undecided { seen_ms: 100.0 };
    failovers[0].again = failover::Again::NobodyAsked;
    let recovered = |failovers: &[Failover]| {
        let reports = evaluate(&run, failovers);
        reports.into_iter().find(|r| r.implied == Some(Implied::Recovered)).unwrap()
    };
    let report = recovered(&failovers);
    assert!(report.holds && report.shown.ends_with("no requests followed 1 more"), "{report:?}");
    failovers[0].again = failover::Again::Answered;
    assert!(recovered(&failovers).holds);
}

#[test]
fn an_application_need_not_answer_while_its_database_is_cut_off() {
    let (run, mut failovers) = all_affected(10.0, 40.0);
    failovers[0].nodes = vec![loadgen_record::MemberKind::Service.number(0)];
    for (kind, holds) in [("partition", true), ("disk_full", true), ("throttle", false)] {
        failovers[0].kind = kind.into();
        assert_eq!(half_answered(&run, &failovers).holds, holds, "{kind}");
    }
}
