//! The mean of repeated measurements, with an interval.

use statrs::distribution::{ContinuousCDF as _, StudentsT};

use super::CONFIDENCE;

/// A value with its interval.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Interval {
    /// The mean, or the geometric mean.
    pub value: f64,
    /// Both ends of its interval, with [`CONFIDENCE`]; `None` for a single measurement.
    pub bounds: Option<(f64, f64)>,
}

impl Interval {
    /// The same without impossible values, for a figure from 0 to `most`.
    #[must_use]
    pub fn up_to(self, most: f64) -> Self {
        Self { bounds: self.bounds.map(|(low, high)| (low.max(0.0), high.min(most))), ..self }
    }
}

/// The mean of independent measurements, with the interval of Student's distribution. `None` without measurements.
pub fn mean(values: &[f64]) -> Option<Interval> {
    if values.is_empty() {
        return None;
    }
    let count = values.len() as f64;
    let value = values.iter().sum::<f64>() / count;
    let bounds = StudentsT::new(0.0, 1.0, count - 1.0).ok().map(|distribution| {
        let variance = values.iter().map(|other| (other - value).powi(2)).sum::<f64>() / (count - 1.0);
        let half = distribution.inverse_cdf(f64::midpoint(1.0, CONFIDENCE)) * (variance / count).sqrt();
        (value - half, value + half)
    });
    Some(Interval { value, bounds })
}

/// The same for values that vary by a factor, such as latencies: their geometric mean. All must be above 0.
pub fn geometric_mean(values: &[f64]) -> Option<Interval> {
    let logarithms: Vec<f64> = values.iter().map(|value| value.ln()).collect();
    let Interval { value, bounds } = mean(&logarithms)?;
    Some(Interval { value: value.exp(), bounds: bounds.map(|(low, high)| (low.exp(), high.exp())) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interval_is_that_of_published_tables() {
        // Student's quantile for two degrees of freedom is 4.3027.
        let of_three = mean(&[1.0, 2.0, 3.0]).unwrap();
        let (low, high) = of_three.bounds.unwrap();
        assert!((of_three.value - 2.0).abs() < 1e-9);
        assert!(
            (high - 2.0 - 4.3027 / 3f64.sqrt()).abs() < 1e-3 && (low + high - 4.0).abs() < 1e-9,
            "{high}"
        );
    }

    #[test]
    fn one_measurement_has_no_interval_and_none_says_nothing() {
        assert_eq!(mean(&[7.0]), Some(Interval { value: 7.0, bounds: None }));
        assert_eq!(mean(&[]), None);
        assert_eq!(geometric_mean(&[]), None);
    }

    #[test]
    fn half_and_twice_as_much_are_equally_far() {
        let Interval { value, bounds } = geometric_mean(&[1.0, 4.0]).unwrap();
        let (low, high) = bounds.unwrap();
        assert!((value - 2.0).abs() < 1e-9 && (low * high - 4.0).abs() < 1e-6 && low > 0.0, "{low} {high}");
    }
}
