//! The verdicts of whole runs.

use evaluation_synthetic::SyntheticRun;
use loadgen_record::{Readback, read::RunDirectory};
use loadgen_scenario::Implied;

use crate::{
    assessment::assess,
    verdict::{Judgement, Verdict},
};

fn verdict(change: impl FnOnce(&mut RunDirectory)) -> Judgement {
    let mut run = SyntheticRun::leader_kill().run();
    change(&mut run);
    assess(&run).judgement
}

#[test]
fn all_well_is_a_pass() {
    let judgement = verdict(|_| {});
    assert_eq!(judgement.verdict, Verdict::Pass, "{judgement:?}");
    assert!(judgement.reasons.is_empty());
}

#[test]
fn a_limit_that_does_not_hold_fails_by_name() {
    let judgement = verdict(|run| run.scenario.pass.limits[0].value = 1.0);
    assert_eq!(judgement.verdict, Verdict::Fail);
    assert!(judgement.reasons[0].contains("fault[*].downtime <= 1s"), "{judgement:?}");
}

#[test]
fn a_violation_fails_even_where_the_scenario_does_not_ask() {
    let judgement = verdict(|run| {
        run.scenario.pass.history.clear();
        run.readback.as_mut().unwrap().nodes[0].images.clear();
    });
    assert_eq!(judgement.verdict, Verdict::Fail);
}

#[test]
fn what_cannot_be_seen_is_inconclusive_unless_something_fails() {
    let silent = |run: &mut RunDirectory| run.readback = None;
    assert_eq!(verdict(silent).verdict, Verdict::Inconclusive);
    let unasked = verdict(|run| {
        silent(run);
        run.scenario.pass.history.clear();
    });
    assert_eq!(unasked.verdict, Verdict::Pass);
    let both = verdict(|run| {
        silent(run);
        run.scenario.pass.limits[0].value = 1.0;
    });
    assert_eq!(both.verdict, Verdict::Fail);
    let cut = verdict(|run| {
        run.manifest.complete = false;
        run.manifest.interrupted = Some("Ctrl-C".into());
    });
    assert_eq!(cut.verdict, Verdict::Inconclusive);
    let [run, checks] = &cut.reasons[..] else { panic!("{cut:#?}") };
    assert!(checks.starts_with("9 checks could not be completed (no_lost_ack, "), "{checks}");
    assert_eq!(run, "the run is not complete: Ctrl-C");
}

#[test]
fn a_missing_certificate_is_told_once_and_not_for_every_check() {
    let judgement = verdict(|run| {
        let silent = (1..=3).map(|node| (node, Readback::OPERATORS_ONLY.to_owned())).collect();
        run.readback = Some(Readback { nodes: Vec::new(), silent });
    });
    assert_eq!(judgement.verdict, Verdict::Inconclusive);
    let [reason] = &judgement.reasons[..] else { panic!("{judgement:#?}") };
    assert!(reason.contains("no_lost_ack") && reason.ends_with("add --operator DIR"), "{reason}");
}

#[test]
fn an_early_end_breaks_no_limit_of_a_fault_that_it_cut_off() {
    // Ended a moment after the leader died: nobody was answered since, nobody is elected yet.
    let ended_at = |end_s: f64| {
        verdict(move |run| {
            run.manifest.complete = false;
            run.manifest.interrupted = Some("Ctrl-C".into());
            run.history.operations.retain(|o| o.due_s() < end_s);
            run.events.truncate(2);
            let limit = |figure| loadgen_scenario::Limit {
                text: format!("{figure:?}"),
                metric: loadgen_scenario::Metric::Fault { index: None, figure },
                ..run.scenario.pass.limits[0].clone()
            };
            use loadgen_scenario::FailoverFigure::{Elect, LostWork, Recover};
            let more = [Elect, Recover, LostWork].map(limit);
            run.scenario.pass.limits.truncate(1);
            run.scenario.pass.limits.extend(more);
        })
    };
    let judgement = ended_at(15.1);
    assert_eq!(judgement.verdict, Verdict::Inconclusive, "{judgement:#?}");
    let unseen = judgement.reasons.iter().filter(|r| r.contains("could not be decided")).count();
    assert_eq!(unseen, 4, "{judgement:#?}");
    // Before the fault was injected.
    let judgement = verdict(|run| {
        run.manifest.complete = false;
        run.manifest.interrupted = Some("Ctrl-C".into());
        run.history.operations.retain(|o| o.due_s() < 10.0);
        run.events.truncate(1);
    });
    assert_eq!(judgement.verdict, Verdict::Inconclusive, "{judgement:#?}");
    // What was too long already when the run was ended is too long.
    let judgement = verdict(|run| {
        run.manifest.interrupted = Some("Ctrl-C".into());
        run.scenario.pass.limits[0].value = 50.0;
        run.history.operations.retain(|o| o.due_s() < 15.1);
    });
    assert_eq!(judgement.verdict, Verdict::Fail, "{judgement:#?}");
}

#[test]
fn a_fault_that_was_never_injected_proves_nothing() {
    let judgement = verdict(|run| {
        run.events.clear();
        run.scenario.pass.limits.clear();
    });
    assert_eq!(judgement.verdict, Verdict::Inconclusive);
    assert_eq!(judgement.reasons, ["fault 0 of the scenario (kill of leader at 15 s) was never injected"]);
}

/// Nobody is served from 6 s on but one in fifty.
fn nearly_dead() -> RunDirectory {
    let mut run = SyntheticRun::leader_kill().run();
    run.scenario.pass.limits.clear();
    run.scenario.pass.history.clear();
    for (place, operation) in run.history.operations.iter_mut().enumerate() {
        if operation.due_s() > 6.0 && place % 50 != 0 {
            operation.outcome = loadgen_scenario::OutcomeKind::Failed;
        }
    }
    run
}

#[test]
fn a_run_in_which_nearly_nothing_was_answered_is_no_pass() {
    let judgement = assess(&nearly_dead()).judgement;
    assert_eq!(judgement.verdict, Verdict::Fail, "{judgement:#?}");
    assert!(judgement.reasons.iter().any(|r| r.contains("success_rate >= 0.5")), "{judgement:#?}");
    // Unless the scenario says so in so many words.
    let mut asked = nearly_dead();
    asked.scenario.pass.implied.retain(|one| *one != Implied::HalfAnswered && *one != Implied::Recovered);
    assert_eq!(assess(&asked).judgement.verdict, Verdict::Pass, "{:#?}", assess(&asked).judgement);
}

#[test]
fn a_fault_that_stands_until_the_load_is_over_breaks_no_implied_limit() {
    let healed_at = |at_s: f64| {
        let mut plan = SyntheticRun::leader_kill();
        plan.outages.truncate(1);
        let heal = plan.events.last_mut().unwrap();
        (heal.invoked_s, heal.completed_s) = (at_s, at_s);
        assess(&plan.run())
    };
    let assessment = healed_at(45.5);
    assert_eq!(assessment.judgement.verdict, Verdict::Pass, "{:#?}", assessment.judgement);
    // Where nobody was served while it stood, nothing is known.
    let mut plan = SyntheticRun::leader_kill();
    plan.events.last_mut().unwrap().completed_s = 45.5;
    plan.outages = vec![(42.0, 1e6)];
    (plan.events[1].invoked_s, plan.events[1].completed_s) = (42.0, 42.0);
    plan.give_up_one_in = 1;
    let mut run = plan.run();
    run.scenario.pass.limits.clear();
    let judgement = assess(&run).judgement;
    assert_eq!(judgement.verdict, Verdict::Inconclusive, "{judgement:#?}");
}

#[test]
fn a_stage_in_which_nobody_was_answered_is_no_pass() {
    let judgement = verdict(|run| {
        run.scenario.pass.limits.clear();
        for operation in run.history.operations.iter_mut().filter(|o| (0.0..5.0).contains(&o.due_s())) {
            operation.outcome = loadgen_scenario::OutcomeKind::Unknown;
        }
    });
    assert_eq!(judgement.verdict, Verdict::Fail, "{judgement:#?}");
    assert!(judgement.reasons[0].contains("every stage") && judgement.reasons[0].contains("stage 1"));
}

#[test]
fn a_stage_that_had_just_begun_when_the_run_was_ended_proves_nothing() {
    let ended = |interrupted: bool| {
        verdict(move |run| {
            run.scenario.pass.limits.clear();
            run.events.clear();
            run.scenario.faults.clear();
            run.manifest.interrupted = interrupted.then(|| "Ctrl-C".into());
            run.history.operations.retain(|o| o.due_s() < 5.02);
            for operation in run.history.operations.iter_mut().filter(|o| o.due_s() >= 5.0) {
                operation.outcome = loadgen_scenario::OutcomeKind::Unknown;
            }
            run.scenario.pass.implied.retain(|one| *one == Implied::EveryStage);
        })
    };
    assert_eq!(ended(true).verdict, Verdict::Inconclusive, "{:#?}", ended(true));
    assert_eq!(ended(false).verdict, Verdict::Fail, "{:#?}", ended(false));
}

#[test]
fn a_healed_fault_after_which_service_does_not_come_back_is_no_pass() {
    let mut plan = SyntheticRun::leader_kill();
    plan.stages[1].length = std::time::Duration::from_secs(100);
    let mut run = plan.run();
    run.scenario.pass.limits.clear();
    // A tenth of the load is gone for good: more than half is answered.
    for operation in run.history.operations.iter_mut().step_by(8).filter(|o| o.due_s() > 15.0) {
        operation.outcome = loadgen_scenario::OutcomeKind::Failed;
    }
    run.scenario.pass.history.clear();
    let judgement = assess(&run).judgement;
    assert_eq!(judgement.verdict, Verdict::Fail, "{judgement:#?}");
    assert!(
        judgement.reasons[0].contains("service answered again after every healed fault"),
        "{judgement:#?}"
    );
}

#[test]
fn a_generator_that_was_suspended_for_four_seconds_proves_nothing_against_the_cluster() {
    let judgement = verdict(|run| {
        for operation in run.history.operations.iter_mut() {
            if (30.0..34.0).contains(&operation.due_s()) {
                let late_ns = 34_000_000_000 - operation.due_ns;
                let later = |at_ns: i64| at_ns + late_ns;
                *operation = operation.at(operation.sent_ns().map(later), operation.done_ns().map(later));
            }
        }
    });
    assert_eq!(judgement.verdict, Verdict::Inconclusive, "{judgement:#?}");
    assert!(judgement.reasons.iter().any(|r| r.contains("the load generator fell behind")), "{judgement:#?}");
    assert!(judgement.reasons.iter().any(|r| r.contains("view.p99 < 50ms @ steady")), "{judgement:#?}");
    // What was lost is lost, whoever was late.
    let lost = verdict(|run| {
        for operation in &mut run.history.operations {
            let sent_ns = operation.sent_ns().map(|sent_ns| sent_ns + 4_000_000_000);
            *operation = operation.at(sent_ns, operation.done_ns());
        }
        run.readback.as_mut().unwrap().nodes[0].images.clear();
    });
    assert_eq!(lost.verdict, Verdict::Fail, "{lost:#?}");
}

#[test]
fn a_history_of_which_a_part_is_missing_proves_nothing() {
    let judgement = verdict(|run| run.history_flaw = Some("load generator 2 has recorded nothing".into()));
    assert_eq!(judgement.verdict, Verdict::Inconclusive, "{judgement:#?}");
    assert!(judgement.reasons.iter().any(|r| r.contains("load generator 2")), "{judgement:#?}");
}

#[test]
fn implied_limits_stand_in_the_report_like_written_ones() {
    let limits = assess(&SyntheticRun::leader_kill().run()).limits;
    let implied: Vec<Implied> = limits.iter().filter_map(|limit| limit.implied).collect();
    use Implied::{EveryStage, HalfAnswered, InTime, Recovered, WholeHistory};
    assert_eq!(implied, [EveryStage, Recovered, HalfAnswered, WholeHistory, InTime], "{limits:#?}");
    assert!(limits.iter().all(|limit| limit.holds), "{limits:#?}");
}

#[test]
fn a_run_has_the_same_verdict_when_it_is_read_from_its_files() {
    let (mut run, records) = SyntheticRun::leader_kill().run_and_records();
    let folder = tempfile::tempdir().unwrap();
    run.manifest.history = Some(evaluation_synthetic::write(folder.path(), &run, &records));
    assert_eq!(assess(&RunDirectory::open(folder.path()).unwrap()).judgement, assess(&run).judgement);
}

#[test]
fn exit_codes_are_those_of_the_design() {
    let codes = [Verdict::Pass, Verdict::Fail, Verdict::Inconclusive].map(Verdict::exit_code);
    assert_eq!(codes, [0, 1, 3]);
}
