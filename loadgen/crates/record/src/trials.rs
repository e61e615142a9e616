//! `trials.csv` and `unsteady.csv`: whether the system worked at the start and after each trial, and what did not.

use std::{ops::Range, path::Path};

use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    rows::{self, Row},
};

const FILE: &str = "trials.csv";
const UNSTEADY: &str = "unsteady.csv";

/// How the wait for the steady state has ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Every request, command and check worked.
    #[default]
    Steady,
    /// Something did not work even before the first fault.
    NotReady,
    /// A request kept getting errors.
    Failing,
    /// A request kept timing out.
    Unanswered,
    /// A request only succeeded while the load was paused.
    Overloaded,
    /// A request stayed much slower than at the start.
    Slow,
    /// A rule of the user's was violated.
    Violated,
    /// A member or a fault has failed, or the run was stopped.
    Interrupted,
    /// A request, command or check had no result.
    Unknown,
}

/// A row of the file. The first one has no faults, and stands for the start.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct TrialRecord {
    /// The number of its first fault in the scenario.
    pub first_fault: usize,
    /// How many faults it has.
    pub faults: usize,
    /// When the first of them was requested.
    pub began_s: f64,
    /// When all were healed.
    pub healed_s: f64,
    /// When the system worked again, or the wait was given up.
    pub ended_s: f64,
    /// `steady`, or else `not_ready`, `failing`, `unanswered`, `overloaded`, `slow`, `violated`, `interrupted` or `unknown`.
    pub state: State,
    /// The first request, command or check that did not work. `unsteady.csv` has all of them.
    pub subject: String,
    /// The ID of the node at which it did not, if nodes are judged one by one.
    pub node: Option<u64>,
    /// What was observed.
    pub detail: String,
    /// If the trial kept one member down: whether that changed an answer or a check.
    pub noticed: Option<bool>,
    /// Whether a hunt had raised the rate above that of the user's scenario.
    pub raised_rate: bool,
}

impl Row for TrialRecord {
    const MAX_ROWS: usize = 1001;
    const MAX_BYTES: u64 = 1 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.text("subject", &self.subject, 16 << 10)?;
        bounds.text("detail", &self.detail, 16 << 10)
    }
}

impl TrialRecord {
    /// The numbers of its faults.
    pub fn fault_numbers(&self) -> Range<usize> {
        self.first_fault..self.first_fault.saturating_add(self.faults)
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
    pub fn write(run: &Path, trials: &[Self]) -> Result<(), RecordError> {
        rows::write_optional(&run.join(FILE), trials)
    }
}

/// Something that did not work after the last trial.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Unsteady {
    /// In which way, as in `trials.csv`.
    pub state: State,
    /// The request, command or check.
    pub subject: String,
    /// The ID of the node at which it did not, if nodes are judged one by one.
    pub node: Option<u64>,
    /// What was observed.
    pub detail: String,
    /// How many answers to the request were compared with its baseline.
    pub requests: u64,
    /// How many of those were errors or timeouts.
    pub failed: u64,
    /// When the count of those answers ended. The trial may have gone on, with a pause of the load or with checks.
    pub counted_s: Option<f64>,
}

impl Row for Unsteady {
    const MAX_ROWS: usize = 1000;
    const MAX_BYTES: u64 = 40 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("failed", self.failed, self.requests)?;
        self.counted_s.map_or(Ok(()), |at_s| bounds.time_s("counted_s", at_s))?;
        bounds.text("subject", &self.subject, 16 << 10)?;
        bounds.text("detail", &self.detail, 16 << 10)
    }
}

impl Unsteady {
    /// One without a node and without counts.
    pub fn new(state: State, subject: &str, detail: &str) -> Self {
        Self { state, subject: subject.to_owned(), detail: detail.to_owned(), ..Self::default() }
    }

    /// Reads those of a run directory.
    ///
    /// # Errors
    /// If the file exists, but cannot be read or is malformed.
    pub fn read(run: &Path) -> Result<Vec<Self>, RecordError> {
        rows::read_optional(&run.join(UNSTEADY))
    }

    /// Writes them into a run directory, if there are any.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(run: &Path, all: &[Self]) -> Result<(), RecordError> {
        rows::write_optional(&run.join(UNSTEADY), all)
    }
}
