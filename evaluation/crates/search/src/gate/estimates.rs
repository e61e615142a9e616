//! How much each metric differs between base and head.

use std::collections::BTreeSet;

use evaluation_analysis::inference::{Estimate, centre, quantile_ratio};
use loadgen_record::statistics::Distribution;
use rand::Rng;

use super::pairs::{Pair, Whole};
use crate::runs::{Metric, Quantile, SHORTEST_MS, Time};

/// The total probability of a false alarm, for all metrics, scenarios and looks together.
pub(super) const ALPHA: f64 = 0.01;
/// More elections or broken limits are doubted if chance explains them less often than this.
pub(super) const DOUBTED_P: f64 = 0.05;
/// Minimum number of resamples of outages.
const MIN_RESAMPLES: usize = 9_999;
/// Minimum number of resamples for each test that shares [`ALPHA`]. The smallest probability that they can show is then
/// a tenth
/// of its share.
const RESAMPLES_A_TEST: usize = 1_000;
/// Fewer pairs do not show how much runs differ from one another.
pub(super) const MIN_RUNS: usize = 8;
/// Minimum number of faults on each side for the median and for the 99th percentile of outages.
pub(super) const MIN_FAULTS: [usize; 2] = [50, 100];

/// How often the results are examined before they are final. Each look could raise a false alarm.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Looks {
    /// The number of looks at each scenario.
    pub(crate) each: usize,
    /// The number of scenarios that one verdict covers.
    pub(crate) scenarios: usize,
}

impl Looks {
    /// The number of tests that could raise a false alarm, for this number of metrics.
    pub(super) fn tests(self, metrics: usize) -> usize {
        // Two more: elections, and limits.
        (metrics + 2) * self.each.max(1) * self.scenarios.max(1)
    }

    /// The fewest pairs in which the sign test can show a regression: the head is worse in each of them.
    pub(crate) fn min_pairs(self, metrics: usize) -> usize {
        (self.tests(metrics) as f64 / ALPHA).log2() as usize + 1
    }
}

/// Whether a metric counts something that does not depend on the clock: all runs of a version have the same number, or
/// the same
/// seed always gives the same number.
pub(super) fn is_exact(metric: &Metric, pairs: &Whole<'_>) -> bool {
    let is_same = |side: usize| {
        let mut values = pairs.iter().map(|(_, pair)| pair[side].values.get(metric));
        let first = values.next();
        values.all(|value| Some(value) == first)
    };
    let is_repeated = || pairs.iter().all(|(_, pair)| pair.iter().all(|run| run.is_simulated()));
    metric.is_count() && ((is_same(0) && is_same(1)) || is_repeated())
}

/// A metric, the medians of base and head, and how much worse the head is.
type Compared = (Metric, [f64; 2], Estimate);

/// Every metric that can be compared, with its medians.
pub(super) fn estimates(pairs: &Whole<'_>, looks: Looks, random: &mut impl Rng) -> Vec<Compared> {
    let mut found = Vec::new();
    let metrics: BTreeSet<&Metric> = pairs.iter().flat_map(|(_, pair)| pair[0].compared()).collect();
    for metric in metrics {
        let of_both = |[base, head]: &Pair<'_>| base.value(metric).zip(head.value(metric));
        let (base, head): (Vec<f64>, Vec<f64>) = pairs.iter().filter_map(|(_, pair)| of_both(pair)).unzip();
        // Such as the median of an operation that is too rare in most runs.
        if 2 * base.len() < pairs.len() {
            continue;
        }
        let worse: Vec<f64> = base.iter().zip(&head).map(|(b, h)| metric.worsening(*b, *h)).collect();
        let medians = [base, head].map(|values| values.into_iter().collect::<Distribution>().quantile(0.5));
        if let ([Some(base), Some(head)], Some(worse)) = (medians, centre(&worse)) {
            found.push((metric.clone(), [base, head], worse));
        }
    }
    let kinds: BTreeSet<&str> =
        pairs.iter().flat_map(|(_, pair)| pair[0].outages()).map(|(kind, _)| kind).collect();
    let resamples = MIN_RESAMPLES.max(looks.tests(found.len() + 2 * kinds.len()) * RESAMPLES_A_TEST);
    for kind in kinds {
        let sides = [0, 1].map(|side| -> Vec<Vec<f64>> {
            let runs = pairs.iter().filter_map(|(_, pair)| pair[side].times(Time::Downtime, kind));
            runs.map(|times| times.sorted().iter().map(|ms| ms.max(SHORTEST_MS)).collect()).collect()
        });
        let faults = sides.iter().map(|runs| runs.iter().map(Vec::len).sum::<usize>()).min().unwrap_or(0);
        for (quantile, least) in [Quantile::P50, Quantile::P99].into_iter().zip(MIN_FAULTS) {
            let (metric, q) = (Metric::Faults(Time::Downtime, quantile, kind.to_owned()), quantile.share());
            if faults < least || pairs.len() < MIN_RUNS {
                continue;
            }
            let whole = sides.each_ref().map(|runs| runs.iter().flatten().copied().collect::<Distribution>());
            let [base, head] = sides.each_ref().map(Vec::as_slice);
            let worse = quantile_ratio([base, head], q, resamples, random);
            if let ([Some(base), Some(head)], Some(worse)) = (whole.map(|all| all.quantile(q)), worse) {
                found.push((metric, [base, head], worse));
            }
        }
    }
    found
}
