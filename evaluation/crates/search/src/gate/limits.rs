//! How much worse each metric may become.

use std::collections::BTreeMap;

use loadgen_record::quantity::percent;
use loadgen_scenario::client::OperationNames;
use veil_types::text::{folded, quantity};

use crate::runs::{MIN_LIMIT, Metric, Profile};

/// How much more CPU time and memory a custom system may use. With a garbage collector or an interpreter, both vary more than
/// Veil's.
const CUSTOM_RESOURCE_LIMIT: f64 = 0.1;
/// The highest possible limit, as a multiple.
const MAX_LIMIT: f64 = 100.0;

impl Metric {
    fn named(name: &str, names: OperationNames) -> Result<Self, MetricError> {
        let known = Self::limited(names);
        let found = known.iter().find(|metric| folded(&metric.to_string()) == folded(name)).cloned();
        found.ok_or_else(|| MetricError::Unknown { name: name.to_owned(), known })
    }

    /// Reads the name of a metric that was measured. It may be about a fault that a scenario defines.
    pub(crate) fn recorded(name: &str, names: OperationNames) -> Result<Self, MetricError> {
        let name = &Self::current_name(name);
        let mut outages = name.split_once(".downtime.").into_iter().flat_map(|(kind, _)| Self::outages(kind));
        outages.find(|metric| metric.to_string() == *name).map_or_else(|| Self::named(name, names), Ok)
    }

    /// The tightest limit that can be requested.
    fn least_limit(&self) -> f64 {
        self.limit().map_or(MIN_LIMIT, |usual| usual.min(MIN_LIMIT))
    }
}

/// An invalid metric or limit.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub(crate) enum MetricError {
    /// There is no such metric.
    #[error("unknown metric {name:?}; expected one of {}", Vec::from_iter(.known.iter().map(Metric::to_string)).join(", "))]
    Unknown { name: String, known: Vec<Metric> },
    /// The limit is no percentage.
    #[error("invalid limit {0:?}; expected METRIC=PERCENT, for instance view.p50=10%")]
    NoLimit(String),
    /// The limit is too tight or too wide.
    #[error("{metric}: the limit is {percent} %, and must be from {} to 10000 %", .metric.least_limit() * 100.0)]
    Range { metric: Metric, percent: f64 },
    /// This machine cannot detect so small a change.
    #[error(
        "{metric}: the limit is {}, but the smallest detectable change on this machine is {}",
        percent(*.limit),
        percent(*.smallest)
    )]
    BelowNoise { metric: Metric, limit: f64, smallest: f64 },
}

/// How much worse each metric may become.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Limits {
    asked: BTreeMap<Metric, f64>,
    smallest: BTreeMap<Metric, f64>,
    pub(super) profile: Profile,
}

impl Limits {
    /// Reads `view.p50=10%`, for a scenario with these names for requests.
    pub(crate) fn parse(text: &str, names: OperationNames) -> Result<(Metric, f64), MetricError> {
        let no_limit = || MetricError::NoLimit(text.to_owned());
        let (name, limit) = text.split_once('=').ok_or_else(no_limit)?;
        let metric = Metric::named(&Metric::current_name(&folded(name).replace(['(', ')'], "")), names)?;
        let percent = quantity::number(limit.trim().trim_end_matches('%')).ok_or_else(no_limit)?;
        match (metric.least_limit()..=MAX_LIMIT).contains(&(percent / 100.0)) {
            true => Ok((metric, percent / 100.0)),
            false => Err(MetricError::Range { metric, percent }),
        }
    }

    /// Limits that were requested, for a machine whose smallest detectable changes may be known.
    pub(crate) fn new(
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
        self.asked.contains_key(&metric.of_any_role()) || !self.profile.coarse.contains(metric)
    }

    /// How much worse a metric may become: 0.05 is 5 %. Without a requested limit, this is at least what the machine
    /// can detect.
    pub(crate) fn of(&self, metric: &Metric) -> f64 {
        let default = match metric {
            Metric::Processor | Metric::Memory if self.profile.has_unknown_noise => CUSTOM_RESOURCE_LIMIT,
            _ => metric.limit().unwrap_or(MIN_LIMIT),
        };
        let usual = || default.max(self.smallest.get(metric).copied().unwrap_or_default());
        self.asked.get(&metric.of_any_role()).copied().unwrap_or_else(usual)
    }

    /// The same for a metric that never differs between runs of one version: without a requested limit, no change is
    /// allowed.
    pub(crate) fn of_exact(&self, metric: &Metric) -> f64 {
        self.asked.get(&metric.of_any_role()).copied().unwrap_or_default()
    }
}
