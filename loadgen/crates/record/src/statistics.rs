//! Quantiles and means. They are exact, except for those of long runs, which come from histograms.

use hdrhistogram::Histogram;

use crate::bounds::LATENCY_DIGITS;

/// Up to this many latencies take less memory than a histogram, and are always kept.
const FEW: usize = 1 << 12;

/// How exactly latencies are kept.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Precision {
    /// Each of them is kept.
    #[default]
    Exact,
    /// In a histogram with three significant digits. Count, mean, minimum and maximum are exact.
    ThreeDigits,
}

/// Latencies of one set of operations, sorted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Latencies {
    /// Each latency, or the upper bound of each bin, ns.
    sorted: Vec<u64>,
    bins: Option<Box<Bins>>,
}

/// The bins of a histogram that are not empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Bins {
    /// The lower bound of each, ns.
    lower: Vec<u64>,
    /// The number of latencies up to and including each.
    cumulative: Vec<usize>,
    sum_ns: u128,
}

impl Latencies {
    /// The latencies of several sets.
    pub fn together<'a>(sets: impl Iterator<Item = &'a Self>) -> Self {
        let sets: Vec<&Self> = sets.collect();
        if sets.iter().any(|set| set.bins.is_some()) {
            let mut binned = Binned::new();
            sets.iter().for_each(|set| binned.add_all(set));
            return binned.finish();
        }
        let mut sorted: Vec<u64> = sets.iter().flat_map(|set| &set.sorted).copied().collect();
        // Fast, because each set is sorted, and the stable sort merges sorted parts.
        sorted.sort();
        Self { sorted, bins: None }
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.bins.as_ref().and_then(|bins| bins.cumulative.last().copied()).unwrap_or(self.sorted.len())
    }

    /// The smallest latency in nanoseconds that at least the part `q` (0 to 1) of the operations did not exceed. This
    /// is the nearest rank, so it is always a measured latency. `None` if there are no operations.
    pub fn quantile_ns(&self, q: f64) -> Option<u64> {
        self.quantile_bounds_ns(q).map(|(_, upper)| upper)
    }

    /// The lowest and the highest value that a quantile may have, ns. They only differ for a histogram.
    pub fn quantile_bounds_ns(&self, q: f64) -> Option<(u64, u64)> {
        self.bounds_ns(nearest_rank(self.count(), q)?)
    }

    /// The same for the latency with this rank, from 0.
    pub(crate) fn bounds_ns(&self, rank: usize) -> Option<(u64, u64)> {
        let Some(bins) = &self.bins else { return self.sorted.get(rank).map(|ns| (*ns, *ns)) };
        let bin = bins.cumulative.partition_point(|count| *count <= rank);
        let upper = *self.sorted.get(bin)?;
        let lower = bins.lower[bin];
        Some(match rank {
            0 => (lower, lower),
            _ if rank + 1 == self.count() => (upper, upper),
            _ => (lower, upper),
        })
    }

    /// [`Self::quantile_ns`] in milliseconds.
    pub fn quantile_ms(&self, q: f64) -> Option<f64> {
        self.quantile_ns(q).map(milliseconds)
    }

    /// The mean in milliseconds. `None` if there are no operations.
    pub fn mean_ms(&self) -> Option<f64> {
        let sum_ns: f64 = match &self.bins {
            Some(bins) => bins.sum_ns as f64,
            None => self.sorted.iter().map(|ns| *ns as f64).sum(),
        };
        (!self.sorted.is_empty()).then(|| sum_ns / self.count() as f64 / 1e6)
    }

    /// Each latency, or the upper bound of each bin, ascending, ns, with the number of operations that had it.
    pub fn counts(&self) -> impl Iterator<Item = (u64, usize)> {
        self.sorted.iter().enumerate().map(|(bin, ns)| {
            let Some(bins) = &self.bins else { return (*ns, 1) };
            (*ns, bins.cumulative[bin] - bin.checked_sub(1).map_or(0, |before| bins.cumulative[before]))
        })
    }
}

/// Collects latencies.
#[derive(Debug, Clone)]
pub struct LatencyRecorder {
    precision: Precision,
    exact: Vec<u64>,
    /// Replaces `exact` when there are too many.
    binned: Option<Box<Binned>>,
}

impl LatencyRecorder {
    /// A recorder without latencies.
    pub fn new(precision: Precision) -> Self {
        Self { precision, exact: Vec::new(), binned: None }
    }

    /// The latencies of a sequence, ns.
    pub fn collect(precision: Precision, latencies: impl IntoIterator<Item = u64>) -> Latencies {
        let mut recorder = Self::new(precision);
        latencies.into_iter().for_each(|ns| recorder.add(Some(ns)));
        recorder.finish()
    }

    /// Adds a latency, if there is one.
    #[inline]
    pub fn add(&mut self, ns: Option<u64>) {
        let Some(ns) = ns else { return };
        if let Some(binned) = &mut self.binned {
            return binned.add(ns);
        }
        self.exact.push(ns);
        if self.exact.len() > FEW && self.precision == Precision::ThreeDigits {
            let binned = self.binned.insert(Box::new(Binned::new()));
            std::mem::take(&mut self.exact).into_iter().for_each(|ns| binned.add(ns));
        }
    }

    /// How many were added.
    pub fn count(&self) -> usize {
        self.binned.as_ref().map_or(self.exact.len(), |binned| binned.histogram.len() as usize)
    }

    /// One quantile, without sorting them all.
    pub fn into_quantile_ns(mut self, q: f64) -> Option<u64> {
        match self.binned {
            Some(binned) => binned.finish().quantile_ns(q),
            None => nearest_rank(self.exact.len(), q).map(|rank| *self.exact.select_nth_unstable(rank).1),
        }
    }

    /// All that were added.
    pub fn finish(self) -> Latencies {
        self.binned.map_or_else(|| self.exact.into(), |binned| binned.finish())
    }
}

/// A histogram, with the figures that it would round.
#[derive(Debug, Clone)]
struct Binned {
    histogram: Histogram<u64>,
    min_ns: u64,
    max_ns: u64,
    sum_ns: u128,
}

impl Binned {
    fn new() -> Self {
        let histogram = Histogram::new(LATENCY_DIGITS).expect("a valid number of digits");
        Self { histogram, min_ns: u64::MAX, max_ns: 0, sum_ns: 0 }
    }

    #[inline]
    fn add(&mut self, ns: u64) {
        self.count(ns, 1);
        self.min_ns = self.min_ns.min(ns);
        self.sum_ns += u128::from(ns);
    }

    #[inline]
    fn count(&mut self, ns: u64, count: u64) {
        self.histogram.record_n(ns, count).expect("the histogram grows to any value");
        self.max_ns = self.max_ns.max(ns);
    }

    fn add_all(&mut self, set: &Latencies) {
        let Some(bins) = &set.bins else { return set.sorted.iter().for_each(|ns| self.add(*ns)) };
        set.counts().for_each(|(ns, count)| self.count(ns, count as u64));
        self.min_ns = self.min_ns.min(bins.lower[0]);
        self.sum_ns += bins.sum_ns;
    }

    fn finish(&self) -> Latencies {
        let mut sorted = Vec::new();
        let mut bins = Bins { sum_ns: self.sum_ns, ..Bins::default() };
        let mut count = 0;
        for bin in self.histogram.iter_recorded() {
            count += bin.count_at_value() as usize;
            sorted.push(bin.value_iterated_to().min(self.max_ns));
            bins.lower.push(self.histogram.lowest_equivalent(bin.value_iterated_to()).max(self.min_ns));
            bins.cumulative.push(count);
        }
        Latencies { sorted, bins: Some(Box::new(bins)) }
    }
}

impl From<Vec<u64>> for Latencies {
    fn from(mut sorted: Vec<u64>) -> Self {
        sorted.sort_unstable();
        Self { sorted, bins: None }
    }
}

impl FromIterator<u64> for Latencies {
    fn from_iter<I: IntoIterator<Item = u64>>(iter: I) -> Self {
        iter.into_iter().collect::<Vec<u64>>().into()
    }
}

/// The values of a figure, sorted. The duration of something that never ended is infinite.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Distribution(Vec<f64>);

impl Distribution {
    /// How many there are.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The number of infinite values.
    pub fn endless(&self) -> usize {
        self.0.iter().filter(|value| value.is_infinite()).count()
    }

    /// The smallest value that at least the part `q` (0 to 1) of them did not exceed: the nearest rank, as for
    /// [`Latencies`]. Infinite if too many are; `None` without values.
    pub fn quantile(&self, q: f64) -> Option<f64> {
        nearest_rank(self.0.len(), q).map(|rank| self.0[rank])
    }

    /// The same, unless they are so few that it would only be the highest: a p99 needs a hundred.
    pub fn supported_quantile(&self, q: f64) -> Option<f64> {
        self.quantile(q).filter(|_| q <= 0.5 || q >= 1.0 || self.0.len() as f64 * (1.0 - q) > 1.0 - 1e-9)
    }

    /// All of them, ascending.
    pub fn sorted(&self) -> &[f64] {
        &self.0
    }
}

impl FromIterator<f64> for Distribution {
    fn from_iter<I: IntoIterator<Item = f64>>(iter: I) -> Self {
        let mut all: Vec<f64> = iter.into_iter().collect();
        all.sort_unstable_by(f64::total_cmp);
        Self(all)
    }
}

/// Nanoseconds as milliseconds.
pub fn milliseconds(ns: u64) -> f64 {
    ns as f64 / 1e6
}

/// The index of the `q` quantile among `count` sorted values.
pub fn nearest_rank(count: usize, q: f64) -> Option<usize> {
    let last = count.checked_sub(1)?;
    // 0.99 * 100 is 99.00000000000001 in binary floating point, which must not select the 100th value.
    let rank = (q.clamp(0.0, 1.0) * count as f64 - 1e-9).ceil().max(1.0) as usize - 1;
    Some(rank.min(last))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_values_that_occurred() {
        let hundred: Latencies = (1..=100).rev().collect();
        for (q, expected) in [(0.0, 1), (0.5, 50), (0.9, 90), (0.99, 99), (0.999, 100), (1.0, 100)] {
            assert_eq!(hundred.quantile_ns(q), Some(expected), "{q}");
        }
        assert_eq!(Latencies::default().quantile_ns(0.5), None);
        assert_eq!(Latencies::default().mean_ms(), None);
        assert_eq!([1_000_000, 4_000_000].into_iter().collect::<Latencies>().mean_ms(), Some(2.5));
        assert_eq!([7].into_iter().collect::<Latencies>().quantile_ns(0.99), Some(7));
        let odd: Latencies = (1..=100).step_by(2).collect();
        let even: Latencies = (2..=100).step_by(2).collect();
        assert_eq!(Latencies::together([&odd, &even].into_iter()), hundred);
    }

    #[test]
    fn a_histogram_brackets_each_quantile_and_keeps_the_other_figures() {
        let values = || (0..20_000_u64).map(|place| 70_001 + place * place * 13);
        let exact: Latencies = values().collect();
        let collect =
            |keep: fn(&u64) -> bool| LatencyRecorder::collect(Precision::ThreeDigits, values().filter(keep));
        let binned = collect(|_| true);
        assert!(binned.sorted.len() < exact.count() / 2);
        for q in [0.001, 0.25, 0.5, 0.99, 0.9999] {
            let (lower, upper) = binned.quantile_bounds_ns(q).unwrap();
            assert!((lower..=upper).contains(&exact.quantile_ns(q).unwrap()), "{q}");
            assert!(upper - lower <= lower / 1000, "{q}");
        }
        let figures =
            |of: &Latencies| (of.count(), of.mean_ms(), [0.0, 1.0].map(|q| of.quantile_bounds_ns(q)));
        assert_eq!(figures(&binned), figures(&exact));
        let parts = [collect(|ns| ns % 7 == 0), collect(|ns| ns % 7 != 0)];
        assert_eq!(Latencies::together(parts.iter()), binned);
    }

    #[test]
    fn what_did_not_end_is_worse_than_all_that_did() {
        let two: Distribution = [f64::INFINITY, 3.0, 5.0, 4.0].into_iter().collect();
        assert_eq!((two.count(), two.endless()), (4, 1));
        assert_eq!([0.5, 0.75, 0.76].map(|q| two.quantile(q)), [Some(4.0), Some(5.0), Some(f64::INFINITY)]);
        assert_eq!(Distribution::default().quantile(0.5), None);
    }
}
