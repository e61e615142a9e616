//! Estimates the ratio between two sets of measurements. Pure: randomness is an argument.
//!
//! Everything is in natural logarithms of ratios, so that doubling and halving are equally far from no change.

mod bootstrap;
mod interval;
mod paired;
mod rare;
mod resolution;

pub use bootstrap::{Sample, quantile, quantile_ratio};
pub use interval::{Interval, geometric_mean, mean};
pub use paired::{MIN_PAIRS, centre, more_in_pairs};
pub use rare::more_runs;
pub use resolution::{noise, smallest_change};

/// The confidence of the intervals of all estimates.
pub const CONFIDENCE: f64 = 0.95;

/// An estimated logarithm of a ratio.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Estimate {
    /// The natural logarithm of the estimated ratio: 0 means no difference.
    pub value: f64,
    /// The lower end of its interval, with [`CONFIDENCE`]; minus infinity if there are too few measurements.
    pub low: f64,
    /// The upper end of the interval.
    pub high: f64,
    /// The probability of measuring at least this much if the true value were 0 or less.
    pub p: f64,
}
