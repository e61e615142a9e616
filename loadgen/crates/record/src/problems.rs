//! `problems.csv`: the nodes that crashed, or were not back after the last heal.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    rows::{self, Row},
};

const FILE: &str = "problems.csv";
/// The maximum length of a detail, characters.
pub(crate) const MAX_DETAIL: usize = 1000;

/// What is wrong with a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Symptom {
    /// It exited, and no fault explains that.
    Crashed,
    /// It runs, but does not serve.
    NotServing,
    /// Its final reads differ from those of the other nodes.
    Diverged,
}

/// A row of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeProblem {
    /// The ID of the member, as in `events.csv`; `None` if it is unknown.
    pub node: Option<u64>,
    /// What is wrong: `crashed`, `not_serving` or `diverged`.
    pub symptom: Symptom,
    /// What was observed.
    pub detail: String,
}

impl Row for NodeProblem {
    const MAX_ROWS: usize = 1000;
    const MAX_BYTES: u64 = 8 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.text("detail", &self.detail, 4 * MAX_DETAIL)
    }
}

impl NodeProblem {
    /// Cuts the detail to what can be read back.
    pub fn new(node: Option<u64>, symptom: Symptom, detail: &str) -> Self {
        Self { node, symptom, detail: detail.chars().take(MAX_DETAIL).collect() }
    }

    /// Reads those of a run directory.
    ///
    /// # Errors
    /// If the file exists, but cannot be read or is malformed.
    pub fn read(run: &Path) -> Result<Vec<Self>, RecordError> {
        rows::read_optional(&run.join(FILE))
    }

    /// Writes them into a run directory, if there are any.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(run: &Path, problems: &[Self]) -> Result<(), RecordError> {
        rows::write_optional(&run.join(FILE), problems)
    }
}
