//! Single requests, by which two runs that were made at once are compared more exactly than by their medians.

use std::{
    collections::BTreeMap,
    time::{Duration, SystemTime},
};

use loadgen_record::{read::RunDirectory, statistics::Distribution};

use super::Metric;

/// Of more requests, only every n-th is kept.
const MAX_REQUESTS: usize = 10_000;
/// Loads that began this close to one another had the same noise.
const AT_ONCE: Duration = Duration::from_millis(300);

/// The requests of a run after its warm-up.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Requests {
    /// When the load began, unless its time was simulated.
    pub(crate) began: Option<SystemTime>,
    /// For the median of each type, the latency of each success by the time at which it was due, ns.
    pub(crate) latencies: BTreeMap<Metric, BTreeMap<i64, u64>>,
}

impl Requests {
    pub(super) fn of(run: &RunDirectory) -> Self {
        let began = run
            .manifest
            .load_began
            .as_ref()
            .filter(|_| run.manifest.driver != loadgen_scenario::Driver::Simulated.name());
        let (names, mut latencies) = (run.scenario.operation_names(), BTreeMap::<_, BTreeMap<_, _>>::new());
        let flows = run.flows.rows();
        for rows in [run.rows(), flows] {
            let kept = rows.iter().step_by(rows.len().div_ceil(MAX_REQUESTS).max(1));
            for request in kept.filter(|request| run.scenario.load.is_measured(request.due_ns)) {
                let own = latencies.entry(Metric::median(request.kind, names)).or_default();
                own.extend(request.latency_ns().map(|ns| (request.due_ns, ns)));
            }
        }
        Self { began: began.and_then(|began| humantime::parse_rfc3339(began).ok()), latencies }
    }

    /// The median over the requests of a type of how much longer each took in `head`, as the logarithm of a ratio. `None` unless
    /// both runs were made at once, and most of their requests have a counterpart.
    pub(crate) fn worsening(&self, head: &Self, median: &Metric) -> Option<f64> {
        let (one, other) = self.began.zip(head.began)?;
        let apart = one.max(other).duration_since(one.min(other)).ok()?;
        let (base, head) = (self.latencies.get(median)?, head.latencies.get(median)?);
        let ratios =
            base.iter().filter_map(|(due, ns)| Some(median.worsening(*ns as f64, *head.get(due)? as f64)));
        let ratios = Distribution::from_iter(ratios);
        ratios.quantile(0.5).filter(|_| apart < AT_ONCE && 2 * ratios.count() > base.len())
    }
}
