//! What the load generator itself was late.

use super::*;

/// A run in which operations due in a time were sent so much later, and took as long as ever from then on.
fn sent_late(from_s: f64, to_s: f64, late_ms: i64) -> RunDirectory {
    let mut run = SyntheticRun::leader_kill().run();
    for operation in run.history.operations.iter_mut().filter(|o| (from_s..to_s).contains(&o.due_s())) {
        let later = |at_ns: i64| at_ns + late_ms * 1_000_000;
        *operation = operation.at(operation.sent_ns().map(later), operation.done_ns().map(later));
    }
    run
}

#[test]
fn what_the_generator_was_late_itself_breaks_no_limit_on_a_time() {
    let latency = |ms| {
        let metric = Metric::Latency { quantile: 1.0 };
        limit(metric, Comparison::AtMost, ms, Window::Steady)
    };
    // 700 ms is in time, as far as the generator goes.
    let of = |run, ms| {
        let report = judge(run, vec![latency(ms)]).remove(0);
        (report.holds, report.undecided, report.shown)
    };
    let late = || sent_late(30.0, 30.5, 700);
    let (holds, undecided, shown) = of(late(), 500.0);
    assert_eq!((holds, undecided), (false, true), "{shown}");
    assert_eq!(shown, "709 ms, or 14 ms if the load generator had not been late itself");
    assert!(of(late(), 5_000.0).0);
    // Whatever it had been, this would have been too long.
    let (holds, undecided, shown) = of(late(), 1.0);
    assert_eq!((holds, undecided), (false, false), "{shown}");
    // Another time than the one that is looked at.
    let mut run = late();
    run.history.operations.retain(|o| !(30.0..30.5).contains(&o.due_s()));
    assert!(of(run, 500.0).0);
    assert!(!of(SyntheticRun::leader_kill().run(), 1.0).1, "nobody was late");
}

#[test]
fn nor_does_it_break_one_on_a_figure_of_a_fault() {
    let at_most =
        |ms| limit(figure(None, FailoverFigure::Unavailable), Comparison::AtMost, ms, Window::Measured);
    // Nobody is sent for 900 ms from the kill on: all of it is the generator's.
    let late = || sent_late(15.0, 15.9, 900);
    let of = |run, ms| {
        let report = judge(run, vec![at_most(ms)]).remove(0);
        (report.holds, report.undecided)
    };
    let unavailable = failover::analyse(&late())[0].unavailable.at_least_ms();
    assert!(unavailable > 800.0, "{unavailable}");
    assert_eq!(of(late(), unavailable - 100.0), (false, true));
    let quantile = |run, ms| {
        let metric = Metric::Faults { figure: FailoverFigure::Unavailable, quantile: 1.0 };
        let report = judge(run, vec![limit(metric, Comparison::AtMost, ms, Window::Measured)]).remove(0);
        (report.holds, report.undecided)
    };
    assert_eq!(quantile(late(), unavailable - 100.0), (false, true));
    // The same outage, of the cluster's own.
    let own = || {
        let mut run = late();
        for operation in &mut run.history.operations {
            let sent_ns = operation.sent_ns().map(|_| operation.due_ns);
            *operation = operation.at(sent_ns, operation.done_ns());
        }
        run
    };
    assert_eq!(of(own(), unavailable - 100.0), (false, false));
    assert_eq!(quantile(own(), unavailable - 100.0), (false, false));
}

#[test]
fn a_hiccup_only_excuses_the_operations_that_it_delayed() {
    for late_ms in [400, 3_000] {
        let mut run = sent_late(30.0, 30.4, late_ms);
        for operation in &mut run.history.operations {
            *operation = operation.at(operation.sent_ns(), operation.done_ns().map(|ns| ns + 100_000_000));
        }
        run.scenario.pass.limits = vec![Limit::parse("p50 < 10ms", 1, Default::default()).unwrap()];
        assert_eq!(outcome(&evaluate(&run, &[])[0]), "fail", "{late_ms}");
    }
}
