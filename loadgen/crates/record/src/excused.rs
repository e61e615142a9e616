//! `excused.csv`: the exits, errors and log lines that did not fail a run, and why.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    events::MAX_FAULTS,
    problems::MAX_DETAIL,
    properties::{MAX_NAME, Source},
    rows::{self, Row},
};

const FILE: &str = "excused.csv";

/// A row of the file. It stands for all occurrences with the same excuse and subject.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Excused {
    /// The name of the [excuse](excuses.md).
    pub excuse: String,
    /// `response`, `command` or `log`; empty for the exit of a member.
    pub source: Option<Source>,
    /// The name of the request, command, pattern or member.
    pub subject: String,
    /// The ID of the member, as in `events.csv`.
    pub node: Option<u64>,
    /// How often it occurred.
    pub count: u64,
    /// When it first did.
    pub at_s: f64,
    /// The number of the fault that explains the first occurrence.
    pub fault: Option<usize>,
    /// What was observed then.
    pub detail: String,
}

impl Row for Excused {
    const MAX_ROWS: usize = 1000;
    const MAX_BYTES: u64 = 16 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("count", self.count, 1 << 40)?;
        bounds.most("fault", self.fault.unwrap_or(0) as u64, MAX_FAULTS - 1)?;
        bounds.time_s("at_s", self.at_s)?;
        bounds.text("excuse", &self.excuse, MAX_NAME)?;
        bounds.text("subject", &self.subject, 4 * MAX_NAME)?;
        bounds.text("detail", &self.detail, 4 * MAX_DETAIL)
    }
}

impl Excused {
    /// Counts it among these.
    pub fn add_to(self, all: &mut Vec<Self>) {
        let key = |one: &Self| (one.excuse.clone(), one.source, one.subject.clone(), one.node);
        match all.iter_mut().find(|other| key(other) == key(&self)) {
            Some(earlier) => earlier.count += self.count,
            None => all.push(self),
        }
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
    pub fn write(run: &Path, all: &[Self]) -> Result<(), RecordError> {
        // A secret that is cut in two would no longer be recognised.
        let secrets = loadgen_cluster::mask::Mask::of(run);
        let cut = |one: &Self| Self {
            detail: secrets.redact(&one.detail).chars().take(MAX_DETAIL).collect(),
            ..one.clone()
        };
        rows::write_optional(&run.join(FILE), &Vec::from_iter(all.iter().map(cut)))
    }
}
