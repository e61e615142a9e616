//! The limits on the command line. What they mean depends on the scenario, which names its own requests.

use std::collections::BTreeMap;

use loadgen_scenario::client::OperationNames;

use super::JudgingArgs;
use crate::{
    gate::{Limits, MetricError},
    runs::Metric,
};

impl JudgingArgs {
    /// The names of the metrics that have a limit. One of the scenarios, with these names for requests, must know each.
    pub(super) fn limited(&self, scenarios: &[OperationNames]) -> anyhow::Result<Vec<String>> {
        let name = |text: &String| {
            let mut unknown = None;
            for names in scenarios {
                match Limits::parse(text, *names) {
                    Ok((metric, _)) => return Ok(metric.to_string()),
                    Err(error @ MetricError::Unknown { .. }) => unknown = unknown.or(Some(error.to_string())),
                    Err(error) => anyhow::bail!("--limit: {error}"),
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
        for (metric, limit) in self.limits.iter().filter_map(|text| Limits::parse(text, names).ok()) {
            let name = metric.to_string();
            let earlier = asked.insert(metric, limit);
            anyhow::ensure!(earlier.is_none_or(|earlier| earlier == limit), "--limit: {name} has two limits");
        }
        Ok(Limits::new(asked, smallest)?)
    }
}
