//! How much each metric differs between base and head.

use std::collections::BTreeSet;

use evaluation_analysis::inference::{Estimate, MIN_PAIRS, Sample, centre, quantile_ratio};
use loadgen_record::statistics::{Distribution, milliseconds};
use rand::Rng;

use super::{
    pairs::{Pair, Whole},
    row::Row,
};
use crate::runs::{Metric, Quantile, Run, SHORTEST_MS, Time};

/// The total probability of a false alarm, for all metrics, scenarios and looks together.
pub(super) const ALPHA: f64 = 0.01;
/// Fewer pairs do not show how much runs differ from one another.
pub(crate) const MIN_RUNS: usize = 8;
/// Minimum number of faults on each side for the median and for the 99th percentile of outages.
pub(crate) const MIN_FAULTS: [usize; 2] = [50, 100];

/// One of the looks at the results. Each look could raise a false alarm, so they share [`ALPHA`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Looks {
    /// This look gets one in so many of its scenario's share.
    pub(crate) each: usize,
    /// The number of scenarios that one verdict covers.
    pub(crate) scenarios: usize,
}

impl Looks {
    /// The look after so many `pairs`, of at `most` so many. The last look gets half of the share, so that stopping early costs
    /// little power.
    pub(crate) fn after(pairs: usize, most: usize, scenarios: usize) -> Self {
        let earlier = if pairs < most { most.saturating_sub(MIN_PAIRS) } else { 1 };
        Self { each: 2 * earlier, scenarios }
    }

    /// The number of tests that could raise a false alarm, for this number of metrics.
    pub(super) fn tests(self, metrics: usize) -> usize {
        // Two more: elections, and limits.
        (metrics + 2) * self.each.max(1) * self.scenarios.max(1)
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

/// A metric, its values in base and head, and how much worse the head is.
type Compared = (Metric, [f64; 2], Estimate);

/// Every metric that can be compared.
pub(super) fn estimates(pairs: &Whole<'_>, random: &mut impl Rng) -> Vec<Compared> {
    let mut found = Vec::new();
    let samples = |of: &dyn Fn(&Run) -> Sample| Vec::from_iter(pairs.iter().map(|(_, pair)| pair.map(of)));
    let metrics: BTreeSet<&Metric> = pairs.iter().flat_map(|(_, pair)| pair[0].compared()).collect();
    for metric in metrics {
        let of_both = |[base, head]: &Pair<'_>| base.value(metric).zip(head.value(metric));
        let (base, head): (Vec<f64>, Vec<f64>) = pairs.iter().filter_map(|(_, pair)| of_both(pair)).unzip();
        // Such as the median of an operation that is too rare in most runs.
        if 2 * base.len() < pairs.len() {
            continue;
        }
        if *metric == Metric::Tail {
            let latencies =
                samples(&|run| run.latencies.counts().map(|(ns, n)| (milliseconds(ns), n)).collect());
            let tail = quantile_ratio(&latencies, Quantile::P99.share(), random);
            found.extend(tail.map(|(values, worse)| (Metric::Tail, values, worse)));
            continue;
        }
        let worse: Vec<f64> = base.iter().zip(&head).map(|(b, h)| metric.worsening(*b, *h)).collect();
        let medians = [base, head].map(|values| values.into_iter().collect::<Distribution>().quantile(0.5));
        if let ([Some(base), Some(head)], Some(worse)) = (medians, centre(&worse)) {
            found.push((metric.clone(), [base, head], by_request(metric, pairs, worse)));
        }
    }
    let kinds: BTreeSet<&str> =
        pairs.iter().flat_map(|(_, pair)| pair[0].outages()).map(|(kind, _)| kind).collect();
    for kind in kinds.into_iter().filter(|_| pairs.len() >= MIN_RUNS) {
        let downtimes = samples(&|run| {
            let times = run.times(Time::Downtime, kind).map_or(&[][..], Distribution::sorted);
            times.iter().map(|ms| (ms.max(SHORTEST_MS), 1)).collect()
        });
        let [base, head] = [0, 1].map(|side| downtimes.iter().map(|pair| pair[side].len()).sum::<usize>());
        for (quantile, least) in [Quantile::P50, Quantile::P99].into_iter().zip(MIN_FAULTS) {
            if base.min(head) >= least
                && let Some((values, worse)) = quantile_ratio(&downtimes, quantile.share(), random)
            {
                found.push((Metric::Faults(Time::Downtime, quantile, kind.to_owned()), values, worse));
            }
        }
    }
    found
}

/// Whether the runs' own values hint at what a row's estimate leaves out: a median that a minority of the requests moves, or a
/// process that needs much more in some of its starts. A single slow run is usual on a noisy machine.
pub(super) fn may_hide(row: &Row, pairs: &Whole<'_>) -> bool {
    let metric = &row.metric;
    let worse = pairs
        .iter()
        .filter_map(|(_, [base, head])| Some(metric.worsening(base.value(metric)?, head.value(metric)?)));
    let (worse, most) = (Vec::from_iter(worse), metric.worsening_by(row.limit));
    match metric {
        Metric::Median(..) => centre(&worse).is_some_and(|by_run| by_run.value > most),
        Metric::Tail | Metric::Faults(..) => false,
        _ => worse.iter().any(|worse| *worse > most + std::f64::consts::LN_2),
    }
}

/// A more exact estimate of a median's change than `by_run`, if the runs were made at once: each request is compared with its
/// counterpart. A change that moves the median through a minority of the requests does not show in that, so the two must agree.
fn by_request(metric: &Metric, pairs: &Whole<'_>, by_run: Estimate) -> Estimate {
    let each = pairs.iter().map(|(_, [base, head])| base.requests.worsening(&head.requests, metric));
    let Some(paired) = each.collect::<Option<Vec<_>>>().and_then(|each| centre(&each)) else { return by_run };
    let chosen = if (by_run.low..=by_run.high).contains(&paired.value) { paired } else { by_run };
    // Either could raise a false alarm.
    Estimate { p: (2.0 * chosen.p).min(1.0), ..chosen }
}
