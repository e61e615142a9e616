//! Comparisons of two sets of runs.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::{Path, PathBuf},
    str::FromStr,
};

use evaluation_analysis::{inference::Estimate, verdict::Verdict};
use evaluation_experiment::{
    gate::{Finding, Looks, SetError},
    overlay::Facts,
};
use evaluation_report::ci::Suite;
use loadgen::{
    compat::convert::{OperationNames, Released, convert, each_to_inner, released},
    record::{Machine, Manifest},
    scenario::{OperationKind, Scenario},
};
use rand::Rng;

use super::{
    analysis::{Assessment, assess},
    run::RunDirectory,
};

/// The facts that are known before a run: all but the build.
pub fn expected(scenario: &Scenario, machine: &Machine) -> Facts {
    evaluation_experiment::gate::expected(&scenario.to_inner(), machine)
}

/// Everything that must be the same: the scenario with its seed, the driver, and the machine.
pub fn facts(scenario: &Scenario, manifest: &Manifest) -> Facts {
    evaluation_experiment::gate::facts(&scenario.to_inner(), manifest)
}

/// Reads a run and computes its numbers.
///
/// # Errors
/// If it cannot be read.
pub fn read_run(path: &Path) -> Result<Numbers, SetError> {
    regrouped(evaluation_experiment::gate::read_run(path)?)
}

/// Reads all runs that a path stands for, in the order in which they were executed.
///
/// # Errors
/// When there are none, or too many, or one cannot be read.
pub fn read_set(path: &Path) -> Result<Vec<Numbers>, SetError> {
    evaluation_experiment::gate::read_set(path)?.into_iter().map(regrouped).collect()
}

/// Evaluates a run again if it has more named requests than there are placeholders.
fn regrouped(numbers: evaluation_experiment::gate::Numbers) -> Result<Numbers, SetError> {
    let (scenario, _) = evaluation_run::load_scenario(&numbers.run.join(loadgen::record::file::SCENARIO))?;
    if scenario.operation_names().own().len() <= loadgen_scenario::legacy::PLACEHOLDERS.len() {
        return Ok(released(numbers));
    }
    let run = RunDirectory::open(&numbers.run)?;
    Ok(Numbers::of(&numbers.run, &run, &assess(&run)))
}

/// Compares pairs of runs, one of the base and one of the head. Each pair must have been executed in random order. If the
/// runs were
/// `disturbed` by other programs, as described in words, only the findings of checks count.
///
/// # Errors
/// If two runs cannot be compared. The error describes the differences.
pub fn decide(
    pairs: &[[Numbers; 2]],
    limits: &Limits,
    looks: Looks,
    disturbed: Option<&str>,
    random: &mut impl Rng,
) -> Result<Decision, Vec<String>> {
    evaluation_experiment::gate::decide(
        &each_to_inner(pairs, Default::default()),
        &limits.to_inner(),
        looks,
        disturbed,
        random,
    )
    .map(released)
}

/// Lets no scenario pass while a metric for which a limit was `asked` was compared in none of them.
pub fn require<'a>(asked: impl IntoIterator<Item = &'a Metric>, decisions: &mut [(String, Decision)]) {
    let metrics = Vec::from_iter(asked.into_iter().map(Released::to_inner));
    let mut inner = each_to_inner(decisions, OperationNames::default());
    evaluation_experiment::gate::require(&metrics, &mut inner);
    decisions.iter_mut().zip(inner).for_each(|(one, inner)| *one = released(inner));
}

/// The numbers of one run.
#[derive(Debug, Clone, PartialEq)]
pub struct Numbers {
    /// The run directory.
    pub run: PathBuf,
    /// The scenario's name.
    pub scenario: String,
    /// The source of its programs, if known.
    pub commit: Option<String>,
    /// When it began, RFC 3339, UTC.
    pub started: String,
    /// What must be the same in runs that are compared.
    pub facts: Facts,
    /// The metrics of which a run has one value.
    pub values: BTreeMap<Metric, f64>,
    /// *unavailable* after each fault, by type, ms.
    pub outages: BTreeMap<String, Vec<f64>>,
    /// How many leaders were elected during the load.
    pub elections: u64,
    /// Checks that found a violation, in words.
    pub violations: Vec<String>,
    /// Why the run does not show everything, in words that are the same for all runs: checks of the scenario that could
    /// not be made,
    /// and a load generator that was late.
    pub blind: BTreeSet<String>,
    /// Every limit of the scenario, written or implied, and whether the run broke it.
    pub limits: BTreeMap<String, bool>,
    /// Why the run is not complete, if it is not.
    pub interrupted: Option<String>,
    /// A caveat about its latencies, if they are easily misunderstood.
    pub caveat: Option<&'static str>,
}

convert!(Numbers = evaluation_experiment::gate::Numbers {
    run, scenario, commit, started, facts, outages, elections, violations, blind, limits, interrupted,
    caveat; values
});

impl Numbers {
    /// The numbers of an assessed run.
    pub fn of(path: &Path, run: &RunDirectory, assessment: &Assessment) -> Self {
        let (run, assessment) = assessment.with_run(run);
        released(evaluation_experiment::gate::Numbers::of(path, &run, &assessment))
    }

    /// Whether time was simulated, so that the results do not depend on this machine.
    pub fn is_simulated(&self) -> bool {
        self.to_inner().is_simulated()
    }
}

/// The runs of a base and those of a head.
#[derive(Debug, Clone)]
pub struct Sides {
    /// Pairs of the n-th run of each side.
    pub pairs: Vec<[Numbers; 2]>,
    /// The number of runs without a counterpart.
    pub alone: usize,
    /// Those of them that are the head's.
    pub unpaired_heads: Vec<Numbers>,
}

convert!(Sides = evaluation_experiment::gate::Sides { alone; pairs, unpaired_heads });

impl Sides {
    /// Pairs runs in the order in which they were executed.
    pub fn of(base: Vec<Numbers>, head: Vec<Numbers>) -> Self {
        released(evaluation_experiment::gate::Sides::of(base.to_inner(), head.to_inner()))
    }
}

/// Whether the head is worse than the base.
#[derive(Debug, Clone, PartialEq)]
pub struct Decision {
    /// Passes if everything holds, fails if something regressed.
    pub verdict: Verdict,
    /// Why it does not pass, most serious first.
    pub reasons: Vec<String>,
    /// Remarks that do not change the verdict.
    pub notes: Vec<String>,
    /// Every metric that could be compared.
    pub rows: Vec<Row>,
    /// How many leaders were elected during the load, in the base's runs and in the head's.
    pub elections: [u64; 2],
    /// The probability of a false alarm about each metric.
    pub p: f64,
    /// How many pairs count.
    pub pairs: usize,
    /// The index of the pair that shows the regression best.
    pub worst: Option<usize>,
}

convert!(Decision = evaluation_experiment::gate::Decision {
    verdict, reasons, notes, elections, p, pairs, worst; rows
});

impl Decision {
    /// Adds runs of the head that have no counterpart. They are not compared, but a violation always fails.
    pub fn add_unpaired(&mut self, heads: &[Numbers]) {
        let mut inner = self.to_inner();
        inner.add_unpaired(&each_to_inner(heads, OperationNames::default()));
        *self = released(inner);
    }
}

/// One metric of all pairs.
#[derive(Debug, Clone, PartialEq)]
pub struct Row {
    /// The metric that was compared.
    pub metric: Metric,
    /// The median of the base's runs.
    pub base: f64,
    /// The median of the head's.
    pub head: f64,
    /// How much worse the head is.
    pub worse: Estimate,
    /// How much worse it may be: 0.05 is 5 %.
    pub limit: f64,
    /// Whether the metric regressed, given the estimate and the limit.
    pub finding: Finding,
}

convert!(Row = evaluation_experiment::gate::Row { base, head, worse, limit, finding; metric });

impl Row {
    /// The interval in percent: `+7 to +12 %`.
    pub fn interval(&self) -> String {
        self.to_inner().interval()
    }
}

/// How much worse each metric may become.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Limits(evaluation_experiment::gate::Limits);

convert!(Limits(evaluation_experiment::gate::Limits));

impl Limits {
    /// Limits that were requested, for a machine whose smallest detectable changes may be known.
    ///
    /// # Errors
    /// If a limit is below what the machine can detect.
    pub fn new(
        asked: impl IntoIterator<Item = (Metric, f64)>,
        smallest: BTreeMap<Metric, f64>,
    ) -> Result<Self, MetricError> {
        evaluation_experiment::gate::Limits::new(
            asked.into_iter().map(|one| one.to_inner()),
            smallest.to_inner(),
        )
        .map(Self)
        .map_err(released)
    }

    /// Reads `view.p50=10%`.
    ///
    /// # Errors
    /// When there is no such metric, or its limit is out of range.
    pub fn parse(text: &str) -> Result<(Metric, f64), MetricError> {
        evaluation_experiment::gate::Limits::parse(text).map(released).map_err(released)
    }

    /// How much worse a metric may become: 0.05 is 5 %. Without a requested limit, this is at least what the machine
    /// can detect.
    pub fn of(&self, metric: &Metric) -> f64 {
        self.0.of(&metric.to_inner())
    }

    /// The same for a metric that never differs between runs of one version: without a requested limit, no change is
    /// allowed.
    pub fn of_exact(&self, metric: &Metric) -> f64 {
        self.0.of_exact(&metric.to_inner())
    }
}

/// One number of a run.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Metric {
    /// Answered operations a second.
    Goodput,
    /// The answered part of all operations, percent.
    Answered,
    /// The 99th percentile of latency, all operations together, ms.
    Tail,
    /// The median latency of one operation, ms.
    Median(OperationKind),
    /// Processor time of all nodes for an answered operation, ms.
    Processor,
    /// The largest resident memory of each node, summed up, MB.
    Memory,
    /// Log entries for an answered operation.
    Entries,
    /// Messages between nodes with log entries, for an answered operation.
    Messages,
    /// Syncs of the log to disk on all nodes, for an answered operation.
    Syncs,
    /// Bytes that nodes sent one another, for an answered operation.
    Bytes,
    /// The median of *unavailable* after faults of this type, ms.
    Outage(String),
    /// Its 99th percentile, ms.
    LongOutage(String),
}

impl Released for Metric {
    type Inner = evaluation_experiment::gate::Metric;

    fn from_inner(inner: Self::Inner) -> Self {
        match inner {
            Self::Inner::Goodput => Self::Goodput,
            Self::Inner::Answered => Self::Answered,
            Self::Inner::Tail => Self::Tail,
            Self::Inner::Processor => Self::Processor,
            Self::Inner::Memory => Self::Memory,
            Self::Inner::Entries => Self::Entries,
            Self::Inner::Messages => Self::Messages,
            Self::Inner::Syncs => Self::Syncs,
            Self::Inner::Bytes => Self::Bytes,
            Self::Inner::Outage(kind) => Self::Outage(kind),
            Self::Inner::LongOutage(kind) => Self::LongOutage(kind),
            Self::Inner::Median(id) => Self::Median(released(id)),
        }
    }

    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        match self.clone() {
            Self::Goodput => Self::Inner::Goodput,
            Self::Answered => Self::Inner::Answered,
            Self::Tail => Self::Inner::Tail,
            Self::Processor => Self::Inner::Processor,
            Self::Memory => Self::Inner::Memory,
            Self::Entries => Self::Inner::Entries,
            Self::Messages => Self::Inner::Messages,
            Self::Syncs => Self::Inner::Syncs,
            Self::Bytes => Self::Inner::Bytes,
            Self::Outage(kind) => Self::Inner::Outage(kind),
            Self::LongOutage(kind) => Self::Inner::LongOutage(kind),
            Self::Median(kind) => Self::Inner::Median(kind.to_inner_with(names)),
        }
    }
}

impl Metric {
    /// All metrics.
    pub fn all() -> Vec<Self> {
        released(evaluation_experiment::gate::Metric::all())
    }

    /// Whether it counts work, which does not depend on the speed of the machine.
    pub fn is_count(&self) -> bool {
        self.to_inner().is_count()
    }

    /// The unit of its numbers.
    pub fn unit(&self) -> &'static str {
        self.to_inner().unit()
    }

    /// How much worse `head` is than `base`, as the logarithm of a ratio; below 0 if it is better.
    pub fn worsening(&self, base: f64, head: f64) -> f64 {
        self.to_inner().worsening(base, head)
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_inner().fmt(f)
    }
}

impl FromStr for Metric {
    type Err = MetricError;

    fn from_str(name: &str) -> Result<Self, MetricError> {
        evaluation_experiment::gate::Metric::from_str(name).map(released).map_err(released)
    }
}

/// An invalid metric or limit.
#[derive(Debug, Clone, PartialEq)]
pub enum MetricError {
    /// There is no such metric.
    Unknown(String),
    /// The limit is no percentage.
    NoLimit(String),
    /// The limit is too tight or too wide.
    Range {
        /// Of this metric.
        metric: Metric,
        /// As it was given.
        percent: f64,
    },
    /// This machine cannot detect so small a change.
    BelowNoise {
        /// Of this metric.
        metric: Metric,
        /// The requested limit: 0.05 is 5 %.
        limit: f64,
        /// The smallest change that was calibrated.
        smallest: f64,
    },
}

impl Released for MetricError {
    type Inner = evaluation_experiment::gate::MetricError;

    fn from_inner(inner: Self::Inner) -> Self {
        match inner {
            Self::Inner::Unknown(name) => Self::Unknown(name),
            Self::Inner::NoLimit(text) => Self::NoLimit(text),
            Self::Inner::Range { metric, percent } => Self::Range { metric: released(metric), percent },
            Self::Inner::BelowNoise { metric, limit, smallest } => {
                Self::BelowNoise { metric: released(metric), limit, smallest }
            }
        }
    }

    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        match self.clone() {
            Self::Unknown(name) => Self::Inner::Unknown(name),
            Self::NoLimit(text) => Self::Inner::NoLimit(text),
            Self::Range { metric, percent } => {
                Self::Inner::Range { metric: metric.to_inner_with(names), percent }
            }
            Self::BelowNoise { metric, limit, smallest } => {
                Self::Inner::BelowNoise { metric: metric.to_inner_with(names), limit, smallest }
            }
        }
    }
}

impl fmt::Display for MetricError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_inner().fmt(f)
    }
}

impl std::error::Error for MetricError {}

/// For a summary of a CI.
pub fn as_markdown(name: &str, decision: &Decision) -> String {
    evaluation_experiment::gate::show::as_markdown(name, &decision.to_inner())
}

/// For scripts: one entry for each scenario.
pub fn json(decisions: &[(String, Decision)]) -> String {
    evaluation_experiment::gate::show::json(&each_to_inner(decisions, Default::default()))
}

/// For a CI system: one case for each metric.
pub fn suite(name: &str, decision: &Decision) -> Suite {
    evaluation_experiment::gate::show::suite(name, &decision.to_inner())
}

/// The decision as text for a terminal.
pub fn text(name: &str, decision: &Decision) -> String {
    evaluation_experiment::gate::show::text(name, &decision.to_inner())
}
