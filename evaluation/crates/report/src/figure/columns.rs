//! How operations ended over time, in few enough columns for one figure, however long the run was.

use evaluation_analysis::series::{BUCKET_S, Bucket};
use loadgen_scenario::OutcomeKind;

use super::scale::nice;

/// Maximum number of columns, and of other points along the time axis, which is about 1100 pixels long.
pub const MAX_COLUMNS: usize = 2000;

/// With fewer requests in a column, its height shows chance more than a rate.
const MIN_REQUESTS: f64 = 10.0;
/// However few requests there are, a run has this many columns.
const MIN_COLUMNS: usize = 12;

/// Some time.
#[derive(Debug, Clone, PartialEq)]
pub struct Column {
    /// When it begins, s.
    pub from_s: f64,
    /// How long it is, s.
    pub width_s: f64,
    /// In the order of [`OutcomeKind::ALL`].
    ended: [u64; OutcomeKind::ALL.len()],
}

impl Column {
    /// A column without operations.
    pub fn between(from_s: f64, to_s: f64) -> Self {
        Self { from_s, width_s: to_s - from_s, ended: Default::default() }
    }

    /// Counts an operation that ended in it.
    pub fn add(&mut self, outcome: OutcomeKind) {
        self.ended[outcome as usize] += 1;
    }

    /// Operations per second that ended in this way.
    pub fn rate(&self, outcome: OutcomeKind) -> f64 {
        self.ended[outcome as usize] as f64 / self.width_s
    }

    /// Operations per second that ended.
    pub fn total(&self) -> f64 {
        self.ended.iter().sum::<u64>() as f64 / self.width_s
    }

    /// When it ends, s.
    pub fn to_s(&self) -> f64 {
        self.from_s + self.width_s
    }

    /// The middle of the interval, s.
    pub fn middle_s(&self) -> f64 {
        self.from_s + self.width_s / 2.0
    }
}

/// How many tenths of a second make a column that suits the rate of requests and the length of the run.
pub fn joined(series: &[Bucket]) -> usize {
    // The mean rate, from the first request to the last.
    let is_asked = |bucket: &Bucket| bucket.offered > 0;
    let asked = series.iter().position(is_asked).zip(series.iter().rposition(is_asked));
    let requests = series.iter().map(|bucket| bucket.offered).sum::<u64>() as f64;
    let for_rate =
        asked.map_or(1.0, |(first, last)| nice(MIN_REQUESTS * (last - first) as f64 / requests)) as usize;
    for_rate.min(series.len() / MIN_COLUMNS).max(series.len().div_ceil(MAX_COLUMNS)).max(1)
}

/// Joins tenths of a second to columns of equal width; the last one may be narrower.
pub fn columns(series: &[Bucket]) -> Vec<Column> {
    let column = |buckets: &[Bucket]| {
        let from_s = buckets.first().map_or(0.0, |first| first.from_s);
        let sum = |count: fn(&Bucket) -> u64| buckets.iter().map(count).sum::<u64>();
        let ended = OutcomeKind::ALL.map(|outcome| match outcome {
            OutcomeKind::Ok => sum(|b| b.ok),
            OutcomeKind::Failed => sum(|b| b.failed),
            OutcomeKind::Unknown => sum(|b| b.unknown),
            OutcomeKind::Shed => sum(|b| b.shed),
        });
        Column { from_s, width_s: buckets.len() as f64 * BUCKET_S, ended }
    };
    series.chunks(joined(series)).map(column).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_low_rate_has_wider_columns() {
        let width_s = |per_s: usize, seconds: usize| {
            let offered = |place: usize| ((place + 1) * per_s / 10 - place * per_s / 10) as u64;
            let series =
                (0..10 * seconds).map(|place| Bucket { offered: offered(place), ..Bucket::default() });
            columns(&Vec::from_iter(series))[0].width_s
        };
        assert_eq!([width_s(400, 45), width_s(20, 60), width_s(5, 60), width_s(1, 12)], [0.1, 0.5, 2.0, 1.0]);
    }

    #[test]
    fn a_short_run_keeps_its_tenths_of_a_second_and_a_long_one_the_rates() {
        let series = |count: usize| -> Vec<Bucket> {
            let bucket = |place: usize| Bucket {
                from_s: place as f64 * BUCKET_S,
                ok: 5,
                shed: 1,
                ..Bucket::default()
            };
            (0..count).map(bucket).collect()
        };
        assert_eq!(columns(&series(MAX_COLUMNS)).len(), MAX_COLUMNS);
        let long = columns(&series(MAX_COLUMNS * 10 - 5));
        assert_eq!(long.len(), MAX_COLUMNS);
        for column in [&long[0], &long[MAX_COLUMNS - 1]] {
            let rates = [column.rate(OutcomeKind::Ok), column.rate(OutcomeKind::Failed), column.total()];
            let expected = [50.0, 0.0, 60.0];
            assert!(rates.iter().zip(expected).all(|(rate, is)| (rate - is).abs() < 1e-6), "{rates:?}");
        }
        assert!(columns(&[]).is_empty());
    }
}
