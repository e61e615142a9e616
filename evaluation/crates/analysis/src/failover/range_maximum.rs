//! The largest value of any part of a list, without a look at each value. Pure.

/// Number of values that share an entry in the level above.
const FAN: usize = 64;

/// The index of the largest value of each part of a list.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct RangeMaximum {
    values: Vec<f64>,
    /// The indexes of the largest of every [`FAN`] values, of every [`FAN`] of these, and so on.
    levels: Vec<Vec<usize>>,
}

impl RangeMaximum {
    pub(crate) fn of(values: Vec<f64>) -> Self {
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

    /// The largest value from index `from` up to, but not including, `to`.
    pub(crate) fn largest(&self, from: usize, to: usize) -> Option<f64> {
        self.highest(from, to).map(|place| self.values[place])
    }

    /// The index of the largest value from index `from` up to, but not including, `to`; the first one of equals.
    pub(crate) fn highest(&self, from: usize, to: usize) -> Option<usize> {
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
            prop_assert_eq!(RangeMaximum::of(values).highest(from, to), looked);
        }
    }
}
