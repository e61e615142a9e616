//! When the run itself, and not another program, kept the machine busy. Pure.

use std::collections::BTreeMap;

use loadgen_scenario::Driver;

use crate::{MachineMetric, MachineSample, Manifest, NodeSample};

/// A run that uses this much of the processors may itself delay a probe, percent.
const OWN_CPU_PERCENT: f64 = 60.0;
/// So may one that writes this fast, MiB/s, unless other programs write more.
const OWN_WRITE_MIB_S: f64 = 64.0;
/// Flushing this much within a second may stall a disk, MiB.
const BURST_MIB: f64 = 12.0;
/// Writes within this many seconds of a burst compete with it.
const NEAR_S: usize = 2;
/// A run dominates the CPU if it uses this many times as much as everything else.
const DOMINANT: f64 = 4.0;

/// The times in which the run itself loaded the machine so much that it may have delayed a probe, s.
pub fn own_load(machine: &[MachineSample], nodes: &[NodeSample], manifest: &Manifest) -> Vec<(f64, f64)> {
    let containers = container_cpu(nodes, manifest);
    // The kernel charges a process for whole folios of the page cache, so single seconds may be far too high.
    let written = |metric| {
        machine.iter().filter(|sample| sample.metric == metric).map(|sample| sample.value).sum::<f64>()
    };
    let writes_most = 2.0 * written(MachineMetric::OwnWriteMibS) >= written(MachineMetric::WriteMibS);
    let is_busy = |sample: &&MachineSample| match sample.metric {
        MachineMetric::OwnCpuPercent => {
            let containers = containers.get(&(sample.to_s.round() as i64));
            sample.value + containers.unwrap_or(&0.0) >= OWN_CPU_PERCENT
        }
        MachineMetric::OwnWriteMibS => writes_most && sample.value >= OWN_WRITE_MIB_S,
        _ => false,
    };
    machine.iter().filter(is_busy).map(|sample| (sample.from_s, sample.to_s)).collect()
}

/// The share of all CPUs that the nodes' containers used, percent, by the end of the second.
fn container_cpu(nodes: &[NodeSample], manifest: &Manifest) -> BTreeMap<i64, f64> {
    // A node's sample is about the second before it, and in percent of one core.
    let mut containers = BTreeMap::<i64, f64>::new();
    for sample in nodes.iter().filter(|_| manifest.driver == Driver::Docker.name()) {
        let percent = f64::from(sample.cpu_percent) / manifest.machine.cores.max(1) as f64;
        *containers.entry(sample.at_s.round() as i64).or_default() += percent;
    }
    containers
}

fn samples(machine: &[MachineSample], metric: MachineMetric) -> Vec<&MachineSample> {
    machine.iter().filter(|sample| sample.metric == metric).collect()
}

/// The value of the first sample that ends at or after a time.
fn value_at(samples: &[&MachineSample], at_s: f64) -> Option<f64> {
    samples.get(samples.partition_point(|sample| sample.to_s < at_s)).map(|sample| sample.value)
}

/// The times in which the disk mostly flushed the run's own data, such as a checkpoint, s.
///
/// A process is charged when it writes to the page cache, and the disk stalls later, when that is flushed. So this keeps
/// a balance of what the run has written and the disk has not.
pub(super) fn write_bursts(machine: &[MachineSample]) -> Vec<(f64, f64)> {
    let cached = samples(machine, MachineMetric::OwnWriteMibS);
    let flushed = samples(machine, MachineMetric::WriteMibS);
    let mut dirty_mib = 0.0;
    // What each second flushed of the run's data, and of that of others.
    let mut shares = Vec::new();
    for second in &flushed {
        let length_s = second.to_s - second.from_s;
        dirty_mib += value_at(&cached, second.to_s).unwrap_or(0.0) * length_s;
        let own_mib = (second.value * length_s).min(dirty_mib);
        dirty_mib -= own_mib;
        shares.push((own_mib, second.value * length_s - own_mib));
    }
    let is_own = |place: &usize| {
        let near = &shares[place.saturating_sub(NEAR_S)..shares.len().min(place + NEAR_S + 1)];
        shares[*place].0 >= BURST_MIB && near.iter().map(|(own, others)| own - others).sum::<f64>() > 0.0
    };
    // Data counts as flushed when it is submitted, and the disk may need the next second for it.
    (0..flushed.len())
        .filter(is_own)
        .map(|place| (flushed[place].from_s, flushed[place].to_s + 1.0))
        .collect()
}

/// The delays of the probe's timer that a short burst of the run's own CPU use accounts for, s: tasks queued for that
/// long, the run used all processors for that long, and little else ran.
pub(super) fn cpu_bursts(
    machine: &[MachineSample],
    nodes: &[NodeSample],
    manifest: &Manifest,
) -> Vec<(f64, f64)> {
    let containers = container_cpu(nodes, manifest);
    let own = samples(machine, MachineMetric::OwnCpuPercent);
    let others = samples(machine, MachineMetric::OtherCpuPercent);
    let pressure = samples(machine, MachineMetric::CpuPressurePercent);
    let burst = |timer: &MachineSample| {
        let containers = containers.get(&(timer.to_s.ceil() as i64)).unwrap_or(&0.0);
        let own = value_at(&own, timer.to_s)? + containers;
        let others = value_at(&others, timer.to_s)? - containers;
        let percent_of_second = timer.value / 10.0;
        let is_own =
            own.min(value_at(&pressure, timer.to_s)?) >= percent_of_second && own >= DOMINANT * others;
        is_own.then_some((timer.from_s, timer.to_s))
    };
    samples(machine, MachineMetric::TimerLateMs).into_iter().filter_map(burst).collect()
}
