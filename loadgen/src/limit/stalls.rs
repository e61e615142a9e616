//! The times in which the machine itself stalled, and what they do to limits. Pure.
//!
//! A stall is a slow sync or a late timer of the run's probes. One that the run may have caused itself does not count, so
//! that overload is no excuse.

use std::{collections::BTreeMap, time::Duration};

use super::{LimitReport, Measured};
use crate::{
    quantity::{percent, time},
    record::{MachineMetric, MachineSample, Manifest, NodeSample, Operation},
    scenario::{Driver, Limit, Load, OutcomeKind},
    statistics::Distribution,
};

/// The pause between two measurements of a probe.
pub const PROBE_PERIOD: Duration = Duration::from_millis(10);
/// A shorter sync or delay of a timer is no stall, ms.
pub const MIN_STALL_MS: f64 = 10.0;
/// If stalls take more of the measured time, a limit that excludes them is undecided.
pub const MAX_STALLED_SHARE: f64 = 0.9;
/// A sync is a stall if it also takes this many times as long as usual. A disk that is always slow does not stall.
const TIMES_USUAL: f64 = 10.0;
/// A run that uses this much of the processors may itself delay a probe, percent.
const OWN_CPU_PERCENT: f64 = 60.0;
/// So may one that writes this fast, MiB/s.
const OWN_WRITE_MIB_S: f64 = 64.0;
/// After a stall, the nodes get this share of its length to work off their backlog,
const BACKLOG: f64 = 0.1;
/// but at most this long, s.
const MAX_BACKLOG_S: f64 = 0.25;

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

/// The stalls of a run. The default has none.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Stalls {
    /// In order of their beginning.
    stalls: Vec<Stall>,
    /// The stalls with their margins.
    excluded: Spans,
    /// The length of the stages that are no warm-up, and how much of them is excluded, s.
    measured_s: (f64, f64),
}

impl Stalls {
    /// Finds the stalls of a load that ended at `end_s`. `nodes` tell what containers have used, which are no child
    /// processes of the run.
    pub fn of(
        machine: &[MachineSample],
        nodes: &[NodeSample],
        manifest: &Manifest,
        load: &Load,
        end_s: f64,
    ) -> Self {
        let of = |metric| machine.iter().filter(move |sample| sample.metric == metric);
        let usual: Distribution = of(MachineMetric::SyncMedianMs).map(|sample| sample.value).collect();
        let slow_ms = MIN_STALL_MS.max(TIMES_USUAL * usual.quantile(0.25).unwrap_or(0.0));
        // The disk of this machine says nothing about nodes that may be elsewhere.
        let is_remote = [Driver::Hosts.name(), Manifest::EXISTING].contains(&manifest.driver.as_str());
        let slow_ms = if is_remote { f64::INFINITY } else { slow_ms };
        let busy = Spans::of(own_load(machine, nodes, manifest));
        let mut stalls: Vec<Stall> = [
            (MachineMetric::SyncMs, slow_ms, Resource::Disk),
            (MachineMetric::TimerLateMs, MIN_STALL_MS, Resource::Cpu),
        ]
        .into_iter()
        .flat_map(|(metric, least_ms, resource)| {
            let slow = of(metric).filter(move |sample| sample.value >= least_ms);
            slow.map(move |sample| Stall { from_s: sample.from_s, to_s: sample.to_s, resource })
        })
        .filter(|stall| 2.0 * busy.overlap_s(stall.from_s, stall.to_s) < stall.to_s - stall.from_s)
        .collect();
        stalls.sort_by(|a, b| a.from_s.total_cmp(&b.from_s));
        // A stall may have begun while the probe paused.
        let excluded = Spans::of(stalls.iter().map(|Stall { from_s, to_s, .. }| {
            (from_s - PROBE_PERIOD.as_secs_f64(), to_s + MAX_BACKLOG_S.min(BACKLOG * (to_s - from_s)))
        }));
        let (mut from_s, mut measured_s) = (0.0, (0.0, 0.0));
        for stage in &load.stages {
            let to_s = end_s.min(from_s + stage.length.as_secs_f64()).max(from_s);
            if !stage.warmup {
                measured_s.0 += to_s - from_s;
                measured_s.1 += excluded.overlap_s(from_s, to_s);
            }
            from_s = to_s;
        }
        Self { stalls, excluded, measured_s }
    }

    /// Whether the machine never stalled, or was not measured.
    pub fn is_empty(&self) -> bool {
        self.stalls.is_empty()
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

    /// Whether a wait was mostly spent in stalls.
    pub fn explain(&self, from_s: f64, to_s: f64) -> bool {
        match to_s > from_s {
            true => 2.0 * self.overlap_s(from_s, to_s) >= to_s - from_s,
            false => self.excluded.contains(from_s),
        }
    }

    /// An operation without the time that it spent in stalls. `None` if it says nothing about the system: stalls
    /// explain its wait, and it was due in one or got no answer.
    pub fn discount(&self, operation: &Operation) -> Option<Operation> {
        if self.is_empty() {
            return Some(*operation);
        }
        let due_s = operation.due_s();
        let done_s = operation.done_s().unwrap_or(due_s);
        let is_exposed = operation.outcome != OutcomeKind::Ok || self.excluded.contains(due_s);
        if is_exposed && self.explain(due_s, done_s) {
            return None;
        }
        let earlier = |at_ns: i64| at_ns - (self.overlap_s(due_s, at_ns as f64 / 1e9) * 1e9) as i64;
        Some(match operation.outcome {
            OutcomeKind::Ok => {
                operation.at(operation.sent_ns().map(earlier), operation.done_ns().map(earlier))
            }
            _ => *operation,
        })
    }

    /// Judges a limit. `measure` finds its value, with stalls left out or not.
    ///
    /// A limit with the scope `unstalled` is judged without stalls. Any other is undecided if only stalls break it.
    pub fn judge(&self, limit: &Limit, ended_early: bool, measure: impl Fn(bool) -> Measured) -> LimitReport {
        let report = |unstalled| measure(unstalled).report(limit, ended_early);
        let mut whole = report(false);
        if self.is_empty() {
            return whole;
        }
        let left_out = format!("{} of machine stalls", time(self.excluded_s() * 1e3));
        if limit.excludes_stalls() {
            let mut rest = report(true);
            rest.shown.push_str(&format!(", without {left_out}"));
            if rest.holds && self.share() > MAX_STALLED_SHARE {
                let (share, most) = (percent(self.share()), percent(MAX_STALLED_SHARE));
                rest.shown
                    .push_str(&format!("; that is {share} of the load, and at most {most} may be excluded"));
                (rest.holds, rest.undecided) = (false, true);
            }
            rest.undecided |= rest.samples == 0 && whole.samples > 0;
            return rest;
        }
        if !whole.holds && whole.samples > 0 {
            let rest = report(true);
            if rest.holds || (!whole.undecided && (rest.undecided || rest.samples == 0)) {
                whole.undecided = true;
                let excuse =
                    format!(", but only while the machine stalled: {} without {left_out}", rest.shown);
                whole.shown.push_str(&excuse);
            }
        }
        whole
    }
}

/// The times in which the run itself loaded the machine so much that it may have delayed a probe, s.
pub fn own_load(machine: &[MachineSample], nodes: &[NodeSample], manifest: &Manifest) -> Vec<(f64, f64)> {
    // A node's sample is about the second before it, and in percent of one core.
    let mut containers = BTreeMap::<i64, f64>::new();
    for sample in nodes.iter().filter(|_| manifest.driver == Driver::Docker.name()) {
        let percent = f64::from(sample.cpu_percent) / manifest.machine.cores.max(1) as f64;
        *containers.entry(sample.at_s.round() as i64).or_default() += percent;
    }
    let is_busy = |sample: &&MachineSample| match sample.metric {
        MachineMetric::OwnCpuPercent => {
            let containers = containers.get(&(sample.to_s.round() as i64));
            sample.value + containers.unwrap_or(&0.0) >= OWN_CPU_PERCENT
        }
        MachineMetric::OwnWriteMibS => sample.value >= OWN_WRITE_MIB_S,
        _ => false,
    };
    machine.iter().filter(is_busy).map(|sample| (sample.from_s, sample.to_s)).collect()
}

/// A set of times: spans that are in order and apart, each with its beginning, its end, and the length of all before it.
#[derive(Debug, Clone, Default, PartialEq)]
struct Spans(Vec<(f64, f64, f64)>);

impl Spans {
    fn of(spans: impl IntoIterator<Item = (f64, f64)>) -> Self {
        let mut spans: Vec<(f64, f64)> = spans.into_iter().collect();
        spans.sort_by(|a, b| a.0.total_cmp(&b.0));
        let mut joined: Vec<(f64, f64, f64)> = Vec::new();
        for (from, to) in spans {
            match joined.last_mut() {
                Some(last) if from <= last.1 => last.1 = last.1.max(to),
                Some(&mut (last_from, last_to, before)) => {
                    joined.push((from, to, before + last_to - last_from))
                }
                None => joined.push((from, to, 0.0)),
            }
        }
        Self(joined)
    }

    /// The last span that has begun by then.
    fn last_by(&self, at_s: f64) -> Option<&(f64, f64, f64)> {
        self.0[..self.0.partition_point(|span| span.0 <= at_s)].last()
    }

    fn contains(&self, at_s: f64) -> bool {
        self.last_by(at_s).is_some_and(|span| at_s <= span.1)
    }

    fn overlap_s(&self, from_s: f64, to_s: f64) -> f64 {
        let until =
            |at_s: f64| self.last_by(at_s).map_or(0.0, |(from, to, before)| before + to.min(at_s) - from);
        (until(to_s) - until(from_s)).max(0.0)
    }
}
