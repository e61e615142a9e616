//! Synthetic runs on a machine that stalls.

use loadgen_record::{MachineMetric, MachineSample};
use loadgen_scenario::{Limit, Target};

use super::{SyntheticRun, fault, fault_event, leader, stage};
use loadgen_record::read::RunDirectory;

/// Twenty seconds at 200/s without a fault, in which service stops at these times.
pub fn plan(outages: &[(f64, f64)]) -> SyntheticRun {
    SyntheticRun {
        stages: vec![stage(20, 200.0, false)],
        faults: Vec::new(),
        outages: outages.to_vec(),
        events: vec![leader(-3.0, 2, 1)],
        give_up_one_in: u64::MAX,
    }
}

/// The same, and n1 is down from 10 s to 13 s.
pub fn plan_with_fault(outages: &[(f64, f64)]) -> SyntheticRun {
    use loadgen_record::EventKind::{Fault, Heal};
    let mut plan = plan(outages);
    plan.faults.push(fault(10, Target::node(1)));
    plan.events.extend([fault_event(Fault, 0, 1, 10.0), fault_event(Heal, 0, 1, 13.0)]);
    plan
}

/// Stretches of 200 ms, one every two seconds.
pub fn regular() -> Vec<(f64, f64)> {
    (0..9).map(|place| f64::from(place) * 2.0 + 1.0).map(|from_s| (from_s, from_s + 0.2)).collect()
}

/// Lets a probe take as long as each of these times.
pub fn stall(run: &mut RunDirectory, metric: MachineMetric, times: &[(f64, f64)]) {
    let sample =
        |&(from_s, to_s): &(f64, f64)| MachineSample { from_s, to_s, metric, value: (to_s - from_s) * 1e3 };
    run.machine.extend(times.iter().map(sample));
}

/// Lets a metric have a value in every second.
pub fn always(run: &mut RunDirectory, metric: MachineMetric, value: f64) {
    let sample =
        |second: u32| MachineSample { from_s: second.into(), to_s: (second + 1).into(), metric, value };
    run.machine.extend((0..20).map(sample));
}

/// Replaces the limits.
pub fn limit(run: &mut RunDirectory, texts: &[&str]) {
    let faults = run.scenario.faults.len();
    run.scenario.pass.limits =
        texts.iter().map(|text| Limit::parse(text, faults, Default::default()).unwrap()).collect();
}
