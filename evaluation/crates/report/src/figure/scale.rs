//! Converts values to pixels, and places ticks.

/// An axis: maps a range of values to a range of pixels.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Scale {
    values: (f64, f64),
    pixels: (f64, f64),
    logarithmic: bool,
}

impl Scale {
    /// Equal steps for equal differences.
    pub fn linear(values: (f64, f64), pixels: (f64, f64)) -> Self {
        Self { values, pixels, logarithmic: false }
    }

    /// Equal steps for equal ratios; both values are above zero.
    pub fn logarithmic(values: (f64, f64), pixels: (f64, f64)) -> Self {
        Self { values, pixels, logarithmic: true }
    }

    /// The position of a value. Values beyond the ends are placed at the ends.
    pub fn at(&self, value: f64) -> f64 {
        let position = |v: f64| if self.logarithmic { v.log10() } else { v };
        let (low, high) = (position(self.values.0), position(self.values.1));
        let part = if self.logarithmic && value <= 0.0 {
            0.0
        } else if high > low {
            ((position(value) - low) / (high - low)).clamp(0.0, 1.0)
        } else {
            0.0
        };
        self.pixels.0 + part * (self.pixels.1 - self.pixels.0)
    }

    /// The ends of the values.
    pub fn values(&self) -> (f64, f64) {
        self.values
    }

    /// The ends of the pixels.
    pub fn pixels(&self) -> (f64, f64) {
        self.pixels
    }
}

/// Round values from `low` to `high`, about `count` of them.
pub fn linear_ticks((low, high): (f64, f64), count: usize) -> Vec<f64> {
    let step = nice((high - low) / count.max(1) as f64);
    let first = (low / step - 1e-9).ceil() as i64;
    let last = (high / step + 1e-9).floor() as i64;
    (first..=last).map(|i| i as f64 * step).collect()
}

/// The next of 1, 2, 5, 10, 20, … that is not below `value`.
pub fn nice(value: f64) -> f64 {
    if value <= 0.0 || !value.is_finite() {
        return 1.0;
    }
    let decade = 10f64.powf(value.log10().floor());
    [1.0, 2.0, 5.0, 10.0]
        .into_iter()
        .map(|factor| factor * decade)
        .find(|&round| round >= value * (1.0 - 1e-9))
        .unwrap_or(10.0 * decade)
}

/// The upper end of an axis from 0 with about `count` ticks that holds `most`.
pub fn round_up(most: f64, count: usize) -> f64 {
    let step = nice(most / count as f64);
    (most / step - 1e-9).ceil().max(1.0) * step
}

/// The ticks of a logarithmic axis, and whether each has a label. Over few decades, 2 and 5 have labels too.
pub fn logarithmic_ticks((low, high): (f64, f64)) -> Vec<(f64, bool)> {
    let decades = (high / low).log10();
    let mut ticks = Vec::new();
    let mut decade = 10f64.powf(low.log10().floor());
    while decade <= high * (1.0 + 1e-9) {
        for factor in 1..10 {
            let value = decade * f64::from(factor);
            if value >= low * (1.0 - 1e-9) && value <= high * (1.0 + 1e-9) {
                let written = factor == 1 || (decades <= 2.5 && matches!(factor, 2 | 5));
                ticks.push((value, written));
            }
        }
        decade *= 10.0;
    }
    ticks
}

/// The same for an axis with little space: only powers of ten have labels, unless there are fewer than two of them.
pub fn decade_ticks(range: (f64, f64)) -> Vec<(f64, bool)> {
    let is_decade = |tick: f64| {
        let decade = tick.log10();
        (decade - decade.round()).abs() < 1e-9
    };
    let mut ticks = logarithmic_ticks(range);
    // Nobody can read a value from an axis with a single label.
    if ticks.iter().filter(|(tick, _)| is_decade(*tick)).count() >= 2 {
        for (tick, written) in &mut ticks {
            *written = is_decade(*tick);
        }
    }
    ticks
}

/// The bounds of a logarithmic axis that holds all of `values`: round, and at least a decade apart.
pub fn logarithmic_bounds(values: impl Iterator<Item = f64>) -> (f64, f64) {
    let (mut low, mut high) = (f64::INFINITY, 0.0f64);
    for value in values.filter(|v| *v > 0.0) {
        low = low.min(value);
        high = high.max(value);
    }
    if high == 0.0 {
        return (1.0, 10.0);
    }
    // The next round value below: 1, 2 or 5 times a power of ten.
    let low = 1.0 / nice(1.0 / low);
    (low, nice(high * 1.1).max(low * 10.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_are_round() {
        assert_eq!(linear_ticks((0.0, 45.0), 10), [0.0, 5.0, 10.0, 15.0, 20.0, 25.0, 30.0, 35.0, 40.0, 45.0]);
        assert_eq!(nice(0.03), 0.05);
        assert_eq!(nice(2000.0), 2000.0);
        let written: Vec<f64> =
            logarithmic_ticks((1.0, 1000.0)).into_iter().filter_map(|(v, w)| w.then_some(v)).collect();
        assert_eq!(written.len(), 4);
    }

    #[test]
    fn an_axis_with_little_space_has_two_labels_or_more() {
        let written = |range| -> Vec<f64> {
            decade_ticks(range).into_iter().filter_map(|(v, w)| w.then_some(v)).collect()
        };
        assert_eq!(written((1.0, 10.0)), [1.0, 10.0]);
        assert_eq!(written((2.0, 200.0)), [10.0, 100.0]);
        assert_eq!(written((2.0, 50.0)), [2.0, 5.0, 10.0, 20.0, 50.0]);
    }

    #[test]
    fn bounds_hold_all_values() {
        let (low, high) = logarithmic_bounds([0.7, 42.0].into_iter());
        assert!(low <= 0.7 && (42.0..=100.0).contains(&high), "{low} {high}");
        assert_eq!(logarithmic_bounds([].into_iter()), (1.0, 10.0));
        let (low, high) = logarithmic_bounds([3.0].into_iter());
        assert!(high >= low * 10.0);
    }

    #[test]
    fn pixels_stay_on_the_axis() {
        let scale = Scale::logarithmic((1.0, 100.0), (200.0, 0.0));
        assert_eq!(scale.at(10.0), 100.0);
        assert_eq!(scale.at(1e6), 0.0);
        assert_eq!(scale.at(0.0), 200.0);
    }
}
