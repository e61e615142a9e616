//! Decides whether runs of one version are worse than those of another, with the certainty that a CI job needs.
//! `docs/testing/regression.md` states the rule.
//!
//! A run is reduced to [`Numbers`], with one value for each [`Metric`], and [`decide`] compares pairs of them. Both are
//! pure.

mod alike;
mod broken;
mod comparison;
mod decision;
mod estimates;
mod metric;
mod numbers;
mod pairs;
pub mod show;

pub use alike::{expected, facts, unexpected, unlike};
pub(crate) use comparison::{Comparison, Rule};
pub use decision::{Decision, Finding, Row, decide, require};
pub use estimates::{ALPHA, Looks};
pub use metric::{Limits, MIN_LIMIT, Metric, MetricError};
pub use numbers::Numbers;
pub(crate) use numbers::as_released;
pub(crate) use pairs::{JudgedRun, read_judged, unfinished};
pub use pairs::{SetError, Sides, identify, read_run, read_set, run_folders};

#[cfg(test)]
mod tests;
