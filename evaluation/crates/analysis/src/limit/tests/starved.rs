//! Overload is only excused if other programs caused it.

use evaluation_synthetic::machine::{always, limit, plan, plan_with_fault};
use loadgen_record::{
    MachineMetric::{self, CpuPressurePercent, OtherCpuPercent},
    Manifest,
};

use super::*;
use crate::{assessment::assess, verdict::Verdict};

/// On a busy machine, from a time on, only one request in so many succeeds, after this share of its timeout.
fn overloaded(plan: SyntheticRun, from_s: f64, one_in: usize, share: f64) -> RunDirectory {
    let mut run = plan.run();
    limit(&mut run, &["success_rate >= 0.99"]);
    always(&mut run, CpuPressurePercent, 100.0);
    always(&mut run, OtherCpuPercent, 40.0);
    run.manifest.machine.cores = 4;
    let latency_ns = run.scenario.load.timeout.mul_f64(share).as_nanos() as i64;
    for (index, o) in run.history.operations.iter_mut().filter(|o| o.due_s() >= from_s).enumerate() {
        *o = o.at(o.sent_ns(), Some(o.due_ns + latency_ns));
        if index % one_in != 0 {
            o.outcome = OutcomeKind::Failed;
        }
    }
    run
}

fn starved() -> RunDirectory {
    overloaded(plan(&[]), 5.0, 3, 0.5)
}

fn is_excused(run: &RunDirectory) -> bool {
    let report = evaluate(run, &failover::analyse(run)).remove(0);
    assert!(!report.holds, "{report:?}");
    report.undecided
}

#[test]
fn starved_nodes_make_a_run_inconclusive() {
    let judgement = assess(&starved()).judgement;
    assert_eq!(judgement.verdict, Verdict::Inconclusive);
    assert!(judgement.reasons[0].ends_with("other programs used 40 % of the CPUs"), "{judgement:?}");
}

#[test]
fn failures_that_do_not_look_like_overload_are_not_excused() {
    assert!(!is_excused(&overloaded(plan_with_fault(&[]), 5.0, 3, 0.5)), "it has a fault");
    assert!(!is_excused(&overloaded(plan(&[]), 5.0, 3, 0.01)), "its answers are prompt");
    assert!(!is_excused(&overloaded(plan(&[]), 5.0, 100, 0.5)), "it is nearly stuck");
    assert!(!is_excused(&overloaded(plan(&[]), 18.0, 3, 0.5)), "it was too short to tell");
    let mut run = starved();
    run.history
        .operations
        .iter_mut()
        .filter(|o| o.due_s() > 15.0)
        .for_each(|o| o.outcome = OutcomeKind::Failed);
    assert!(!is_excused(&run), "it ended up stuck");
}

#[test]
fn overload_that_other_programs_may_not_have_caused_is_not_excused() {
    let not_excused = |why: &str, change: fn(&mut RunDirectory)| {
        let mut run = starved();
        change(&mut run);
        assert!(!is_excused(&run), "{why}");
    };
    not_excused("nothing waited for a CPU", |run| lower(run, CpuPressurePercent));
    not_excused("it had the CPUs to itself", |run| lower(run, OtherCpuPercent));
    not_excused("it was idle", |run| run.nodes.iter_mut().for_each(|sample| sample.cpu_percent = 2.0));
    not_excused("its containers used the CPUs", |run| run.manifest.driver = "docker".into());
    not_excused("it may be the other program", |run| run.manifest.driver = Manifest::EXISTING.into());
    not_excused("overload cannot break this limit", |run| limit(run, &["success_rate < 0.01"]));
}

fn lower(run: &mut RunDirectory, metric: MachineMetric) {
    run.machine.iter_mut().filter(|one| one.metric == metric).for_each(|one| one.value = 10.0);
}
