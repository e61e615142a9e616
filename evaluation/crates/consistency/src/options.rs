//! The options of a check.

use serde_json::Value;

use crate::Isolation;

/// The options of a check. Start from the default, and set fields. A model ignores those of other models.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Options {
    /// `list-append`, `rw-register`: the level that the system promises.
    pub isolation: Isolation,
    /// `bank`: the sum of all balances. The default is that of the first read.
    pub total: Option<i64>,
    /// `bank`: whether a balance may be negative.
    pub negative_balances: bool,
    /// `cas-register`: what a register holds at first.
    pub initial: Value,
    /// `queue`: whether a second delivery of a message is an anomaly.
    pub no_duplicates: bool,
    /// `queue`: whether the drain is known to have missed a node, which may still have messages.
    pub partial_drain: bool,
    /// `set-full`: whether a stale read is an anomaly.
    pub linearizable: bool,
    /// `set-full`: whether all reads are known to be from before the replicas could converge.
    pub no_final_read: bool,
    /// Whether every anomaly is described, instead of three of each name.
    pub all_anomalies: bool,
}
