//! The largest value of any part of a list, without a look at each value. Pure.

use loadgen_record::table::{BLOCK, Row, Rows};

/// Number of values that share an entry in the level above.
const FAN: usize = 64;

/// Finds the row with the largest value in any part of a table. It keeps one value for each chunk of rows.
#[derive(Debug)]
pub(crate) struct Peaks<T> {
    value: fn(&T) -> f64,
    /// The number of rows in a chunk.
    chunk: usize,
    /// The first largest row of each chunk.
    rows: Vec<T>,
    maxima: RangeMaximum,
}

impl<T: Row> Peaks<T> {
    pub(crate) fn of(table: Rows<'_, T>, value: fn(&T) -> f64) -> Self {
        let chunk = if table.is_on_disk() { BLOCK } else { FAN };
        let chunks = (0..table.len()).step_by(chunk).map(|start| table.slice(start..start + chunk));
        let rows: Vec<T> = chunks.filter_map(|rows| first_largest(rows.iter(), value)).collect();
        Self { value, chunk, maxima: RangeMaximum::of(rows.iter().map(value).collect()), rows }
    }

    /// The largest row of the same table from index `from` up to, but not including, `to`; the first one of equals.
    pub(crate) fn highest(&self, table: Rows<'_, T>, from: usize, to: usize) -> Option<T> {
        let first = from.div_ceil(self.chunk);
        let end = (to / self.chunk).max(first);
        let before = table.slice(from..to.min(first * self.chunk));
        let whole = self.maxima.highest(first, end).map(|chunk| self.rows[chunk]);
        let after = table.slice(end * self.chunk..to);
        first_largest(before.iter().chain(whole).chain(after), self.value)
    }
}

fn first_largest<T>(rows: impl Iterator<Item = T>, value: fn(&T) -> f64) -> Option<T> {
    let valued = rows.map(|row| (value(&row), row));
    valued.reduce(|best, other| if other.0 > best.0 { other } else { best }).map(|(_, row)| row)
}

/// The index of the largest value of each part of a list.
#[derive(Debug)]
struct RangeMaximum {
    values: Vec<f64>,
    /// The indexes of the largest of every [`FAN`] values, of every [`FAN`] of these, and so on.
    levels: Vec<Vec<usize>>,
}

impl RangeMaximum {
    fn of(values: Vec<f64>) -> Self {
        let mut maxima = Self { values, levels: Vec::new() };
        let mut count = maxima.values.len();
        while count > FAN {
            let below = maxima.levels.last();
            let place = |at: usize| below.map_or(at, |places| places[at]);
            let parts = (0..count).step_by(FAN).map(|from| (from..count.min(from + FAN)).map(place));
            let places: Vec<usize> = parts.filter_map(|part| maxima.higher(part)).collect();
            count = places.len();
            maxima.levels.push(places);
        }
        maxima
    }

    /// The index of the largest value from index `from` up to, but not including, `to`; the first one of equals.
    fn highest(&self, from: usize, to: usize) -> Option<usize> {
        let (mut low, mut high, mut level) = (from, to, 0);
        let mut best = None;
        while low < high {
            let place = |at: usize| if level == 0 { at } else { self.levels[level - 1][at] };
            let is_top = level == self.levels.len();
            while low < high && (is_top || low % FAN != 0) {
                best = self.higher(best.into_iter().chain([place(low)]));
                low += 1;
            }
            while low < high && high % FAN != 0 {
                high -= 1;
                best = self.higher(best.into_iter().chain([place(high)]));
            }
            (low, high, level) = (low / FAN, high / FAN, level + 1);
        }
        best
    }

    fn higher(&self, places: impl Iterator<Item = usize>) -> Option<usize> {
        places.reduce(|best, other| match self.values[other].total_cmp(&self.values[best]) {
            std::cmp::Ordering::Greater => other,
            std::cmp::Ordering::Equal => best.min(other),
            std::cmp::Ordering::Less => best,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_is_what_looking_at_each_finds(
            values in proptest::collection::vec(0u8..20, 0..10_000),
            from in 0usize..10_000,
            length in 0usize..10_000,
        ) {
            let values: Vec<f64> = values.into_iter().map(f64::from).collect();
            let (from, to) = (from.min(values.len()), (from + length).min(values.len()));
            let looked = (from..to).reduce(|best, at| if values[at] > values[best] { at } else { best });
            // The fraction tells equal rows apart.
            let rows: Vec<f64> = (0..).zip(&values).map(|(place, value)| value + f64::from(place) / 1e5).collect();
            let table = Rows::from(rows.as_slice());
            let peaks = Peaks::of(table, |row| row.floor());
            prop_assert_eq!(peaks.highest(table, from, to), looked.map(|place| rows[place]));
            prop_assert_eq!(RangeMaximum::of(values).highest(from, to), looked);
        }
    }
}
