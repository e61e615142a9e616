//! The limits on the command line. What they mean depends on the scenario, which names its own requests.

use std::collections::BTreeMap;

use loadgen_scenario::client::OperationNames;

use super::JudgingArgs;
use crate::gate::{Comparison, Limits, Metric, MetricError};

impl JudgingArgs {
    /// The names of the metrics that have a limit. One of the scenarios, with these names for requests, must know each.
    pub(super) fn limited(&self, scenarios: &[OperationNames]) -> anyhow::Result<Vec<String>> {
        let name = |text: &String| {
            let mut unknown = None;
            for names in scenarios {
                match Limits::parse_named(text, *names) {
                    Ok((metric, _)) => return Ok(metric.name(*names)),
                    Err(error @ MetricError::Unknown(_)) => {
                        unknown = unknown.or(Some(error.in_words(*names)));
                    }
                    Err(error) => anyhow::bail!("--limit: {}", error.in_words(*names)),
                }
            }
            anyhow::bail!("--limit: {}", unknown.unwrap_or_default())
        };
        self.limits.iter().map(name).collect()
    }

    /// The limits for one scenario, on a machine with these smallest detectable changes. Each metric may have one.
    pub(super) fn limits(
        &self,
        names: OperationNames,
        smallest: BTreeMap<Metric, f64>,
    ) -> anyhow::Result<Limits> {
        let mut asked = BTreeMap::new();
        for (metric, limit) in self.limits.iter().filter_map(|text| Limits::parse_named(text, names).ok()) {
            let name = metric.name(names);
            let earlier = asked.insert(metric, limit);
            anyhow::ensure!(earlier.is_none_or(|earlier| earlier == limit), "--limit: {name} has two limits");
        }
        Limits::new(asked, smallest).map_err(|error| anyhow::Error::msg(error.in_words(names)))
    }
}

/// Lets no scenario pass while a metric with a limit was compared in none of them.
pub(super) fn require(limited: &[String], comparisons: &mut [Comparison]) {
    for metric in limited {
        if !comparisons.iter().any(|comparison| comparison.has(metric)) {
            comparisons.iter_mut().for_each(|comparison| comparison.decision.doubt_unmeasured(metric));
        }
    }
}
