//! Finds the long waits of a run, and gives each a cause. Pure.

use std::cell::LazyCell;

use loadgen_record::{
    EventKind, MachineMetric, MachineSample,
    limit::{Resource, Stalls, is_overloaded},
    quantity::time,
    read::{Operation, RunDirectory},
    statistics::milliseconds,
};
use loadgen_scenario::{OperationId, OutcomeKind};

use crate::failover::{Failover, words::fault_name};

/// A wait is long from here on, ms.
pub const LONG_MS: f64 = 25.0;
/// Only this many of the longest waits are kept.
const MAX_WAITS: usize = 10_000;
/// What a node logs or the run observes may come this much after the answers, s.
const SEEN_LATE_S: f64 = 0.05;
/// Clients find a new leader within this time, s. An earlier election does not explain why they still waited.
const FINDS_LEADER_S: f64 = 1.0;
/// An operation waits for a processor at most about this often, each time as long as the probe.
const WAKE_UPS: f64 = 10.0;
/// A run that uses this much of the processors builds up queues of any length, percent.
const SATURATED_PERCENT: f64 = 90.0;

/// Why users waited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Cause {
    /// An injected fault.
    Fault,
    /// An election that no fault explains.
    Election,
    /// A node made or installed a snapshot.
    Snapshot,
    /// The disk of a node was slow, and no other program was to blame.
    NodeDisk,
    /// The machine's disk stalled.
    MachineDisk,
    /// The machine's processors were taken, by others or by the run itself.
    MachineCpu,
    /// The load generator sent operations late.
    Generator,
    /// Nothing that was recorded explains it.
    Unexplained,
    /// The system answered with errors.
    Errors,
}

impl Cause {
    /// The name used in files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Fault => "fault",
            Self::Election => "election",
            Self::Snapshot => "snapshot",
            Self::NodeDisk => "node_disk",
            Self::MachineDisk => "machine_disk",
            Self::MachineCpu => "machine_cpu",
            Self::Generator => "generator",
            Self::Errors => "errors",
            Self::Unexplained => "unexplained",
        }
    }

    /// The cause for people.
    pub fn words(self) -> &'static str {
        match self {
            Self::Fault => "a fault",
            Self::Election => "an election",
            Self::Snapshot => "a snapshot",
            Self::NodeDisk => "a node's disk",
            Self::MachineDisk => "host disk",
            Self::MachineCpu => "host CPU",
            Self::Generator => "the load generator",
            Self::Errors => "the system's errors",
            Self::Unexplained => "unexplained",
        }
    }
}

/// Long waits that overlap in time.
#[derive(Debug, Clone, PartialEq)]
pub struct Wait {
    /// When the first of the operations was due, s.
    pub from_s: f64,
    /// When the last of them ended, s.
    pub to_s: f64,
    /// How many operations waited long.
    pub operations: u64,
    /// The longest wait among them, ms.
    pub longest_ms: f64,
    /// The kind of that operation.
    pub operation: OperationId,
    /// Why it waited.
    pub cause: Cause,
    /// What was recorded of the cause, in words.
    pub evidence: String,
}

/// The long waits of the load, the longest first.
pub fn find(run: &RunDirectory, failovers: &[Failover], stalls: &Stalls) -> Vec<Wait> {
    if milliseconds(run.totals().max_wait_ns) < LONG_MS {
        return Vec::new();
    }
    let wait_ms = |operation: &Operation| operation.wait_ns().map_or(0.0, milliseconds);
    // Each with its beginning, its end, its number of operations, and the one that waited longest.
    let mut groups: Vec<(f64, f64, u64, Operation)> = Vec::new();
    let keep_longest = |groups: &mut Vec<(f64, f64, u64, Operation)>| {
        groups.sort_by(|a, b| wait_ms(&b.3).total_cmp(&wait_ms(&a.3)));
        groups.truncate(MAX_WAITS);
    };
    for operation in run.rows().iter().filter(|operation| wait_ms(operation) >= LONG_MS) {
        let (due_s, done_s) = span(&operation);
        match groups.last_mut() {
            Some((_, to_s, count, longest)) if due_s <= *to_s => {
                (*to_s, *count) = (to_s.max(done_s), *count + 1);
                // Timeouts differ a little, and the first one is closest to the cause.
                if wait_ms(&operation) > 1.01 * wait_ms(longest) {
                    *longest = operation;
                }
            }
            _ => {
                if groups.len() == 2 * MAX_WAITS {
                    keep_longest(&mut groups);
                }
                groups.push((due_s, done_s, 1, operation));
            }
        }
    }
    keep_longest(&mut groups);
    let records = Records::of(run, failovers, stalls);
    let wait = |(from_s, to_s, operations, longest): (f64, f64, u64, Operation)| {
        let (cause, evidence) = records.cause(&longest);
        Wait {
            from_s,
            to_s,
            operations,
            longest_ms: wait_ms(&longest),
            operation: longest.kind,
            cause,
            evidence,
        }
    };
    groups.into_iter().map(wait).collect()
}

/// When an operation was due, and when it ended, s.
fn span(operation: &Operation) -> (f64, f64) {
    (operation.due_s(), operation.done_s().unwrap_or(operation.due_s()))
}

/// A cause with its evidence, if there is any.
type Finding = Option<(Cause, String)>;

/// What may explain a wait.
struct Records<'a> {
    run: &'a RunDirectory,
    failovers: &'a [Failover],
    stalls: &'a Stalls,
    /// The samples of the machine, in order of their ends.
    machine: Vec<&'a MachineSample>,
    /// The length of the longest of them, s.
    longest_sample_s: f64,
    /// The longest sync of the probe, ms.
    longest_sync_ms: f64,
}

impl<'a> Records<'a> {
    fn of(run: &'a RunDirectory, failovers: &'a [Failover], stalls: &'a Stalls) -> Self {
        let mut machine: Vec<&MachineSample> = run.machine.iter().collect();
        machine.sort_by(|a, b| a.to_s.total_cmp(&b.to_s));
        let longest_sample_s = machine.iter().map(|sample| sample.to_s - sample.from_s).fold(0.0, f64::max);
        let syncs = machine.iter().filter(|sample| sample.metric == MachineMetric::SyncMs);
        let longest_sync_ms = syncs.map(|sample| sample.value).fold(0.0, f64::max);
        Self { run, failovers, stalls, machine, longest_sample_s, longest_sync_ms }
    }

    /// Causes whose evidence measures the wait itself come first, then events that end it. To coincide is not enough.
    fn cause(&self, operation: &Operation) -> (Cause, String) {
        let during = span(operation);
        (self.stall(during))
            .or_else(|| self.generator(operation))
            .or_else(|| self.fault(during))
            .or_else(|| self.election((during.0.max(during.1 - FINDS_LEADER_S), during.1)))
            .or_else(|| self.errors(during))
            .or_else(|| self.snapshot(during).filter(|_| operation.outcome == OutcomeKind::Ok))
            .or_else(|| self.overload(during))
            .or_else(|| self.node_disk(during))
            .or_else(|| self.slowed_disk(during))
            .or_else(|| self.contention(during))
            .unwrap_or_else(|| (Cause::Unexplained, self.probes(during) + &self.processors(during)))
    }

    /// The highest value of a metric in some time.
    fn highest(&self, metric: MachineMetric, (from_s, to_s): (f64, f64)) -> Option<f64> {
        let later = self.machine[self.machine.partition_point(|sample| sample.to_s < from_s)..].iter();
        let near = later.take_while(|sample| sample.to_s <= to_s + self.longest_sample_s);
        near.filter(|sample| sample.metric == metric && sample.from_s <= to_s)
            .map(|sample| sample.value)
            .reduce(f64::max)
    }

    /// A percentage of the kernel, as the end of a sentence; empty if it is 0 or unknown.
    fn also(&self, name: &str, metric: MachineMetric, during: (f64, f64)) -> String {
        let percent = self.highest(metric, during).filter(|percent| *percent >= 0.5);
        percent.map_or_else(String::new, |percent| format!("; {name} {percent:.0} %"))
    }

    fn stall(&self, during @ (from_s, to_s): (f64, f64)) -> Finding {
        if !self.stalls.explain(from_s, to_s) {
            return None;
        }
        let all = self.stalls.all();
        let begun = all[..all.partition_point(|stall| stall.from_s < to_s + SEEN_LATE_S)].iter().rev();
        // The wait may be in the backlog of stalls that were over.
        let from_s = self.stalls.began_s(from_s);
        let around = (from_s, to_s + SEEN_LATE_S);
        let (mut disk_s, mut cpu_s) = (0.0, 0.0);
        for stall in begun.take_while(|stall| stall.from_s >= from_s) {
            let sum = if stall.resource == Resource::Disk { &mut disk_s } else { &mut cpu_s };
            *sum += stall.to_s - stall.from_s;
        }
        // A thread that gets no processor measures a long sync, too.
        Some(if 2.0 * cpu_s > disk_s {
            let late = time(self.highest(MachineMetric::TimerLateMs, around)?);
            let pressure = self.also("CPU pressure", MachineMetric::CpuPressurePercent, during);
            let steal = self.also("steal", MachineMetric::StealPercent, during);
            (Cause::MachineCpu, format!("the probe's timer fired {late} late{pressure}{steal}"))
        } else {
            let sync = time(self.highest(MachineMetric::SyncMs, around)?);
            let pressure = self.also("I/O pressure", MachineMetric::IoPressurePercent, during);
            let written = self.highest(MachineMetric::WriteMibS, during);
            let written =
                written.map_or_else(String::new, |rate| format!("; all programs wrote {rate:.0} MiB/s"));
            (Cause::MachineDisk, format!("a probe fsync took {sync}{pressure}{written}"))
        })
    }

    fn generator(&self, operation: &Operation) -> Finding {
        let late_ns = operation.send_error_ns()?;
        let evidence = || format!("it was sent {} after it was due", time(milliseconds(late_ns)));
        (2 * late_ns >= operation.wait_ns()?).then(|| (Cause::Generator, evidence()))
    }

    /// The latest fault that was active or, if none was, that had not settled.
    fn fault(&self, during @ (from_s, to_s): (f64, f64)) -> Finding {
        let is_active = |fault: &&Failover| {
            let over_s = fault.settled_s.or(fault.healed_s).unwrap_or(f64::INFINITY).max(fault.until_s);
            fault.asked_s <= to_s && from_s <= over_s
        };
        let disturbing = self.failovers.iter().filter(is_active);
        let fault = disturbing.max_by_key(|fault| fault.healed_s.is_none_or(|at_s| at_s >= from_s))?;
        let healed = fault.healed_s.filter(|at_s| *at_s <= to_s + SEEN_LATE_S);
        let healed = healed.map_or_else(String::new, |at_s| format!(", healed at {at_s:.3} s"));
        let election =
            self.election(during).map_or_else(String::new, |(_, evidence)| format!("; {evidence}"));
        Some((Cause::Fault, format!("{} at {:.3} s{healed}{election}", fault_name(fault), fault.injected_s)))
    }

    fn election(&self, (from_s, to_s): (f64, f64)) -> Finding {
        // The first leader was elected before the load.
        let mut elected = self.run.events.iter().filter(|event| event.event == EventKind::Leader).skip(1);
        let event = elected.find(|event| (from_s..=to_s + SEEN_LATE_S).contains(&event.completed_s))?;
        let term = event.term.map_or_else(String::new, |term| format!(" in term {term}"));
        Some((
            Cause::Election,
            format!("{} became the leader{term} at {:.3} s", self.run.label(event.node), event.completed_s),
        ))
    }

    /// The error with which most operations of one kind ended in this time. A timeout is the wait, and not its cause.
    fn errors(&self, (from_s, to_s): (f64, f64)) -> Finding {
        let due = LazyCell::new(|| self.run.rows().due_between(from_s, to_s.next_up()));
        let timeout_ns = self.run.scenario.load.timeout.as_nanos() as u64;
        let mut current =
            self.run.history.errors.iter().filter(|error| error.first_s <= to_s && from_s <= error.last_s);
        let error = current.find(|error| {
            let alike = || due.iter().filter(|o| o.kind == error.operation);
            let is_refused = |o: &Operation| {
                o.outcome == OutcomeKind::Failed || o.wait_ns().is_some_and(|ns| ns < timeout_ns / 10 * 9)
            };
            let refused = alike().filter(|o| o.outcome == error.outcome).filter(is_refused).count();
            2 * refused.min(error.count as usize) > alike().count()
        })?;
        Some((Cause::Errors, format!("requests ended with: {}", error.example)))
    }

    /// A snapshot that blocks requests releases them when it is done, so the wait must end with it.
    fn snapshot(&self, (from_s, to_s): (f64, f64)) -> Finding {
        let from_s = to_s - ((to_s - from_s) / 2.0).min(2.0 * SEEN_LATE_S);
        let quotes = &self.run.quotes;
        let later = quotes[quotes.partition_point(|line| line.at_s < from_s)..].iter();
        let line =
            later.take_while(|line| line.at_s <= to_s + SEEN_LATE_S).find(|line| line.is_about_snapshot())?;
        Some((Cause::Snapshot, format!("n{} finished a snapshot at {:.3} s", line.node, line.at_s)))
    }

    /// The run itself kept the processors or the disk busy, for most of the wait.
    fn overload(&self, during @ (from_s, to_s): (f64, f64)) -> Finding {
        if 2.0 * self.stalls.own_load_s(from_s, to_s) < to_s - from_s {
            return None;
        }
        let highest = |metric| self.highest(metric, during).unwrap_or(0.0);
        let (sync_ms, timer_ms) = (highest(MachineMetric::SyncMs), highest(MachineMetric::TimerLateMs));
        if 2.0 * sync_ms >= (to_s - from_s) * 1e3 && sync_ms > 2.0 * timer_ms {
            let written = highest(MachineMetric::OwnWriteMibS);
            let evidence = format!(
                "a probe fsync took {}, while the run itself wrote {written:.0} MiB/s",
                time(sync_ms)
            );
            let is_own = self.stalls.is_flushing(from_s.midpoint(to_s));
            return Some((if is_own { Cause::NodeDisk } else { Cause::MachineDisk }, evidence));
        }
        let is_saturated = highest(MachineMetric::OwnCpuPercent) >= SATURATED_PERCENT
            || is_overloaded(highest(MachineMetric::CpuPressurePercent));
        (is_saturated || self.fitting_delay_ms(during).is_some()).then(|| {
            (
                Cause::MachineCpu,
                format!("overload: the run itself saturated the CPU{}", self.processors(during)),
            )
        })
    }

    /// How late the probe's timer was, if waiting for a processor as long can add up to this wait.
    fn fitting_delay_ms(&self, during @ (from_s, to_s): (f64, f64)) -> Option<f64> {
        self.highest(MachineMetric::TimerLateMs, during)
            .filter(|late_ms| WAKE_UPS * late_ms >= (to_s - from_s) * 1e3)
    }

    /// How busy the processors were, as the end of a sentence.
    fn processors(&self, during: (f64, f64)) -> String {
        self.also("CPU pressure", MachineMetric::CpuPressurePercent, during)
            + &self.also("the run's own CPU use", MachineMetric::OwnCpuPercent, during)
    }

    /// Nodes report how long their syncs took, but not when. So a node's longest sync explains only waits that are about as
    /// long, unless all its syncs are slow.
    fn node_disk(&self, during @ (from_s, to_s): (f64, f64)) -> Finding {
        let wait_us = (to_s - from_s) * 1e6;
        let syncs = self.run.of_stage("sync");
        // A write may wait for the sync in progress, its own, and that of a follower.
        let always = syncs.iter().find(|node| 4.0 * node.p50_us as f64 >= wait_us);
        let (node, which, us) = match always {
            Some(node) => (node.node, "median", node.p50_us),
            None => {
                let node = syncs.iter().max_by_key(|node| node.max_us)?;
                let longest_us = node.max_us as f64;
                let is_shared = 2e3 * self.longest_sync_ms >= longest_us;
                if is_shared || !(0.5 * longest_us..=2.0 * longest_us).contains(&wait_us) {
                    return None;
                }
                (node.node, "longest", node.max_us)
            }
        };
        Some((
            Cause::NodeDisk,
            format!("the {which} sync of n{node} took {}; {}", time(us as f64 / 1e3), self.probes(during)),
        ))
    }

    /// Other programs kept the processors busy. That alone says nothing about how long anybody waited for one.
    fn contention(&self, during: (f64, f64)) -> Finding {
        self.highest(MachineMetric::CpuPressurePercent, during).filter(|percent| is_overloaded(*percent))?;
        let late = time(self.fitting_delay_ms(during)?);
        Some((Cause::MachineCpu, format!("the probe's timer fired {late} late{}", self.processors(during))))
    }

    /// The scenario has slowed down a disk.
    fn slowed_disk(&self, (from_s, to_s): (f64, f64)) -> Finding {
        let disk =
            self.run.scenario.cluster.slow_disk().filter(|disk| disk.sync.as_secs_f64() <= to_s - from_s)?;
        let delay = time(disk.sync.as_secs_f64() * 1e3);
        Some((Cause::NodeDisk, format!("cluster.slow_disk adds {delay} to each sync of n{}", disk.node)))
    }

    /// What the probes measured.
    fn probes(&self, (from_s, to_s): (f64, f64)) -> String {
        // Only the longest measurement of each quarter of a second is recorded.
        let highest = |metric| self.highest(metric, (from_s - 0.25, to_s + 0.25)).map(time);
        match highest(MachineMetric::SyncMs).zip(highest(MachineMetric::TimerLateMs)) {
            Some((sync, timer)) => {
                format!("host fsync max {sync}, timer delay max {timer}")
            }
            None => "the machine was not measured".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests;
