//! The metrics that are compared, and how much worse each may become.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use loadgen_record::quantity::percent;
use loadgen_scenario::{OperationId, OperationKind, Scenario, client::OperationNames, fault::FaultKind};
use veil_types::text::{folded, quantity};

/// The tightest limit of most metrics. A test on real machines cannot show smaller regressions.
pub const MIN_LIMIT: f64 = 0.05;
/// How much worse a tail may become. It is noisier than a median.
const TAIL_LIMIT: f64 = 0.25;
/// How much smaller the answered part may become: one more unanswered operation in 200. It has almost no noise.
const ANSWERED_LIMIT: f64 = 0.005;
/// How much more CPU time and memory a custom system may use. With a garbage collector or an interpreter, both vary more than
/// Veil's.
const CUSTOM_RESOURCE_LIMIT: f64 = 0.1;
/// The highest possible limit, as a multiple.
const MAX_LIMIT: f64 = 100.0;

/// One number of a run.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Metric {
    /// Throughput: the successes that arrived, per second.
    Goodput,
    /// The answered part of all operations, percent.
    Answered,
    /// The 99th percentile of latency, all operations together, ms.
    Tail,
    /// The median latency of one operation, ms.
    Median(OperationId),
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
    /// The median downtime after faults of this type, ms.
    Outage(String),
    /// Its 99th percentile, ms.
    LongOutage(String),
}

impl Metric {
    /// The current version of the definitions. Stored values of a metric can be compared with new ones only if they are of
    /// its [`Self::definition`] or a later version.
    pub(crate) const DEFINITIONS: u32 = 2;

    /// The version in which its definition last changed.
    pub(crate) fn definition(&self) -> u32 {
        match self {
            Self::Goodput | Self::Processor | Self::Outage(_) | Self::LongOutage(_) => 2,
            _ => 1,
        }
    }

    /// All metrics.
    pub fn all() -> Vec<Self> {
        let fixed = [
            Self::Goodput,
            Self::Answered,
            Self::Tail,
            Self::Processor,
            Self::Memory,
            Self::Entries,
            Self::Messages,
            Self::Syncs,
            Self::Bytes,
        ];
        let outages = FaultKind::each().into_iter().map(|kind| kind.name().to_owned());
        fixed
            .into_iter()
            .chain(
                OperationKind::KNOWN
                    .into_iter()
                    .filter(|kind| *kind != OperationKind::Album)
                    .map(|kind| Self::Median(kind.into())),
            )
            .chain(outages.flat_map(|kind| [Self::Outage(kind.clone()), Self::LongOutage(kind)]))
            .collect()
    }

    /// Its name in a scenario with these names for requests.
    pub(crate) fn name(&self, names: OperationNames) -> String {
        match self {
            Self::Median(kind) => format!("{}.p50", names.of(*kind)),
            other => other.to_string(),
        }
    }

    /// All metrics of a scenario with these names for requests.
    pub(super) fn all_named(names: OperationNames) -> impl Iterator<Item = Self> {
        let common = Self::all()
            .into_iter()
            .filter(move |metric| names.own().len() == 0 || !matches!(metric, Self::Median(_)));
        common.chain(names.own().map(|(id, _)| Self::Median(id)))
    }

    fn named(name: &str, names: OperationNames) -> Result<Self, MetricError> {
        let found = Self::all_named(names).find(|metric| folded(&metric.name(names)) == folded(name));
        found.ok_or_else(|| MetricError::Unknown(name.to_owned()))
    }

    /// Reads the name of a metric that was measured. It may be about a fault that a scenario defines.
    pub(crate) fn recorded(name: &str, names: OperationNames) -> Result<Self, MetricError> {
        match name.split_once(".unavailable.") {
            Some((kind, "p50")) => Ok(Self::Outage(kind.to_owned())),
            Some((kind, "p99")) => Ok(Self::LongOutage(kind.to_owned())),
            _ => Self::named(name, names),
        }
    }

    /// The unit of its numbers.
    pub fn unit(&self) -> &'static str {
        match self {
            Self::Goodput => "/s",
            Self::Answered => "%",
            Self::Tail | Self::Median(_) | Self::Processor | Self::Outage(_) | Self::LongOutage(_) => "ms",
            Self::Memory => "MB",
            Self::Bytes => "B",
            Self::Entries | Self::Messages | Self::Syncs => "",
        }
    }

    /// Whether it counts work, which does not depend on the speed of the machine.
    pub fn is_count(&self) -> bool {
        matches!(self, Self::Entries | Self::Messages | Self::Syncs | Self::Bytes)
    }

    /// How much worse `head` is than `base`, as the logarithm of a ratio; below 0 if it is better.
    pub fn worsening(&self, base: f64, head: f64) -> f64 {
        // 0 has no logarithm, so it counts as a very small value.
        let (base, head) = (base.max(1e-9).ln(), head.max(1e-9).ln());
        if matches!(self, Self::Goodput | Self::Answered) { base - head } else { head - base }
    }

    /// How much worse it may become by default: 0.05 is 5 %.
    fn usual_limit(&self) -> f64 {
        match self {
            Self::Answered => ANSWERED_LIMIT,
            Self::Tail | Self::LongOutage(_) => TAIL_LIMIT,
            _ => MIN_LIMIT,
        }
    }

    /// The tightest limit that can be requested.
    fn least_limit(&self) -> f64 {
        self.usual_limit().min(MIN_LIMIT)
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Goodput => f.write_str("goodput"),
            Self::Answered => f.write_str("answered"),
            Self::Tail => f.write_str("p99"),
            Self::Median(operation) => write!(f, "{}.p50", OperationNames::default().of(*operation)),
            Self::Processor => f.write_str("cpu"),
            Self::Memory => f.write_str("memory"),
            Self::Entries => f.write_str("entries"),
            Self::Messages => f.write_str("messages"),
            Self::Syncs => f.write_str("syncs"),
            Self::Bytes => f.write_str("bytes"),
            Self::Outage(kind) => write!(f, "{kind}.unavailable.p50"),
            Self::LongOutage(kind) => write!(f, "{kind}.unavailable.p99"),
        }
    }
}

/// An invalid metric or limit.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum MetricError {
    /// There is no such metric.
    #[error("unknown metric {0:?}; expected one of {names}", names = Metric::all().iter().map(Metric::to_string).collect::<Vec<_>>().join(", "))]
    Unknown(String),
    /// The limit is no percentage.
    #[error("invalid limit {0:?}; expected METRIC=PERCENT, for instance view.p50=10%")]
    NoLimit(String),
    /// The limit is too tight or too wide.
    #[error("{metric}: the limit is {percent} %, and must be from {} to 10000 %", .metric.least_limit() * 100.0)]
    Range {
        /// Of this metric.
        metric: Metric,
        /// As it was given.
        percent: f64,
    },
    /// This machine cannot detect so small a change.
    #[error(
        "{metric}: the limit is {}, but the smallest detectable change on this machine is {}",
        percent(*.limit),
        percent(*.smallest)
    )]
    BelowNoise {
        /// Of this metric.
        metric: Metric,
        /// The requested limit: 0.05 is 5 %.
        limit: f64,
        /// The smallest change that was calibrated.
        smallest: f64,
    },
}

impl MetricError {
    /// The message, for a scenario with these names for requests.
    pub(crate) fn in_words(&self, names: OperationNames) -> String {
        match self {
            Self::Unknown(name) => {
                let known: Vec<String> = Metric::all_named(names).map(|metric| metric.name(names)).collect();
                format!("unknown metric {name:?}; expected one of {}", known.join(", "))
            }
            Self::Range { metric, .. } | Self::BelowNoise { metric, .. } => {
                self.to_string().replacen(&metric.to_string(), &metric.name(names), 1)
            }
            Self::NoLimit(_) => self.to_string(),
        }
    }
}

impl FromStr for Metric {
    type Err = MetricError;

    fn from_str(name: &str) -> Result<Self, MetricError> {
        let found = Self::all().into_iter().find(|metric| metric.to_string() == name);
        found.ok_or_else(|| MetricError::Unknown(name.to_owned()))
    }
}

/// What the rule needs to know about the system and the load of some runs.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Profile {
    /// The user's names for requests.
    pub(crate) names: OperationNames,
    /// Whether the default limits and sample sizes may not suit the system.
    pub(super) has_unknown_noise: bool,
    /// The requests that are part of the load, unlike a login.
    pub(super) sent: BTreeSet<OperationId>,
    /// The metrics that a run cannot measure precisely.
    pub(super) coarse: BTreeSet<Metric>,
}

impl Profile {
    pub(super) fn of(scenario: &Scenario) -> Self {
        Self {
            names: scenario.operation_names().only_own(),
            has_unknown_noise: !scenario.system().has_known_noise,
            sent: scenario.load.mix.keys().copied().filter(|kind| scenario.load.sends(*kind)).collect(),
            coarse: BTreeSet::new(),
        }
    }
}

/// How much worse each metric may become.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Limits {
    asked: BTreeMap<Metric, f64>,
    smallest: BTreeMap<Metric, f64>,
    pub(super) profile: Profile,
}

impl Limits {
    /// Reads `view.p50=10%`.
    ///
    /// # Errors
    /// When there is no such metric, or its limit is out of range.
    pub fn parse(text: &str) -> Result<(Metric, f64), MetricError> {
        Self::parse_named(text, OperationNames::default())
    }

    /// The same for a scenario with these names for requests.
    pub(crate) fn parse_named(text: &str, names: OperationNames) -> Result<(Metric, f64), MetricError> {
        let no_limit = || MetricError::NoLimit(text.to_owned());
        let (name, limit) = text.split_once('=').ok_or_else(no_limit)?;
        let metric = Metric::named(&folded(name).replace(['(', ')'], ""), names)?;
        let percent = quantity::number(limit.trim().trim_end_matches('%')).ok_or_else(no_limit)?;
        match (metric.least_limit()..=MAX_LIMIT).contains(&(percent / 100.0)) {
            true => Ok((metric, percent / 100.0)),
            false => Err(MetricError::Range { metric, percent }),
        }
    }

    /// Limits that were requested, for a machine whose smallest detectable changes may be known.
    ///
    /// # Errors
    /// If a limit is below what the machine can detect.
    pub fn new(
        asked: impl IntoIterator<Item = (Metric, f64)>,
        smallest: BTreeMap<Metric, f64>,
    ) -> Result<Self, MetricError> {
        let asked: BTreeMap<Metric, f64> = asked.into_iter().collect();
        for (metric, limit) in &asked {
            if let Some(&smallest) = smallest.get(metric).filter(|smallest| *smallest > limit) {
                return Err(MetricError::BelowNoise { metric: metric.clone(), limit: *limit, smallest });
            }
        }
        Ok(Self { asked, smallest, profile: Profile::default() })
    }

    /// The same limits for runs with this profile.
    pub(super) fn with(self, profile: Profile) -> Self {
        Self { profile, ..self }
    }

    /// Whether a pass needs a decision on this metric. A coarse one only does if it was given a limit.
    pub(super) fn requires(&self, metric: &Metric) -> bool {
        self.asked.contains_key(metric) || !self.profile.coarse.contains(metric)
    }

    /// How much worse a metric may become: 0.05 is 5 %. Without a requested limit, this is at least what the machine
    /// can detect.
    pub fn of(&self, metric: &Metric) -> f64 {
        let default = match metric {
            Metric::Processor | Metric::Memory if self.profile.has_unknown_noise => CUSTOM_RESOURCE_LIMIT,
            _ => metric.usual_limit(),
        };
        let usual = || default.max(self.smallest.get(metric).copied().unwrap_or_default());
        self.asked.get(metric).copied().unwrap_or_else(usual)
    }

    /// The same for a metric that never differs between runs of one version: without a requested limit, no change is
    /// allowed.
    pub fn of_exact(&self, metric: &Metric) -> f64 {
        self.asked.get(metric).copied().unwrap_or_default()
    }
}
