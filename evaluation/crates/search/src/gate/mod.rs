//! Decides whether runs of one version are worse than those of another, with the certainty that a CI job needs.
//! `docs/testing/regression.md` states the rule. [`decide`] is pure.

mod broken;
mod decision;
mod estimates;
mod limits;
mod pairs;
pub(crate) mod show;

pub(crate) use decision::{Decision, Finding, Row, Rule, decide, require};
pub(crate) use estimates::Looks;
pub(crate) use limits::{Limits, MetricError};

#[cfg(test)]
mod tests;
