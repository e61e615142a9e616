//! What still works does not hide what does not.

use std::ops::Range;

use evaluation_synthetic::machine::{limit, plan, plan_with_fault};

use super::*;

/// Lets the grants time out that are due in some time. They are a tenth of the load.
fn lose_grants(run: &mut RunDirectory, during: Range<f64>) {
    let grants = run.history.operations.iter_mut().filter(|o| o.kind == OperationKind::Grant);
    for grant in grants.filter(|grant| during.contains(&grant.due_s())) {
        *grant = grant.at(grant.sent_ns(), Some(grant.due_ns + 2_000_000_000));
        grant.outcome = OutcomeKind::Unknown;
    }
}

/// The report of the limit whose text contains these words.
fn report(run: &RunDirectory, words: &str) -> (&'static str, String) {
    let reports = evaluate(run, &failover::analyse(run));
    let report = reports.into_iter().find(|report| report.text.contains(words)).unwrap();
    (outcome(&report), report.shown)
}

#[test]
fn the_figures_of_a_fault_are_those_of_the_worst_kind_even_if_it_bites_late() {
    for from_s in [10.0, 11.5] {
        let mut run = plan_with_fault(&[]).run();
        lose_grants(&mut run, from_s..12.8);
        let lost = run.measured().filter(|o| o.outcome != OutcomeKind::Ok).count() as u64;
        let fault = failover::analyse(&run).remove(0);
        let outage = if from_s == 10.0 { &fault.unavailable } else { fault.later_outage().unwrap() };
        assert_eq!((outage.operation, fault.lost_work), (Some(OperationKind::Grant.into()), lost));
        assert!(outage.at_least_ms() > (12.6 - from_s) * 1e3, "{fault:#?}");
        assert!(fault.recover.ms().unwrap() >= 2_700.0, "{fault:#?}");
    }
}

#[test]
fn a_rare_request_that_was_last_sent_during_a_fault_does_not_deny_recovery() {
    use loadgen_scenario::OperationId;
    for (names, passes) in [(200, true), (2, false)] {
        let mut run = plan_with_fault(&[]).run();
        lose_grants(&mut run, 10.0..11.0);
        run.scenario.load.mix = (0..names).map(|index| (OperationId::own(index), 1)).collect();
        for (index, operation) in run.history.operations.iter_mut().enumerate() {
            operation.kind = OperationId::own(1 + index % (names - 1));
        }
        let lost = run.history.operations.iter_mut().find(|o| o.outcome == OutcomeKind::Unknown);
        lost.unwrap().kind = OperationId::own(0);
        let reports = evaluate(&run, &failover::analyse(&run));
        assert_eq!(
            reports.iter().filter(|report| report.implied.is_some()).all(|report| report.holds),
            passes,
            "{reports:#?}"
        );
    }
}

#[test]
fn work_that_is_lost_soon_after_the_healing_belongs_to_the_fault() {
    let mut run = plan_with_fault(&[]).run();
    lose_grants(&mut run, 16.0..17.0);
    limit(&mut run, &["fault[*].lost_work == 0"]);
    assert_eq!(report(&run, "lost_work").0, "fail");
}

#[test]
fn half_of_each_kind_must_be_answered_whatever_the_scenario_demands_of_all() {
    let mut run = plan(&[]).run();
    lose_grants(&mut run, 1.0..15.0);
    limit(&mut run, &["success_rate >= 0.9"]);
    assert_eq!(report(&run, "success_rate >= 0.9").0, "pass");
    let (verdict, shown) = report(&run, "success_rate >= 0.5");
    assert!(verdict == "fail" && shown.contains("for grant"), "{shown}");
    lose_grants(&mut run, 0.0..20.0);
    assert_eq!(report(&run, "every stage"), ("fail", "no grant in stage 1".to_owned()));
}

#[test]
fn a_kind_that_is_never_answered_again_fails_unless_the_load_ends_too_soon() {
    let ended = |plan: SyntheticRun, from_s: f64| {
        let mut run = plan.run();
        lose_grants(&mut run, from_s..20.0);
        report(&run, "at the end").0
    };
    assert_eq!(ended(plan_with_fault(&[]), 20.0), "pass");
    assert_eq!(ended(plan_with_fault(&[]), 15.0), "fail", "although it was good after the healing");
    assert_eq!(ended(plan(&[]), 15.0), "fail", "without a fault");
    assert_eq!(ended(plan_with_fault(&[]), 18.5), "inconclusive");
    let never_healed = |nodes: &[u64]| {
        let mut plan = plan_with_fault(&[]);
        plan.events.truncate(1);
        let kill =
            |node: &u64| evaluation_synthetic::fault_event(loadgen_record::EventKind::Fault, 0, *node, 10.0);
        plan.events.extend(nodes.iter().map(kill));
        ended(plan, 10.0)
    };
    assert_eq!(never_healed(&[1]), "fail", "a majority was left");
    assert_eq!(never_healed(&[1, 2]), "inconclusive");
}

#[test]
fn an_operation_that_timed_out_waited_at_least_its_timeout() {
    let mut run = plan(&[]).run();
    lose_grants(&mut run, 5.0..7.0);
    limit(&mut run, &["grant.p99 < 50ms", "max < 3s", "grant.p50 < 40ms"]);
    let (verdict, shown) = report(&run, "grant.p99");
    assert!(verdict == "fail" && shown.starts_with("at least 2.0 s"), "{shown}");
    assert_eq!([report(&run, "max").0, report(&run, "p50").0], ["inconclusive", "pass"]);
}

#[test]
fn a_harmless_fault_does_not_take_over_the_outage_of_one_that_is_still_active() {
    use loadgen_record::EventKind::{Fault, Heal};
    let mut plan = plan_with_fault(&[]);
    let event = evaluation_synthetic::fault_event;
    plan.faults.push(fault(11, Target::node(3)));
    plan.events.truncate(2);
    plan.events.extend([event(Fault, 1, 3, 11.2), event(Heal, 1, 3, 11.5), event(Heal, 0, 1, 17.0)]);
    let mut run = plan.run();
    lose_grants(&mut run, 14.0..16.5);
    let first = failover::analyse(&run).remove(0);
    assert!(first.lost_work > 30 && first.later_outage().unwrap().at_least_ms() > 2_000.0, "{first:#?}");
}

#[test]
fn an_outage_until_just_before_the_end_shows_no_recovery() {
    let ended = |until_s: f64| report(&plan_with_fault(&[(10.0, until_s)]).run(), "at the end").0;
    assert_eq!([ended(18.0), ended(19.4)], ["pass", "inconclusive"]);
}

#[test]
fn a_run_that_ended_early_had_no_time_to_reach_a_count() {
    let mut run = plan(&[]).run();
    limit(&mut run, &["ok >= 5000", "ok < 10"]);
    assert_eq!(report(&run, "ok >=").0, "fail");
    evaluation_synthetic::stop(&mut run);
    assert_eq!([report(&run, "ok >=").0, report(&run, "ok <").0], ["inconclusive", "fail"]);
}
