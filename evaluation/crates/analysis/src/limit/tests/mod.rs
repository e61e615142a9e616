mod faults;
mod implied;
mod kinds;
mod late_generator;
mod stalls;
mod starved;

use evaluation_synthetic::{SyntheticRun, fault, stage};
use loadgen_record::{
    limit::{Measured, Range},
    quantity::time,
    read::History,
};
use loadgen_scenario::{Comparison, FailoverFigure, Implied, Limit, OperationKind, OutcomeKind, Target};

use super::*;
use crate::failover::{self, Recover};

fn limit(metric: Metric, comparison: Comparison, value: f64, window: Window) -> Limit {
    Limit {
        text: format!("{metric:?}"),
        metric,
        operation: None,
        comparison,
        value,
        window,
        excludes_stalls: false,
    }
}

fn figure(index: Option<usize>, figure: FailoverFigure) -> Metric {
    Metric::Fault { index, figure }
}

fn judge(mut run: RunDirectory, limits: Vec<Limit>) -> Vec<LimitReport> {
    run.scenario.pass.limits = limits;
    run.scenario.pass.implied.clear();
    let failovers = failover::analyse(&run);
    evaluate(&run, &failovers)
}

#[test]
fn elections_are_leaders_of_later_terms_than_the_first() {
    let nobody = limit(Metric::Elections, Comparison::Equal, 0.0, Window::Measured);
    let once = limit(Metric::Elections, Comparison::Equal, 1.0, Window::Measured);
    let reports = judge(SyntheticRun::leader_kill().run(), vec![nobody.clone(), once]);
    assert_eq!(reports.iter().map(|r| r.holds).collect::<Vec<_>>(), [false, true], "{reports:#?}");
    let mut unseen = SyntheticRun::leader_kill().run();
    unseen.events.clear();
    assert!(!judge(unseen, vec![nobody])[0].holds, "no samples");
}

#[test]
fn windows_leave_out_warm_up_and_for_steady_what_a_fault_disturbed() {
    let mut plan = SyntheticRun::leader_kill();
    // Everybody waits in the outage; nobody is given up.
    plan.give_up_one_in = u64::MAX;
    let p999 = |window| limit(Metric::Latency { quantile: 0.999 }, Comparison::Less, 50.0, window);
    let ok = limit(Metric::SuccessRate, Comparison::Equal, 1.0, Window::Measured);
    let reports = judge(plan.run(), vec![p999(Window::Measured), p999(Window::Steady), ok]);
    assert_eq!(reports.iter().map(|r| r.holds).collect::<Vec<_>>(), [false, true, true], "{reports:#?}");
    assert!(reports[1].samples < reports[0].samples);
    // 40 s at 800/s, without the 5 s of warm-up at 200/s.
    assert!((31_000..33_000).contains(&reports[0].samples));
}

#[test]
fn counts_and_ratios() {
    let reports = judge(
        SyntheticRun::leader_kill().run(),
        vec![
            limit(Metric::Count(OutcomeKind::Shed), Comparison::Equal, 0.0, Window::Measured),
            limit(Metric::Count(OutcomeKind::Unknown), Comparison::Equal, 0.0, Window::Measured),
            limit(Metric::SuccessRate, Comparison::AtLeast, 1.0, Window::Measured),
        ],
    );
    assert_eq!(reports.iter().map(|r| r.holds).collect::<Vec<_>>(), [true, false, false]);
    assert!(!reports[2].shown.starts_with("1.0"), "{}", reports[2].shown);
}

#[test]
fn times_read_as_everywhere_else_and_are_exact_where_that_decides() {
    let latency = Metric::Latency { quantile: 0.99 };
    let below = |ms| limit(latency, Comparison::Less, ms, Window::Measured);
    let mut plan = SyntheticRun::leader_kill();
    plan.outages[0] = (15.003, 16.9);
    let unavailable = Metric::Faults { figure: FailoverFigure::Unavailable, quantile: 1.0 };
    let worst = limit(unavailable, Comparison::AtMost, 1000.0, Window::Measured);
    let reports = judge(plan.run(), vec![below(1e6), worst]);
    assert_eq!(reports[0].shown, time(reports[0].value.unwrap()));
    assert!(reports[1].shown.starts_with("1.9 s, over 1 faults"), "{reports:#?}");

    let told = |ms| {
        let measured = Measured::Between { value: Range::of(ms), shown: time(ms), samples: 1 };
        compare(&below(50.0), measured, false).shown
    };
    assert_eq!([50.3, 49.9, 62.4].map(told), ["50 ms, exactly 50.3 ms", "50 ms", "62 ms"]);
}

#[test]
fn a_limit_without_samples_fails() {
    let mut run = SyntheticRun::leader_kill().run();
    run.history = History::default();
    run.scenario.load.stages = vec![stage(1, 1.0, false)];
    run.events.clear();
    let latency = Metric::Latency { quantile: 0.5 };
    let reports = judge(
        run,
        vec![
            Limit {
                operation: Some(OperationKind::Seal.into()),
                ..limit(latency, Comparison::Less, 1e9, Window::Measured)
            },
            limit(Metric::SuccessRate, Comparison::AtLeast, 0.0, Window::Steady),
            limit(figure(None, FailoverFigure::LostWork), Comparison::AtMost, 1e9, Window::Measured),
        ],
    );
    for report in reports {
        assert!(!report.holds && report.shown.starts_with("no samples"), "{report:?}");
    }
    // Operations there are, but none of this kind.
    let reports = judge(
        SyntheticRun::leader_kill().run(),
        vec![Limit {
            operation: Some(OperationKind::Seal.into()),
            ..limit(latency, Comparison::Less, 1e9, Window::Measured)
        }],
    );
    assert_eq!(reports[0].shown, "no samples: no seal was due in this window");
}

fn outcome(limit: &LimitReport) -> &'static str {
    match (limit.holds, limit.undecided) {
        (true, _) => "pass",
        (false, true) => "inconclusive",
        (false, false) => "fail",
    }
}

#[test]
fn operations_in_flight_when_the_recording_ended_break_no_limit() {
    let outcome_with = |done_ns: fn(&Operation) -> Option<i64>| {
        let mut run = SyntheticRun::leader_kill().run();
        let answered = run.history.operations.len() / 4;
        for operation in &mut run.history.operations[answered..] {
            *operation = operation.at(operation.sent_ns(), done_ns(operation));
            operation.outcome = OutcomeKind::Unknown;
        }
        run.scenario.pass.limits =
            vec![limit(Metric::SuccessRate, Comparison::AtLeast, 0.9, Window::Measured)];
        run.scenario.pass.implied = vec![Implied::HalfAnswered];
        evaluate(&run, &failover::analyse(&run)).iter().map(outcome).collect::<Vec<_>>()
    };
    assert_eq!(outcome_with(|_| None), ["inconclusive"; 2]);
    assert_eq!(outcome_with(Operation::done_ns), ["fail"; 2], "these have timed out");
}

#[test]
fn operations_in_flight_do_not_excuse_slow_answers() {
    let mut run = SyntheticRun::leader_kill().run();
    let answered = run.history.operations.len() / 3;
    for operation in &mut run.history.operations[answered..] {
        *operation = operation.at(operation.sent_ns(), None);
        operation.outcome = OutcomeKind::Unknown;
    }
    let reports = judge(run, vec![Limit::parse("p50 < 500us", 1, Default::default()).unwrap()]);
    assert_eq!(outcome(&reports[0]), "fail", "{reports:?}");
}
