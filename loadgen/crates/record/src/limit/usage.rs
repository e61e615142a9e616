//! Measures limits on the resources of nodes. No delay excuses them. Pure.

use loadgen_scenario::{Comparison, Limit, NodeResource, ResourceMetric, ResourceStatistic};

use super::Measured;
use crate::resources::{Resources, amount, growth_per_minute};

impl Resources<'_> {
    /// Measures a limit at the worst node; `None` if it is not about a resource.
    pub fn measure(&self, limit: &Limit) -> Option<Measured> {
        let metric = limit.resource()?;
        let excess = |value: f64| match limit.comparison {
            Comparison::Less | Comparison::AtMost => value,
            Comparison::AtLeast | Comparison::Greater => -value,
            Comparison::Equal => (value - limit.value).abs(),
        };
        let nodes = metric.node.map_or_else(|| self.node_ids(), |node| [node].into());
        let values: Vec<_> =
            nodes.iter().filter_map(|node| Some((self.value(*node, metric)?, node))).collect();
        let measured = match values.iter().max_by(|a, b| excess(a.0).total_cmp(&excess(b.0))) {
            Some(&(value, node))
                if values.len() == nodes.len() || !limit.comparison.holds(value, limit.value) =>
            {
                let period = if metric.statistic == ResourceStatistic::Growth { "/min" } else { "" };
                let shown = format!("{}{period} (n{node})", amount(metric.resource, value));
                Measured::value(value, shown, values.len() as u64)
            }
            _ => Measured::Undecided(format!(
                "too few samples: each node must run for a few seconds after the warm-up, {}",
                match metric.resource {
                    NodeResource::Memory | NodeResource::Cpu => "as a process or container",
                    NodeResource::OpenFiles => "on this machine, as a user that the run may inspect",
                    NodeResource::Disk =>
                        "on this machine, with a data folder or volume that the run may read",
                }
            )),
        };
        Some(measured)
    }

    fn value(&self, node: u64, metric: ResourceMetric) -> Option<f64> {
        let load_s = 0.0..self.load.length().as_secs_f64();
        let mut series = self.series(node, metric.resource);
        series.retain(|(at_s, _)| load_s.contains(at_s) && self.load.is_measured((at_s * 1e9) as i64));
        let values = series.iter().map(|(_, value)| *value);
        match metric.statistic {
            ResourceStatistic::Max => values.reduce(f64::max),
            ResourceStatistic::Mean => {
                (!series.is_empty()).then(|| values.sum::<f64>() / series.len() as f64)
            }
            ResourceStatistic::Growth => growth_per_minute(self.longest_uptime(node, &series)),
        }
    }
}
