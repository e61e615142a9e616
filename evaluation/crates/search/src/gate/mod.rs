//! Decides whether runs of one version are worse than those of another, with the certainty that a CI job needs.
//! `docs/testing/regression.md` states the rule. [`decide`] is pure.

mod broken;
mod decision;
mod estimates;
mod limits;
mod pairs;
mod row;
pub(crate) mod show;

pub(crate) use decision::{Decision, Rule, decide, require};
pub(crate) use estimates::{Looks, MIN_FAULTS, MIN_RUNS};
pub(crate) use limits::{Limits, MetricError};
pub(crate) use row::{Finding, Row};

#[cfg(test)]
mod tests;
