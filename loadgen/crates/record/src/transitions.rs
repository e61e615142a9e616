//! `transitions.csv`: when the run saw a node stop answering, or lose its leader. This is earlier evidence of a fault than
//! the confirmation of its driver.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{Bounds, RecordError, file, rows};

/// The state that a node has entered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeCondition {
    /// It no longer answers the run's question for its leader.
    Unreachable,
    /// It answers that it knows no leader.
    Leaderless,
}

/// A row of the file.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Transition {
    /// When it was seen, in seconds since the start of the first stage.
    pub at_s: f64,
    /// The ID of the node.
    pub node: u64,
    /// What was seen.
    pub state: NodeCondition,
}

impl rows::Row for Transition {
    const MAX_ROWS: usize = 100_000;
    const MAX_BYTES: u64 = 16 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.time_s("at_s", self.at_s)
    }
}

/// Reads those of a run, in order of time. A run in which nothing of the kind was seen has none.
///
/// # Errors
/// If the file is there and cannot be read.
pub fn read(run: &Path) -> Result<Vec<Transition>, RecordError> {
    let mut all: Vec<Transition> = rows::read_optional(&run.join(file::TRANSITIONS))?;
    all.sort_by(|a, b| a.at_s.total_cmp(&b.at_s));
    Ok(all)
}

/// Writes them into a run directory, if there are any.
///
/// # Errors
/// If the file cannot be written.
pub fn write(run: &Path, transitions: &[Transition]) -> Result<(), RecordError> {
    rows::write_optional(&run.join(file::TRANSITIONS), transitions)
}
