//! What `evaluation seed` prints, without the fields that came later.

use serde::{Deserialize, Serialize};

/// The result of a seed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeedResult {
    /// The seed that was run.
    pub seed: u64,
    /// BLAKE3 of the history, which is the same each time.
    pub history: String,
    /// How many operations there were.
    pub operations: usize,
    /// The number of faults that were scheduled.
    pub faults: usize,
    /// The broken invariants; empty if there are none.
    pub findings: Vec<Finding>,
    /// The checks that could not examine everything.
    pub undecided: Vec<String>,
}

/// Something that is wrong.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The check that found it, or `run`, if the run could not be carried out as planned.
    pub by: String,
    /// The number of violations.
    pub violations: u64,
    /// The first violation, in words.
    pub example: String,
}

impl Finding {
    /// Whether no check found this.
    pub fn is_of_run(&self) -> bool {
        self.by == "run"
    }
}
