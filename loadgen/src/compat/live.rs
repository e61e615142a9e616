//! What load generators report during the load, and the live view.

use std::{fmt, time::Duration};

use loadgen_record::{Counted, Event, NodeSample, Outcome, interval::Times};
use loadgen_run::live::DisplayMode;
use loadgen_scenario::{OperationId, OperationKind, OutcomeKind};
use loadgen_workload::generator::Counts;
use serde::{Deserialize, Deserializer, Serialize};
use veil_wire::client::Leadership;

use super::{
    convert::{OperationNames, Released, convert, released},
    scenario::{Limit, Scenario},
};

/// A message from a load generator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Report {
    /// Its users are registered and its first images are sealed.
    Ready,
    /// The order to start arrived after the start.
    Late {
        /// How long after the start the order arrived, milliseconds.
        by_ms: f64,
    },
    /// What its clock shows.
    Clock {
        /// The value of `sent_ns` in the question.
        sent_ns: u64,
        /// The reading of [`machine_ns`](crate::generator::clock::machine_ns).
        at_ns: u64,
    },
    /// How its operations have ended so far. Sent several times per second from the beginning.
    Counts(Counts),
    /// The operations that have ended since the last such report. Not sent if there are none.
    Interval(Interval),
    /// All operations have ended, and their records are on disk. Contains how much was recorded.
    Done(Counted),
    /// The generator cannot continue.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// Operations of one kind that ended in the same way.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Ended {
    /// The kind of the operations.
    #[serde(deserialize_with = "placeholder")]
    pub kind: OperationKind,
    /// The outcome of the operations.
    pub outcome: OutcomeKind,
    /// Whether they were due outside warm-up stages.
    pub measured: bool,
    /// How long after their due times they ended.
    pub times: Times,
}

convert!(Ended = loadgen_record::interval::Ended { outcome, measured, times; kind });

fn placeholder<'de, D: Deserializer<'de>>(deserializer: D) -> Result<OperationKind, D::Error> {
    OperationId::deserialize(deserializer).map(released)
}

/// The operations of one or several load generators that ended within an interval.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Interval {
    /// The ended operations, grouped by kind and outcome.
    pub ended: Vec<Ended>,
    /// Why operations were not answered, and how many.
    pub errors: Reasons,
    /// How long after their due times operations were sent.
    pub late: Times,
}

convert!(Interval = loadgen_record::interval::Interval { late; ended, errors });

impl Interval {
    /// Whether nothing has happened.
    pub fn is_empty(&self) -> bool {
        self.ended.is_empty() && self.late.count() == 0
    }

    /// Adds an operation.
    pub fn end(&mut self, kind: OperationKind, outcome: OutcomeKind, measured: bool, took_ns: u64) {
        self.group(kind, outcome, measured).add(took_ns);
    }

    /// Adds another interval.
    pub fn merge(&mut self, other: &Self) {
        for Ended { kind, outcome, measured, times } in &other.ended {
            self.group(*kind, *outcome, *measured).merge(times);
        }
        self.errors.merge(&other.errors);
        self.late.merge(&other.late);
    }

    /// The latencies of the selected operations.
    pub fn times_of(&self, which: impl Fn(&Ended) -> bool) -> Times {
        let mut times = Times::default();
        self.ended.iter().filter(|ended| which(ended)).for_each(|ended| times.merge(&ended.times));
        times
    }

    /// The number of selected operations.
    pub fn count(&self, which: impl Fn(&Ended) -> bool) -> u64 {
        self.ended.iter().filter(|ended| which(ended)).map(|ended| ended.times.count()).sum()
    }

    fn group(&mut self, kind: OperationKind, outcome: OutcomeKind, measured: bool) -> &mut Times {
        let is_it = |ended: &Ended| (ended.kind, ended.outcome, ended.measured) == (kind, outcome, measured);
        let place = self.ended.iter().position(is_it).unwrap_or_else(|| {
            self.ended.push(Ended { kind, outcome, measured, times: Times::default() });
            self.ended.len() - 1
        });
        &mut self.ended[place].times
    }
}

/// The reasons why operations were not answered, with the number of operations for each. Above a limit, further reasons
/// are counted together.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Reasons(loadgen_record::interval::Reasons);

convert!(Reasons(loadgen_record::interval::Reasons));

impl Reasons {
    /// Counts an operation that ended, if it was not answered.
    pub fn end(&mut self, kind: OperationKind, outcome: &Outcome) {
        self.0.end(kind.name(), outcome);
    }

    /// Counts an operation that was not sent.
    pub fn shed(&mut self, kind: OperationKind) {
        self.0.shed(kind.name());
    }

    /// Adds the counts of other reasons. The limit on different reasons still holds.
    pub fn merge(&mut self, other: &Self) {
        self.0.merge(&other.0);
    }

    /// Adds this many operations with this reason.
    pub fn count(&mut self, reason: String, operations: u64) {
        self.0.count(reason, operations);
    }

    /// Whether there are no reasons.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each reason with its number of operations, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.iter()
    }
}

/// A new observation.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    /// How long ago the first stage began; zero before.
    pub at: Duration,
    /// How many operations have ended so far.
    pub counts: Counts,
    /// The operations that have ended since the last observation.
    pub interval: Interval,
    /// The samples of nodes since the last observation.
    pub nodes: Vec<NodeSample>,
    /// The latest leader and its term, as far as any node has reported them.
    pub leadership: Leadership,
    /// Faults that were injected or healed since the last observation.
    pub faults: Vec<Event>,
    /// Whether no further operations are begun.
    pub stopping: bool,
}

convert!(Observation = loadgen_run::live::Observation {
    at, counts, nodes, leadership, faults, stopping; interval
});

/// What the live view shows.
#[derive(Debug, Clone)]
pub struct Model {
    inner: loadgen_run::live::Model,
    names: OperationNames,
    total: Interval,
}

impl Model {
    /// A run that has not begun yet.
    pub fn new(name: impl Into<String>, scenario: &Scenario) -> Self {
        let inner = loadgen_run::live::Model::new(name, &scenario.to_inner());
        Self { inner, names: scenario.names(), total: Interval::default() }
    }

    /// Adds an observation.
    pub fn observe(&mut self, seen: Observation) {
        self.inner.observe(seen.to_inner_with(self.names));
        self.total = released(self.inner.total().clone());
    }

    /// All operations that have ended since the load began.
    pub fn total(&self) -> &Interval {
        &self.total
    }

    /// The number of observed elections, which are leaders of a new term.
    pub fn elections(&self) -> u64 {
        self.inner.elections()
    }

    /// The metrics of the run so far.
    ///
    /// # Errors
    /// If they cannot be formatted.
    pub fn metrics(&self) -> Result<String, fmt::Error> {
        self.inner.metrics()
    }
}

/// The rest of the load, and the limits that apply to it.
#[derive(Debug, Clone)]
pub struct Outlook {
    inner: loadgen_run::live::Outlook,
    limits: Vec<Limit>,
}

impl Outlook {
    /// The limits of a scenario, and its planned load. Limits on faults are only judged after the run. So are limits on
    /// the time without faults, if the scenario has faults.
    pub fn of(scenario: &Scenario) -> Self {
        Self {
            inner: loadgen_run::live::Outlook::of(&scenario.to_inner()),
            limits: scenario.pass.limits.clone(),
        }
    }

    /// The first limit that can no longer hold.
    pub fn broken(&self, model: &Model) -> Option<&Limit> {
        let broken: Limit = released(self.inner.broken(&model.inner)?.clone());
        self.limits.iter().find(|limit| **limit == broken)
    }
}

/// Shows a run until it is dropped.
pub struct Display(loadgen_run::live::Display);

impl Display {
    /// Begins to show a run.
    pub fn begin(shown: DisplayMode) -> Self {
        Self(loadgen_run::live::Display::begin(shown))
    }

    /// Updates the display.
    pub fn show(&mut self, model: &Model) {
        self.0.show(&model.inner);
    }
}
