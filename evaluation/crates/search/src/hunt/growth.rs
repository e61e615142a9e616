//! Follows up steady growth with longer and longer runs, until it levels off or exceeds a limit. No I/O.

use std::{fmt, time::Duration};

use evaluation_analysis::growth;
use loadgen_record::{quantity::bytes, read::RunDirectory};
use loadgen_scenario::{NodeResource, Scenario};
use serde::{Deserialize, Serialize};

/// What a node may use at the end of a follow-up.
pub(crate) const MAX_BYTES: f64 = (2u64 << 30) as f64;
const MAX_OPERATIONS: f64 = 250_000.0;
/// Less memory for each operation may be its data.
const MIN_BYTES: f64 = 8192.0;
/// A follow-up has at most this many times the operations of the run before it.
const STEP: f64 = 8.0;
const MAX_FOLLOW_UPS: u32 = 4;
const SHORTEST_S: f64 = 15.0;

/// Steady growth of a node's memory or descriptors.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Growth {
    pub(crate) text: String,
    /// How many were due meanwhile.
    pub(crate) operations: f64,
    /// The memory before and after; `None` for descriptors.
    pub(crate) bytes: Option<(f64, f64)>,
}

impl Growth {
    /// The growth in a run that its data does not explain.
    pub(crate) fn of(run: &RunDirectory) -> Option<Self> {
        growth::steady(run).into_iter().find_map(|growth| {
            let (from_s, to_s) = growth.span_s();
            let ends = |mut series: Vec<(f64, f64)>| {
                series.retain(|(at_s, _)| (from_s..=to_s).contains(at_s));
                series.first().zip(series.last()).map_or((0.0, 0.0), |(first, last)| (first.1, last.1))
            };
            let resources = run.resources();
            let (first, last) = ends(resources.series(growth.node, growth.resource));
            let operations = run.rows().due_between(from_s, to_s).iter().count() as f64;
            // Mapped files count as memory.
            let (data, least) = match growth.resource {
                NodeResource::Memory => {
                    (resources.series(growth.node, NodeResource::Disk), MIN_BYTES * operations)
                }
                NodeResource::OpenFiles => {
                    (resources.column(growth.node, |sample| sample.regular_files), 10.0)
                }
                NodeResource::Cpu | NodeResource::Disk => return None,
            };
            let (before, after) = ends(data);
            let bytes = (growth.resource == NodeResource::Memory).then_some((first, last));
            let is_suspect = operations > 0.0 && last - first - (after - before).max(0.0) >= least;
            is_suspect.then(|| Self { text: growth.to_string(), operations, bytes })
        })
    }
}

/// Growth that no longer run has seen level off.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Suspicion {
    #[serde(flatten)]
    growth: Growth,
    /// Whether memory went on growing in a follow-up, and the scenario does not say how much is too much. That is
    /// no failure, because a cache or a heap looks like a leak until it is full.
    pub(crate) is_undecided: bool,
}

impl fmt::Display for Suspicion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.growth.text)?;
        let each = self.growth.bytes.map(|(first, last)| ((last - first) / self.growth.operations) as u64);
        each.map_or(Ok(()), |each| write!(f, ", {} per operation", bytes(each)))
    }
}

/// The state of the follow-ups.
#[derive(Debug, Default)]
pub(crate) struct Leak {
    pub(crate) suspicion: Option<Suspicion>,
    /// Whether the scenario limits memory itself.
    has_limit: bool,
    /// The variables of the run that raised the suspicion.
    pub(crate) vars: toml::Table,
    follow_ups: u32,
    /// Growth has levelled off within this many operations.
    cleared: f64,
}

impl Leak {
    pub(crate) fn new(base: &Scenario) -> Self {
        let mut limited = base.pass.limits.iter().filter_map(|limit| limit.resource());
        Self { has_limit: limited.any(|metric| metric.resource == NodeResource::Memory), ..Self::default() }
    }

    /// The length of the next follow-up at this rate, if one is due. A node may grow to `room` bytes.
    pub(crate) fn due(&self, rate: f64, left: Duration, room: f64) -> Option<Duration> {
        let Growth { operations, bytes, .. } = self.suspicion.as_ref()?.growth;
        let fitting =
            bytes.map_or(MAX_OPERATIONS, |(first, last)| operations * (room - first) / (last - first));
        let seconds = (STEP * operations / rate).max(SHORTEST_S).min(fitting.min(MAX_OPERATIONS) / rate);
        let seconds = seconds.min(0.8 * left.as_secs_f64());
        let is_due = self.follow_ups < MAX_FOLLOW_UPS && seconds * rate > 1.15 * operations;
        is_due.then(|| Duration::from_secs(seconds.ceil() as u64))
    }

    /// Takes note of a run with this many operations; 0 if it was undecided.
    pub(crate) fn learn(&mut self, scenario: &Scenario, growth: Option<&Growth>, operations: u64) {
        let is_longer =
            |earlier: &Suspicion| operations == 0 || operations as f64 > earlier.growth.operations;
        if scenario.faults.is_empty() && self.suspicion.as_ref().is_some_and(is_longer) {
            self.follow_ups += 1;
            if operations > 0 {
                self.cleared = operations as f64;
                self.suspicion = growth.cloned().map(|growth| Suspicion {
                    is_undecided: growth.bytes.is_some() && !self.has_limit,
                    growth,
                });
            }
        } else if self.suspicion.is_none()
            && let Some(system) = scenario.cluster.user_system()
        {
            self.vars = system.vars();
            // Under faults, waiting requests pile up.
            let growth = growth.filter(|growth| growth.bytes.is_some() || scenario.faults.is_empty());
            let growth = growth.filter(|growth| growth.operations > self.cleared).cloned();
            self.suspicion = growth.map(|growth| Suspicion { growth, is_undecided: false });
        }
    }
}
