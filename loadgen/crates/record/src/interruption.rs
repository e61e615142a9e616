//! `interruptions` in `run.json`: why a run ended early, or did not happen as planned.

use serde::{Deserialize, Serialize};

/// What kept a run from being complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The user stopped the run.
    Stopped,
    /// `--abort-on-fail` stopped it.
    Aborted,
    /// A member crashed.
    Crash,
    /// A member did not start again.
    NotStarted,
    /// A fault found no target.
    NoTarget,
    /// A fault could not be injected, verified or healed.
    FaultFailed,
    /// A load generator failed.
    GeneratorFailed,
    /// A client program or template is defective.
    ClientFailed,
    /// A part of the history is missing or damaged.
    HistoryDamaged,
    /// The cause was not recorded.
    #[serde(other)]
    Unknown,
}

impl Cause {
    /// Its name in files.
    pub fn name(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }
}

/// One difference between a run and its scenario.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Interruption {
    /// What happened.
    pub cause: Cause,
    /// The ID of the member, as in `events.csv`, if it concerns one.
    pub member: Option<u64>,
    /// The number of the fault in the scenario, if one ran into it.
    pub fault: Option<usize>,
    /// When that fault ran into it.
    pub at_s: Option<f64>,
    /// The error message.
    pub detail: String,
    /// The name of the member, if it is a Compose service.
    pub service: Option<String>,
}

impl Interruption {
    /// One that concerns no member and no fault.
    pub fn new(cause: Cause, detail: impl ToString) -> Self {
        Self { cause, member: None, fault: None, at_s: None, detail: detail.to_string(), service: None }
    }
}
