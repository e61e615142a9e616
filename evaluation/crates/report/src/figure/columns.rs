//! How operations ended over time, in few enough columns for one figure, however long the run was.

use evaluation_analysis::series::{BUCKET_S, Bucket};
use loadgen_scenario::OutcomeKind;

/// Maximum number of columns, and of other points along the time axis, which is about 1100 pixels long.
pub const MAX_COLUMNS: usize = 2000;

/// One or several tenths of a second.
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

/// Joins tenths of a second to columns of equal width; the last one may be narrower.
pub fn columns(series: &[Bucket]) -> Vec<Column> {
    let joined = series.len().div_ceil(MAX_COLUMNS).max(1);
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
    series.chunks(joined).map(column).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
