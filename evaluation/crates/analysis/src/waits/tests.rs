use evaluation_synthetic::{
    leader,
    machine::{always, plan, plan_with_fault, stall},
};
use loadgen_record::{StageSample, read::LogLine};

use super::*;
use crate::failover::analyse;

const OUTAGE: [(f64, f64); 1] = [(10.0, 10.3)];

/// The cause of the only long wait of a run, after a change.
fn cause(mut run: RunDirectory, change: impl FnOnce(&mut RunDirectory)) -> Cause {
    change(&mut run);
    let waits = find(&run, &analyse(&run), &run.stalls());
    let [wait] = &waits[..] else { panic!("{waits:#?}") };
    assert!((300.0..350.0).contains(&wait.longest_ms) && wait.operations > 30, "{wait:#?}");
    wait.cause
}

#[test]
fn busy_processors_only_explain_a_wait_that_fits_the_delay_of_the_probe() {
    for (metric, percent) in [(MachineMetric::CpuPressurePercent, 90.0), (MachineMetric::OwnCpuPercent, 65.0)]
    {
        for (late_s, expected) in [(0.002, Cause::Unexplained), (0.04, Cause::MachineCpu)] {
            let found = cause(plan(&OUTAGE).run(), |run| {
                always(run, metric, percent);
                stall(run, MachineMetric::TimerLateMs, &[(10.1, 10.1 + late_s)]);
            });
            assert_eq!(found, expected, "{metric:?}, {late_s} s late");
        }
    }
}

#[test]
fn errors_that_name_a_cause_beat_a_snapshot() {
    use loadgen_record::{Call, HistoryRecord, Outcome};
    let records = (0..40).flat_map(|op: u64| {
        let due_ns = 10_000_000_000 + op as i64 * 5_000_000;
        let outcome = Outcome::Failed("the quota is used up".to_owned());
        [
            HistoryRecord::Invoke {
                op,
                due_ns,
                at_ns: due_ns,
                call: Call::Register { user: format!("u{op}") },
            },
            HistoryRecord::Complete { op, at_ns: 10_300_000_000, outcome },
        ]
    });
    let mut run = plan(&[]).run();
    run.history = loadgen_record::read::History::join(records).unwrap();
    run.quotes.push(LogLine { at_s: 10.3, node: 2, text: "INFO a snapshot was made".to_owned() });
    let wait = find(&run, &[], &run.stalls()).remove(0);
    assert_eq!(
        (wait.cause, wait.evidence.as_str()),
        (Cause::Errors, "requests ended with: the quota is used up")
    );
}

#[test]
fn every_cause_is_told_by_its_evidence() {
    let run = plan(&OUTAGE).run();
    let after = |change: fn(&mut RunDirectory)| cause(run.clone(), change);
    assert_eq!(after(|_| {}), Cause::Unexplained);
    assert_eq!(after(|run| stall(run, MachineMetric::SyncMs, &[(4.0, 4.3)])), Cause::Unexplained);
    assert_eq!(after(|run| stall(run, MachineMetric::SyncMs, &OUTAGE)), Cause::MachineDisk);
    assert_eq!(after(|run| stall(run, MachineMetric::TimerLateMs, &OUTAGE)), Cause::MachineCpu);
    assert_eq!(after(|run| always(run, MachineMetric::OwnCpuPercent, 99.0)), Cause::MachineCpu);
    assert_eq!(after(|run| run.events.push(leader(10.29, 1, 2))), Cause::Election);
    let snapshot = |run: &mut RunDirectory| {
        run.quotes.push(LogLine { at_s: 10.3, node: 2, text: "INFO a snapshot was made".to_owned() });
    };
    assert_eq!(after(snapshot), Cause::Snapshot);
    let coincidence = |run: &mut RunDirectory| {
        snapshot(run);
        run.quotes[0].at_s = 10.05;
    };
    assert_eq!(cause(run.clone(), coincidence), Cause::Unexplained);
    let slow_sync = |run: &mut RunDirectory| {
        let stage = "sync".to_owned();
        run.stages.push(StageSample { node: 2, stage, count: 9, p50_us: 300, p99_us: 900, max_us: 290_000 });
    };
    assert_eq!(after(slow_sync), Cause::NodeDisk);
    let late = |run: &mut RunDirectory| {
        run.history.operations.iter_mut().for_each(|o| *o = o.at(o.done_ns(), o.done_ns()));
    };
    assert_eq!(after(late), Cause::Generator);
    assert_eq!(cause(plan_with_fault(&OUTAGE).run(), |_| {}), Cause::Fault);
}
