//! A stall of the machine is not the system's failure, and no excuse for one.

use evaluation_synthetic::machine::{always, limit, plan, plan_with_fault, regular, stall};
use loadgen_record::MachineMetric::{
    CpuPressurePercent, OtherCpuPercent, OwnCpuPercent, OwnWriteMibS, SyncMedianMs, SyncMs, TimerLateMs,
    WriteMibS,
};

use super::*;

/// What a limit comes to, without the scope and with it.
fn judged(mut run: RunDirectory, text: &str) -> [&'static str; 2] {
    limit(&mut run, &[text, &format!("{text} @ unstalled")]);
    let reports = evaluate(&run, &failover::analyse(&run));
    [0, 1].map(|place| outcome(&reports[place]))
}

const P99: &str = "view.p99 < 50ms";

#[test]
fn a_limit_that_only_stalls_break_is_undecided_unless_it_excludes_them() {
    assert_eq!(judged(plan(&regular()).run(), P99), ["fail", "fail"], "the machine did not stall");
    for metric in [SyncMs, TimerLateMs] {
        let mut run = plan(&regular()).run();
        stall(&mut run, metric, &regular());
        assert!((1.8..3.6).contains(&run.stalls().excluded_s()), "{}", run.stalls().excluded_s());
        assert_eq!(judged(run, P99), ["inconclusive", "pass"]);
    }
}

#[test]
fn a_machine_that_stalls_nearly_always_shows_nothing() {
    let mut run = plan(&[]).run();
    stall(&mut run, SyncMs, &[(0.2, 19.6)]);
    assert_eq!(judged(run, P99), ["pass", "inconclusive"]);
}

#[test]
fn stalls_excuse_unanswered_requests_only_in_a_quarter_of_the_run() {
    for (until_s, expected) in [(6.0, "pass"), (17.0, "inconclusive")] {
        let mut run = plan(&[]).run();
        for operation in
            run.history.operations.iter_mut().filter(|o| (3.1..until_s - 0.1).contains(&o.due_s()))
        {
            operation.outcome = OutcomeKind::Failed;
        }
        stall(&mut run, SyncMs, &[(3.0, until_s)]);
        assert_eq!(judged(run, "success_rate >= 0.99")[1], expected, "until {until_s} s");
    }
}

#[test]
fn a_stall_does_not_excuse_too_many_successes() {
    let mut run = plan(&[]).run();
    stall(&mut run, SyncMs, &[(0.2, 15.0)]);
    let half = format!("ok <= {}", run.history.operations.len() / 2);
    assert_eq!(judged(run, &half)[0], "fail");
}

#[test]
fn a_slow_disk_of_a_node_fails_beside_stalls() {
    let mut run = plan(&regular()).run();
    stall(&mut run, SyncMs, &regular());
    for operation in &mut run.history.operations {
        *operation =
            operation.at(operation.sent_ns(), operation.done_ns().map(|done_ns| done_ns + 60_000_000));
    }
    assert_eq!(judged(run.clone(), P99), ["fail", "fail"]);
    assert_eq!(judged(run, "p50 < 50ms"), ["fail", "fail"]);
}

#[test]
fn an_injected_fault_fails_beside_stalls() {
    let mut run = plan_with_fault(&[vec![(10.0, 11.8)], regular()].concat()).run();
    stall(&mut run, SyncMs, &regular());
    assert_eq!(judged(run.clone(), "fault[*].downtime <= 1s"), ["fail", "fail"]);
    assert_eq!(judged(run, P99), ["fail", "fail"]);
    // The same outage, if the machine stood still.
    let mut run = plan_with_fault(&[(10.0, 11.8)]).run();
    stall(&mut run, TimerLateMs, &[(10.1, 11.8)]);
    assert_eq!(judged(run.clone(), "fault[*].downtime <= 1s"), ["inconclusive", "pass"]);
    assert_eq!(judged(run, "distinguishable == 0"), ["inconclusive", "pass"]);
}

#[test]
fn stalls_that_the_run_causes_itself_are_no_excuse() {
    // Overload, a node that writes too much, and one that syncs so often that the disk is always slow.
    for (stalled, metric, value) in
        [(TimerLateMs, OwnCpuPercent, 95.0), (SyncMs, OwnWriteMibS, 300.0), (SyncMs, SyncMedianMs, 40.0)]
    {
        let mut run = plan(&regular()).run();
        stall(&mut run, stalled, &regular());
        always(&mut run, metric, value);
        assert_eq!(judged(run, P99), ["fail", "fail"], "{metric:?}");
    }
}

#[test]
fn an_election_in_a_stall_is_not_counted() {
    let mut plan = plan(&[]);
    plan.events.push(evaluation_synthetic::leader(7.52, 1, 2));
    let mut run = plan.run();
    stall(&mut run, TimerLateMs, &[(3.0, 3.5)]);
    assert_eq!(judged(run.clone(), "elections == 0"), ["fail", "fail"]);
    stall(&mut run, TimerLateMs, &[(7.0, 7.5)]);
    assert_eq!(judged(run, "elections == 0"), ["inconclusive", "pass"]);
}

#[test]
fn the_disk_of_this_machine_is_no_excuse_for_nodes_on_others() {
    let mut run = plan(&regular()).run();
    stall(&mut run, SyncMs, &regular());
    run.manifest.driver = "hosts".to_owned();
    assert_eq!(judged(run, P99), ["fail", "fail"]);
}

#[test]
fn the_backlog_of_a_stall_belongs_to_it_for_as_long_again() {
    for (back_s, expected) in [(7.8, "pass"), (9.0, "fail")] {
        let mut run = plan(&[(6.0, back_s)]).run();
        stall(&mut run, SyncMs, &[(6.0, 7.0)]);
        assert_eq!(judged(run, P99)[1], expected);
    }
}

#[test]
fn a_run_that_writes_less_than_others_has_not_stalled_the_disk() {
    let mut run = plan(&regular()).run();
    stall(&mut run, SyncMs, &regular());
    always(&mut run, OwnWriteMibS, 100.0);
    always(&mut run, WriteMibS, 400.0);
    assert_eq!(judged(run, P99), ["inconclusive", "pass"]);
}

#[test]
fn competition_for_the_processors_leaves_a_latency_undecided_unless_it_is_far_too_high() {
    let mut run = plan(&[(3.0, 3.1), (6.0, 6.1), (9.0, 9.1), (12.0, 12.1), (15.0, 15.1), (18.0, 18.1)]).run();
    always(&mut run, CpuPressurePercent, 95.0);
    assert_eq!(judged(run.clone(), P99), ["fail", "fail"], "no delay was measured");
    stall(&mut run, TimerLateMs, &[(4.0, 4.008), (8.0, 8.008)]);
    assert_eq!(judged(run.clone(), P99), ["inconclusive", "inconclusive"]);
    assert_eq!(judged(run.clone(), "view.p99 < 5ms"), ["fail", "fail"]);
    always(&mut run, OwnCpuPercent, 90.0);
    assert_eq!(judged(run, P99), ["fail", "fail"], "overload");
}

/// Stalls of 100 ms with so much time between them.
fn flickering(gap_s: f64) -> Vec<(f64, f64)> {
    let starts = (0..).map(|place| f64::from(place) * (0.1 + gap_s)).take_while(|from_s| *from_s < 22.0);
    starts.map(|from_s| (from_s, from_s + 0.1)).collect()
}

#[test]
fn frequent_stalls_do_not_excuse_operations_that_had_time_between_them() {
    let mut run = plan(&[]).run();
    for operation in run.history.operations.iter_mut().filter(|o| o.due_s() > 5.0) {
        *operation = operation.at(operation.sent_ns(), Some(operation.due_ns + 2_000_000_000));
        operation.outcome = OutcomeKind::Unknown;
    }
    stall(&mut run, SyncMs, &flickering(0.1));
    assert_eq!(judged(run.clone(), "success_rate >= 0.99"), ["fail", "fail"]);
    // Where there was hardly any, nothing is known.
    stall(&mut run, SyncMs, &flickering(0.01));
    let implied =
        evaluate(&run, &[]).into_iter().find(|report| report.implied == Some(Implied::HalfAnswered));
    assert!(implied.as_ref().is_some_and(|report| report.undecided), "{implied:?}");
}

#[test]
fn stalls_do_not_shorten_an_outage_that_they_did_not_cause() {
    let limit = "fault[*].downtime <= 1300ms";
    let mut run = plan_with_fault(&[(10.0, 11.5)]).run();
    stall(&mut run, SyncMs, &flickering(0.2));
    assert_eq!(judged(run, limit), ["fail", "fail"]);
    // Without a majority, not even a machine that stands still does.
    let mut run = plan_with_fault(&[(10.0, 11.5)]).run();
    run.scenario.cluster.nodes = 1;
    stall(&mut run, TimerLateMs, &[(10.1, 11.5)]);
    assert_eq!(judged(run, limit), ["fail", "fail"]);
}

/// Lets so many MiB reach the disk in the seconds of the regular stalls, and in the others.
fn flush(run: &mut RunDirectory, stalled: f64, otherwise: f64) {
    always(run, WriteMibS, otherwise);
    let seconds = run.machine.iter_mut().filter(|sample| sample.metric == WriteMibS);
    seconds.skip(1).step_by(2).for_each(|sample| sample.value = stalled);
}

#[test]
fn own_checkpoints_are_no_stalls_but_the_large_files_of_another_program_are() {
    for (own, stalled, otherwise, expected) in [
        (20.0, 40.0, 0.5, "fail"),
        // The README's first command: alone, beside a writer, and beside one that pauses.
        (4.3, 7.0, 7.0, "pass"),
        (4.3, 400.0, 400.0, "pass"),
        (4.3, 200.0, 7.0, "pass"),
        // The same, if the kernel charges it for large folios.
        (40.0, 400.0, 20.0, "pass"),
    ] {
        let mut run = plan(&regular()).run();
        stall(&mut run, SyncMs, &regular());
        always(&mut run, OwnWriteMibS, own);
        flush(&mut run, stalled, otherwise);
        assert_eq!(judged(run, P99)[1], expected, "{own}, {stalled}");
    }
}

#[test]
fn a_short_burst_of_own_cpu_use_is_no_stall() {
    for (others, pressure, expected) in [(2.0, 25.0, "fail"), (30.0, 25.0, "pass"), (2.0, 3.0, "pass")] {
        let mut run = plan(&regular()).run();
        stall(&mut run, TimerLateMs, &regular());
        stall(&mut run, SyncMs, &regular());
        always(&mut run, OwnCpuPercent, 30.0);
        always(&mut run, OtherCpuPercent, others);
        always(&mut run, CpuPressurePercent, pressure);
        assert_eq!(judged(run, P99)[1], expected, "{others}, {pressure}");
    }
}
