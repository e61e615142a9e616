//! Limits on the figures of faults.

use super::*;

/// `fault[*].figure.quantile <= value`.
fn at_most(of: FailoverFigure, quantile: f64, value: f64) -> Limit {
    limit(Metric::Faults { figure: of, quantile }, Comparison::AtMost, value, Window::Measured)
}

#[test]
fn figures_of_faults_are_compared_and_the_worst_counts() {
    let mut plan = SyntheticRun::leader_kill();
    // A second fault, on a follower, that disturbs nobody.
    plan.faults.push(fault(30, Target::node(1)));
    plan.events.push(evaluation_synthetic::fault_event(loadgen_record::EventKind::Fault, 1, 1, 30.0));
    let reports = judge(
        plan.run(),
        vec![
            limit(figure(None, FailoverFigure::Elect), Comparison::AtMost, 300.5, Window::Measured),
            limit(figure(None, FailoverFigure::Unavailable), Comparison::AtMost, 300.0, Window::Measured),
            limit(figure(Some(1), FailoverFigure::Unavailable), Comparison::AtMost, 300.0, Window::Measured),
            limit(figure(Some(1), FailoverFigure::Elect), Comparison::AtMost, 1e9, Window::Measured),
            limit(figure(Some(7), FailoverFigure::Recover), Comparison::AtMost, 1e9, Window::Measured),
            limit(figure(None, FailoverFigure::Elect), Comparison::AtMost, 298.5, Window::Measured),
        ],
    );
    let holds: Vec<_> = reports.iter().map(|r| r.holds).collect();
    assert_eq!(holds, [true, false, true, false, false, false], "{reports:#?}");
    assert!(reports[5].undecided, "it lies between the bounds: {}", reports[5].shown);
    assert_eq!((reports[0].samples, reports[1].samples), (1, 2));
    assert!(reports[1].shown.contains("fault 0"), "{}", reports[1].shown);
    assert!(reports[3].shown.starts_with("no samples"), "{}", reports[3].shown);
    assert_eq!(reports[4].shown, "no samples: fault 7 was not injected");
}

#[test]
fn a_quantile_over_faults_is_that_of_one_of_them() {
    use FailoverFigure::{Elect, Unavailable};
    let run = || SyntheticRun::many_kills(20).run();
    // At the fault or at the healing, whichever was longer.
    let sorted = |figure: fn(&failover::Unavailable) -> f64| {
        let longest = |fault: &Failover| {
            let of_kinds = fault.unavailable_by_operation.values().map(failover::Unavailable::at_least_ms);
            fault.stretches().map(figure).chain(of_kinds).fold(0.0, f64::max)
        };
        let mut all: Vec<f64> = failover::analyse(&run()).iter().map(longest).collect();
        all.sort_by(f64::total_cmp);
        all
    };
    let most = sorted(|unavailable| unavailable.at_most_ms().unwrap());
    let sorted = sorted(failover::Unavailable::at_least_ms);
    assert_eq!(sorted.len(), 20);
    let reports = judge(
        run(),
        vec![
            at_most(Unavailable, 0.5, most[9]),
            at_most(Unavailable, 0.5, sorted[9] - 0.01),
            at_most(Unavailable, 0.9, most[19]),
            at_most(Unavailable, 0.99, most[19]),
            at_most(Unavailable, 1.0, sorted[19] - 0.01),
            at_most(Elect, 1.0, 1e9),
        ],
    );
    let holds: Vec<_> = reports.iter().map(|r| r.holds).collect();
    assert_eq!(holds, [true, false, true, true, false, true], "{reports:#?}");
    assert_eq!((reports[0].value, reports[0].samples), (Some(sorted[9]), 20));
    assert!(reports[0].shown.ends_with(" ms, over 20 faults"), "{}", reports[0].shown);
}

#[test]
fn a_quantile_beyond_which_faults_did_not_end_breaks_every_upper_limit() {
    let mut plan = SyntheticRun::many_kills(20);
    // Nobody was elected after two of them; who was affected next was not known to lead.
    let terms: Vec<u64> = plan.events.iter().filter_map(|e| e.term).collect();
    plan.events.retain(|event| event.term.is_none_or(|term| term != terms[5] && term != terms[9]));
    let reports = judge(
        plan.run(),
        vec![at_most(FailoverFigure::Elect, 0.5, 1e9), at_most(FailoverFigure::Elect, 0.99, 1e9)],
    );
    assert_eq!(reports.iter().map(|r| r.holds).collect::<Vec<_>>(), [true, false], "{reports:#?}");
    assert_eq!((reports[1].value, reports[1].shown.as_str()), (None, "no end, over 18 faults"));
}

#[test]
fn a_quantile_of_no_fault_does_not_hold() {
    let mut nobody = SyntheticRun::leader_kill();
    (nobody.events, nobody.faults) = (vec![], vec![]);
    let report = judge(nobody.run(), vec![at_most(FailoverFigure::Unavailable, 0.5, 1e9)]).remove(0);
    assert_eq!((report.holds, report.shown.as_str()), (false, "no samples: no fault was injected"));
    // A follower: there is nothing to elect.
    let mut follower = SyntheticRun::leader_kill();
    follower.events[0] = evaluation_synthetic::leader(-3.0, 3, 1);
    let report = judge(follower.run(), vec![at_most(FailoverFigure::Elect, 1.0, 1e9)]).remove(0);
    assert_eq!((report.holds, report.samples), (false, 0), "{report:?}");
}

#[test]
fn a_quantile_that_an_early_end_left_open_is_undecided_and_others_are_not() {
    let mut run = SyntheticRun::many_kills(20).run();
    let last_s =
        run.events.iter().filter(|e| e.fault == Some(19)).map(|e| e.completed_s).fold(f64::MAX, f64::min);
    run.manifest.interrupted = Some("Ctrl-C".into());
    run.manifest.complete = false;
    // The last was in flight.
    run.history.operations.retain(|o| o.due_s() < last_s + 0.02);
    let reports = judge(
        run,
        vec![at_most(FailoverFigure::Unavailable, 0.5, 1e9), at_most(FailoverFigure::Unavailable, 1.0, 1e9)],
    );
    let seen: Vec<_> = reports.iter().map(|r| (r.holds, r.undecided)).collect();
    assert_eq!(seen, [(true, false), (false, true)], "{reports:#?}");
}

#[test]
fn a_figure_that_never_ends_breaks_every_upper_limit() {
    let mut plan = SyntheticRun::leader_kill();
    plan.outages = vec![(15.003, 1e6)];
    plan.events.truncate(2);
    let upper = |f| limit(figure(None, f), Comparison::AtMost, 1e12, Window::Measured);
    plan.give_up_one_in = 1;
    let reports = judge(
        plan.run(),
        vec![
            upper(FailoverFigure::Elect),
            upper(FailoverFigure::Unavailable),
            upper(FailoverFigure::Recover),
        ],
    );
    for report in &reports {
        assert!(!report.holds && report.value.is_none(), "{report:?}");
    }
    assert_eq!(reports[2].shown[..13], *"not recovered");
}

#[test]
fn a_limit_between_at_least_and_at_most_is_undecided_and_no_failure() {
    use loadgen_scenario::FailoverFigure::Unavailable;
    let run = || SyntheticRun::leader_kill().run();
    let unavailable = failover::analyse(&run()).remove(0).unavailable;
    let (least, most) = (unavailable.at_least_ms(), unavailable.at_most_ms().unwrap());
    assert!(most > least + 0.02, "{unavailable:?}");
    let limit = |comparison, value| limit(figure(None, Unavailable), comparison, value, Window::Measured);
    let reports = judge(
        run(),
        vec![
            limit(Comparison::AtMost, most),
            limit(Comparison::AtMost, (least + most) / 2.0),
            // By more than the load generator was late.
            limit(Comparison::AtMost, least - 5.0),
            limit(Comparison::AtLeast, least),
            limit(Comparison::AtLeast, (least + most) / 2.0),
            limit(Comparison::AtLeast, most + 0.01),
        ],
    );
    let seen: Vec<_> = reports.iter().map(|r| (r.holds, r.undecided)).collect();
    let each = [(true, false), (false, true), (false, false)];
    assert_eq!(seen, [each, each].concat(), "{reports:#?}");
}

#[test]
fn an_outage_at_the_healing_breaks_a_limit_as_one_at_the_fault_does() {
    let mut plan = SyntheticRun::leader_kill();
    plan.outages = vec![(15.003, 15.053), (23.2, 23.7)];
    let at_most =
        |ms| limit(figure(None, FailoverFigure::Unavailable), Comparison::AtMost, ms, Window::Measured);
    let worst = self::at_most(FailoverFigure::Unavailable, 1.0, 400.0);
    let reports = judge(plan.run(), vec![at_most(400.0), at_most(600.0), worst]);
    assert_eq!(reports.iter().map(|r| r.holds).collect::<Vec<_>>(), [false, true, false], "{reports:#?}");
    assert!(reports.iter().all(|r| r.shown.contains(", in a later outage")), "{reports:#?}");
}

#[test]
fn faults_that_can_be_told_from_none_are_counted() {
    let count = |value| limit(Metric::Distinguishable, Comparison::Equal, value, Window::Measured);
    let told = judge(SyntheticRun::leader_kill().run(), vec![count(0.0), count(1.0)]);
    assert_eq!(told.iter().map(|r| r.holds).collect::<Vec<_>>(), [false, true], "{told:#?}");
    let mut harmless = SyntheticRun::leader_kill();
    harmless.outages.clear();
    let told = judge(harmless.run(), vec![count(0.0)]);
    assert!(told[0].holds && told[0].shown == "0 of 1 faults", "{told:#?}");
    let mut nobody = SyntheticRun::leader_kill();
    (nobody.events, nobody.faults) = (vec![], vec![]);
    assert!(!judge(nobody.run(), vec![count(0.0)])[0].holds);
}

#[test]
fn without_anything_to_compare_with_a_limit_on_recovery_is_undecided() {
    let mut run = SyntheticRun::leader_kill().run();
    // Nobody was answered before the fault.
    run.history.operations.retain(|o| o.due_s() > 15.0 || o.done_s().is_none());
    let recover = limit(figure(None, FailoverFigure::Recover), Comparison::AtMost, 5_000.0, Window::Measured);
    let report = judge(run, vec![recover]).remove(0);
    assert!(!report.holds && report.undecided, "{report:?}");
}

#[test]
fn a_load_that_ends_in_a_pause_leaves_an_open_outage_undecided() {
    let mut run = SyntheticRun::leader_kill().run();
    // One operation is lost just before everybody stops asking.
    run.history.operations.retain(|o| o.due_s() < 15.2);
    let unavailable =
        |ms| limit(figure(None, FailoverFigure::Unavailable), Comparison::AtMost, ms, Window::Measured);
    for operation in run.history.operations.iter_mut().filter(|o| o.due_s() > 15.19) {
        operation.outcome = OutcomeKind::Unknown;
        *operation = operation.at(operation.sent_ns(), Some(operation.due_ns + 2_000_000_000));
    }
    let last_due = 15.003;
    run.history.operations.retain(|o| o.due_s() < last_due || o.outcome != OutcomeKind::Ok);
    let reports = judge(run, vec![unavailable(5_000.0), unavailable(1_000.0)]);
    let seen: Vec<_> = reports.iter().map(|r| (r.holds, r.undecided)).collect();
    assert_eq!(seen, [(false, true), (false, false)], "{reports:#?}");
}

#[test]
fn faults_of_which_a_figure_is_undecided_may_be_anywhere_in_its_quantiles() {
    let mut run = SyntheticRun::many_kills(20).run();
    run.scenario.pass.limits =
        [0.5, 0.9].map(|quantile| at_most(FailoverFigure::Recover, quantile, 1_000.0)).into();
    let mut failovers = failover::analyse(&run);
    for (place, fault) in failovers.iter_mut().enumerate() {
        fault.recover = match place % 2 {
            0 => Recover::After { ms: 500.0 },
            _ => Recover::Undecided { seen_ms: 100.0 },
        };
    }
    let reports = evaluate(&run, &failovers);
    let seen: Vec<_> = reports[..2].iter().map(|r| (r.holds, r.undecided)).collect();
    assert_eq!(seen, [(true, false), (false, true)], "{reports:#?}");
    assert!(reports[1].shown.ends_with("over 20 faults, 10 of them undecided"), "{reports:#?}");
    let kinds = failover::kinds(&failovers);
    assert_eq!((kinds[0].recover.count(), kinds[0].recover_undecided), (10, 10));
}

#[test]
fn quantiles_of_lost_work_are_operations() {
    let report =
        judge(SyntheticRun::many_kills(3).run(), vec![at_most(FailoverFigure::LostWork, 1.0, 1e9)]).remove(0);
    assert!(report.shown.contains("operations") && !report.shown.contains("ms"), "{report:?}");
}

#[test]
fn the_longest_at_least_need_not_be_the_longest_at_most() {
    let mut run = SyntheticRun::leader_kill().run();
    let limit =
        |ms| limit(figure(None, FailoverFigure::Unavailable), Comparison::AtMost, ms, Window::Measured);
    run.scenario.pass.limits = vec![limit(60.0), limit(80.5)];
    let mut failovers = failover::analyse(&run);
    let stretch = |from_s: f64, least_ms: f64, most_ms: f64| {
        let to_s = from_s + least_ms / 1e3;
        let nothing = failover::Stretch::nothing(from_s);
        failover::Stretch { to_s, next_answer_s: to_s, last_answer_s: to_s - most_ms / 1e3, ..nothing }
    };
    failovers[0].unavailable_by_operation.clear();
    failovers[0].unavailable.stretch = stretch(15.0, 50.0, 51.0);
    let healing = failovers[0].healing.as_mut().unwrap();
    healing.stretch = stretch(23.0, 49.0, 80.0);
    let reports = evaluate(&run, &failovers);
    let seen: Vec<_> = reports[..2].iter().map(|r| (r.holds, r.undecided)).collect();
    assert_eq!(seen, [(false, true), (true, false)], "{reports:#?}");
    // Of a run that was ended, what had ended counts as what had not.
    failovers[0].cut_off = true;
    failovers[0].healing.as_mut().unwrap().stretch.open_ended = true;
    run.scenario.pass.limits[0].value = 49.5;
    let report = evaluate(&run, &failovers).remove(0);
    assert!(!report.holds && !report.undecided && report.value.unwrap().round() == 50.0, "{report:?}");
}

#[test]
fn a_fault_in_which_nobody_asked_breaks_no_limit_and_keeps_none() {
    let mut run = SyntheticRun::leader_kill().run();
    // From the kill on nobody asks any more.
    let killed_s = failover::analyse(&run)[0].asked_s;
    run.history.operations.retain(|o| o.is_setup() || o.due_s() < killed_s - 0.5);
    let unavailable = FailoverFigure::Unavailable;
    let quantile = Metric::Faults { figure: unavailable, quantile: 1.0 };
    let of = |metric| limit(metric, Comparison::AtMost, 1e3, Window::Measured);
    for report in judge(run, vec![of(figure(None, unavailable)), of(quantile)]) {
        assert!(!report.holds && report.undecided, "{report:?}");
    }
}
