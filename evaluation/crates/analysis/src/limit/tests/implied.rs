//! Limits that a scenario implies.

use loadgen_record::{EventKind, MemberKind};

use super::*;

/// A run in which this fault affects these members in some time, and nothing is answered then.
fn affected(kind: &str, members: &[u64], from_s: f64, to_s: f64) -> RunDirectory {
    let mut run = SyntheticRun::leader_kill().run();
    run.scenario.pass.limits.clear();
    let events =
        [(EventKind::Fault, from_s), (EventKind::Heal, to_s)].into_iter().flat_map(|(event, at_s)| {
            members.iter().map(move |member| loadgen_record::Event {
                detail: kind.to_owned(),
                ..evaluation_synthetic::fault_event(event, 0, *member, at_s)
            })
        });
    run.events = events.collect();
    for operation in run.history.operations.iter_mut().filter(|o| (from_s..to_s).contains(&o.due_s())) {
        operation.outcome = OutcomeKind::Unknown;
    }
    run
}

fn implied(run: &RunDirectory, implied: Implied) -> LimitReport {
    evaluate(run, &[]).into_iter().find(|report| report.implied == Some(implied)).unwrap()
}

#[test]
fn service_that_was_good_before_the_healing_is_not_recovered_from_it() {
    let mut run = affected("kill", &[1], 43.0, 44.5);
    for operation in run.history.operations.iter_mut().filter(|o| o.due_s() > 43.0) {
        operation.outcome = if operation.due_s() < 44.5 { OutcomeKind::Ok } else { OutcomeKind::Failed };
    }
    assert_eq!(outcome(&implied(&run, Implied::Recovered)), "inconclusive");
}

#[test]
fn nobody_is_blamed_for_what_was_due_without_a_majority() {
    let half_answered = |run| implied(&run, Implied::HalfAnswered);
    let report = half_answered(affected("kill", &[1, 2], 10.0, 40.0));
    assert!(report.holds && report.shown.contains("for which faults left too few members"), "{report:?}");
    assert_eq!(outcome(&half_answered(affected("kill", &[1], 10.0, 40.0))), "fail");
    assert_eq!(outcome(&half_answered(affected("throttle", &[1, 2, 3], 10.0, 40.0))), "fail");
    // Of next to nothing no pass is made, and no failure if that was answered.
    assert_eq!(outcome(&half_answered(affected("kill", &[1, 2, 3], 5.5, 44.0))), "inconclusive");
    assert_eq!(outcome(&half_answered(affected("kill", &[1, 2, 3], 0.0, 45.0))), "inconclusive");
}

#[test]
fn a_fault_after_which_nobody_asked_is_none_to_be_recovered_from() {
    let mut run = affected("kill", &[1], 41.0, 42.0);
    run.history.operations.retain(|o| o.due_s() < 40.0);
    assert!(implied(&run, Implied::Recovered).holds);
}

#[test]
fn an_application_need_not_answer_while_its_database_is_cut_off() {
    for (kind, holds) in [("partition", true), ("disk_full", true), ("throttle", false)] {
        let run = affected(kind, &[MemberKind::Service.number(0)], 10.0, 40.0);
        assert_eq!(implied(&run, Implied::HalfAnswered).holds, holds, "{kind}");
    }
}
