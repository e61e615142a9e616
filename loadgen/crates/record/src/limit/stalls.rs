//! The times in which the machine itself stalled. Pure.
//!
//! A stall is a slow sync or a late timer of the run's probes. It does not count if the run may have caused it, or while faults
//! leave no majority, so that neither overload nor a fault is excused.

use std::{collections::BTreeSet, time::Duration};

use loadgen_scenario::{Driver, OutcomeKind, Scenario, fault::FaultKind};

use super::{
    LATEST_MS,
    overload::is_overloaded,
    own_load::{cpu_bursts, own_load, write_bursts},
    spans::Spans,
};
use crate::{
    Event, EventKind, MachineMetric, MachineSample, Manifest, NodeSample, Operation,
    statistics::Distribution, table::Rows,
};

/// The pause between two measurements of a probe.
pub const PROBE_PERIOD: Duration = Duration::from_millis(10);
/// A shorter sync or delay of a timer is no stall, ms.
pub const MIN_STALL_MS: f64 = 10.0;
/// A sync is a stall if it also takes this many times as long as usual. A disk that is always slow does not stall.
const TIMES_USUAL: f64 = 10.0;
/// Operations that queue behind the backlog of a stall get this share of its length.
const QUEUEING: f64 = 0.1;
/// But they get at most this long, s.
const MAX_QUEUEING_S: f64 = 0.1;
/// If a wait had more time than this without a stall, the system could have answered, s.
const MAX_UNSTALLED_S: f64 = 0.1;
/// A success says nothing about the system's latency if stalls took this share of it.
const DISTURBING: f64 = 0.25;
/// An operation waits for a processor at most about this often, each time as long as the probe.
const WAKE_UPS: f64 = 10.0;

/// What stalled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource {
    /// A sync was slow.
    Disk,
    /// A timer fired late.
    Cpu,
}

/// One measurement that was too long.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Stall {
    /// When it began, s.
    pub from_s: f64,
    /// When it ended, s.
    pub to_s: f64,
    /// What stalled.
    pub resource: Resource,
}

/// What a run has recorded, without its operations.
#[derive(Debug, Clone, Copy)]
pub struct Recordings<'a> {
    /// What was to happen.
    pub scenario: &'a Scenario,
    /// What ran where.
    pub manifest: &'a Manifest,
    /// The samples of the machine.
    pub machine: &'a [MachineSample],
    /// The samples of the nodes. They tell what containers have used, which are no child processes of the run.
    pub nodes: &'a [NodeSample],
    /// Faults and heals, in order of time.
    pub events: &'a [Event],
    /// When the load ended, s.
    pub end_s: f64,
}

/// The stalls of a run. The default has none.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Stalls {
    /// In order of their beginning.
    stalls: Vec<Stall>,
    /// The times of the stalls themselves.
    measured: Spans,
    /// The stalls with their backlogs.
    excluded: Spans,
    /// When other programs competed for the CPU. This slows everything down, without a stall.
    contended: Spans,
    /// By how much that can have delayed an operation.
    contention_ms: f64,
    /// When the run itself kept the machine busy.
    own: Spans,
    /// When the disk mostly flushed the data of the run.
    flushing: Spans,
    /// When the load generator was held up.
    pauses: Spans,
    /// The same with their backlogs.
    paused: Spans,
    /// The length of the stages that are no warm-up, and how much of them is excluded, s.
    measured_s: (f64, f64),
}

impl Stalls {
    /// Finds the stalls of a run. Its `operations` are in order of their due times.
    pub fn of(recordings: Recordings<'_>, operations: Rows<'_, Operation>) -> Self {
        let Recordings { scenario, manifest, machine, nodes, events, end_s } = recordings;
        let of = |metric| machine.iter().filter(move |sample| sample.metric == metric);
        let usual: Distribution = of(MachineMetric::SyncMedianMs).map(|sample| sample.value).collect();
        let slow_ms = MIN_STALL_MS.max(TIMES_USUAL * usual.quantile(0.25).unwrap_or(0.0));
        // The disk of this machine says nothing about nodes that may be elsewhere.
        let is_remote = [Driver::Hosts.name(), Driver::Kubernetes.name(), Manifest::EXISTING]
            .contains(&manifest.driver.as_str());
        let slow_ms = if is_remote { f64::INFINITY } else { slow_ms };
        let busy = Spans::of(own_load(machine, nodes, manifest));
        let flushing = Spans::of(write_bursts(machine));
        let computing = Spans::of(cpu_bursts(machine, nodes, manifest));
        let is_in_burst = |stall: &Stall| {
            let covers =
                |own: &Spans| 2.0 * own.overlap_s(stall.from_s, stall.to_s) >= stall.to_s - stall.from_s;
            covers(&computing)
                || (stall.resource == Resource::Disk
                    && (flushing.contains(stall.from_s) || covers(&flushing)))
        };
        let is_from_outside = |from_s: f64, to_s: f64| 2.0 * busy.overlap_s(from_s, to_s) < to_s - from_s;
        let contended = of(MachineMetric::CpuPressurePercent)
            .filter(|sample| is_overloaded(sample.value) && is_from_outside(sample.from_s, sample.to_s));
        let contended = Spans::of(contended.map(|sample| (sample.from_s, sample.to_s)));
        let down = Spans::of(without_majority(events, scenario.cluster.nodes));
        let mut stalls: Vec<Stall> = [
            (MachineMetric::SyncMs, slow_ms, Resource::Disk),
            (MachineMetric::TimerLateMs, MIN_STALL_MS, Resource::Cpu),
        ]
        .into_iter()
        .flat_map(|(metric, least_ms, resource)| {
            let slow = of(metric).filter(move |sample| sample.value >= least_ms);
            slow.map(move |sample| Stall { from_s: sample.from_s, to_s: sample.to_s, resource })
        })
        .filter(|stall| is_from_outside(stall.from_s, stall.to_s) && !is_in_burst(stall))
        .filter(|stall| down.overlap_s(stall.from_s, stall.to_s) == 0.0)
        .collect();
        stalls.sort_by(|a, b| a.from_s.total_cmp(&b.from_s));
        let excluded = with_backlogs(&stalls, operations);
        let (mut from_s, mut measured_s) = (0.0, (0.0, 0.0));
        for stage in &scenario.load.stages {
            let to_s = end_s.min(from_s + stage.length.as_secs_f64()).max(from_s);
            if !stage.warmup {
                measured_s.0 += to_s - from_s;
                measured_s.1 += excluded.overlap_s(from_s, to_s);
            }
            from_s = to_s;
        }
        let measured = Spans::of(stalls.iter().map(|stall| (stall.from_s, stall.to_s)));
        let pauses = pauses(operations, machine, &down);
        let held_up: Vec<Stall> =
            pauses.iter().map(|(from_s, to_s)| Stall { from_s, to_s, resource: Resource::Cpu }).collect();
        Self {
            stalls,
            measured,
            excluded,
            contention_ms: contention_delay_ms(machine, &contended),
            contended,
            own: Spans::of(busy.iter().chain(flushing.iter()).chain(computing.iter())),
            flushing,
            pauses,
            paused: with_backlogs(&held_up, operations),
            measured_s,
        }
    }

    /// For how much of some time the run itself kept the machine busy, s.
    pub fn own_load_s(&self, from_s: f64, to_s: f64) -> f64 {
        self.own.overlap_s(from_s, to_s)
    }

    /// Whether the disk was busy with the run's own data at some moment.
    pub fn is_flushing(&self, at_s: f64) -> bool {
        self.flushing.contains(at_s)
    }

    /// Whether it is known when the load generator was so late. If not, no request can be left out, and all are in doubt.
    pub fn locates(&self, late_ms: f64) -> bool {
        2.0 * self.longest_pause_ms() >= late_ms
    }

    /// The longest time for which the load generator was held up.
    pub fn longest_pause_ms(&self) -> f64 {
        self.pauses.iter().map(|(from_s, to_s)| (to_s - from_s) * 1e3).fold(0.0, f64::max)
    }

    /// Whether the machine never stalled, or was not measured.
    pub fn is_empty(&self) -> bool {
        self.excluded.is_empty()
    }

    /// Every stall, in order of their beginning.
    pub fn all(&self) -> &[Stall] {
        &self.stalls
    }

    /// How much of the load after the warm-up is excluded, s.
    pub fn excluded_s(&self) -> f64 {
        self.measured_s.1
    }

    /// The same as a share.
    pub fn share(&self) -> f64 {
        if self.measured_s.0 > 0.0 { self.measured_s.1 / self.measured_s.0 } else { 0.0 }
    }

    /// How much of the time between two moments is excluded, s.
    pub fn overlap_s(&self, from_s: f64, to_s: f64) -> f64 {
        self.excluded.overlap_s(from_s, to_s)
    }

    /// When the stalls began that still had an effect at some moment, s; that moment, if there are none.
    pub fn began_s(&self, at_s: f64) -> f64 {
        self.excluded.began_s(at_s).unwrap_or(at_s)
    }

    /// By how much stalls may have lengthened an outage, s. Those that were over before it ended have not.
    pub fn delay_s(&self, from_s: f64, to_s: f64) -> f64 {
        self.measured.overlap_s(self.began_s(to_s).max(from_s), to_s)
    }

    /// Whether a wait was spent in stalls, but for a short time.
    pub fn explain(&self, from_s: f64, to_s: f64) -> bool {
        match to_s > from_s {
            true => {
                to_s - from_s - self.overlap_s(from_s, to_s) <= MAX_UNSTALLED_S.min((to_s - from_s) / 2.0)
            }
            false => self.excluded.contains(from_s),
        }
    }

    /// Whether an operation says nothing about the system: stalls explain its failure, or much of its latency.
    pub fn disturbs(&self, operation: &Operation) -> bool {
        if self.is_empty() {
            return false;
        }
        let due_s = operation.due_s();
        let done_s = operation.done_s().unwrap_or(due_s);
        match operation.outcome {
            OutcomeKind::Ok => self.overlap_s(due_s, done_s) > DISTURBING * (done_s - due_s),
            _ => self.explain(due_s, done_s),
        }
    }

    /// Whether other programs competed for the CPUs at some moment.
    pub fn is_contended(&self, at_s: f64) -> bool {
        self.contended.contains(at_s)
    }

    /// For which share of the load they did.
    pub fn contended_share(&self) -> f64 {
        self.contended.overlap_s(0.0, f64::MAX) / self.measured_s.0.max(f64::MIN_POSITIVE)
    }

    /// By how much that can have delayed an operation.
    pub fn contention_ms(&self) -> f64 {
        self.contention_ms
    }

    /// The same stalls, with the pauses of the load generator.
    #[must_use]
    pub fn with_pauses(&self) -> Self {
        Self {
            measured: Spans::of(self.measured.iter().chain(self.pauses.iter())),
            excluded: Spans::of(self.excluded.iter().chain(self.paused.iter())),
            ..self.clone()
        }
    }
}

/// The times that stalls have disturbed. A stall may have begun while the probe paused. It lasts until the operations that
/// waited in it are answered, but at most as long again.
fn with_backlogs(stalls: &[Stall], operations: Rows<'_, Operation>) -> Spans {
    let mut spans: Vec<(f64, f64)> = Vec::new();
    // Of the stalls in the last span: their length together, their end, and the end of their operations, s.
    let (mut stalled_s, mut end_s, mut drained_s) = (0.0, f64::NEG_INFINITY, f64::NEG_INFINITY);
    for stall in stalls {
        let from_s = stall.from_s - PROBE_PERIOD.as_secs_f64();
        if spans.last().is_none_or(|last| last.1 < from_s) {
            spans.push((from_s, from_s));
            (stalled_s, end_s, drained_s) = (0.0, from_s, from_s);
        }
        let waiting = operations.due_between(end_s, stall.to_s);
        let answered = waiting.iter().filter(|operation| operation.outcome == OutcomeKind::Ok);
        drained_s = answered.filter_map(|operation| operation.done_s()).fold(drained_s, f64::max);
        stalled_s += (stall.to_s - stall.from_s.max(end_s)).max(0.0);
        end_s = stall.to_s.max(end_s);
        let backlog_s = (drained_s - end_s).clamp(0.0, stalled_s);
        if let Some(last) = spans.last_mut() {
            last.1 = last.1.max(end_s + backlog_s + (QUEUEING * stalled_s).min(MAX_QUEUEING_S));
        }
    }
    Spans::of(spans)
}

/// The times in which faults affected so many of the `voters` that the others could not serve, s.
pub fn without_majority(events: &[Event], voters: u32) -> Vec<(f64, f64)> {
    let counts = |event: &&Event| {
        let is_tolerable = FaultKind::named(&event.detail).is_some_and(|kind| kind.properties().is_tolerable);
        event.node <= u64::from(voters) && !is_tolerable
    };
    // A node may have several faults at once.
    let mut active = BTreeSet::new();
    let mut times = Vec::<(f64, f64)>::new();
    for event in events.iter().filter(counts) {
        match event.event {
            EventKind::Fault => active.insert((event.node, event.fault)),
            EventKind::Heal => active.remove(&(event.node, event.fault)),
            EventKind::Leader => continue,
        };
        let down: BTreeSet<_> = active.iter().map(|(node, _)| node).collect();
        let open = times.last_mut().filter(|time| time.1.is_infinite());
        match (open, 2 * down.len() >= voters as usize) {
            (None, true) => times.push((event.completed_s, f64::INFINITY)),
            (Some(time), false) => time.1 = event.completed_s,
            (None, false) | (Some(_), true) => {}
        }
    }
    times
}

/// The times in which the load generator was held up: an operation was overdue, and none was sent, or the generator was
/// far behind, or the whole run stood still while the cluster was not `down` anyway.
fn pauses(operations: Rows<'_, Operation>, machine: &[MachineSample], down: &Spans) -> Spans {
    let frozen = machine
        .iter()
        .filter(|sample| sample.metric == MachineMetric::TimerLateMs && sample.value > LATEST_MS / 2.0);
    let mut pauses: Vec<(f64, f64)> = frozen.map(|sample| (sample.from_s, sample.to_s)).collect();
    pauses.retain(|(from_s, to_s)| down.overlap_s(*from_s, *to_s) == 0.0);
    let mut last_sent_s = f64::NEG_INFINITY;
    for operation in operations.iter().filter(|operation| !operation.is_setup()) {
        let Some(sent_s) = operation.sent_ns().map(|at_ns| at_ns as f64 / 1e9) else { continue };
        let due_s = operation.due_s();
        let from_s = if (sent_s - due_s) * 1e3 > LATEST_MS { due_s } else { due_s.max(last_sent_s) };
        if (sent_s - from_s) * 1e3 >= MIN_STALL_MS {
            // A generator that is behind sends millions of operations late.
            match pauses.last_mut() {
                Some(last) if (last.0..=last.1).contains(&from_s) => last.1 = last.1.max(sent_s),
                _ => pauses.push((from_s, sent_s)),
            }
        }
        last_sent_s = last_sent_s.max(sent_s);
    }
    Spans::of(pauses)
}

/// How long competition for the CPU can have delayed an operation, by the usual delay of the probe in those times.
fn contention_delay_ms(machine: &[MachineSample], contended: &Spans) -> f64 {
    let timers = machine
        .iter()
        .filter(|sample| sample.metric == MachineMetric::TimerLateMs && contended.contains(sample.from_s));
    // Longer delays are stalls.
    let delays: Distribution = timers.map(|sample| sample.value.min(MIN_STALL_MS)).collect();
    WAKE_UPS * delays.quantile(0.5).unwrap_or(0.0)
}
