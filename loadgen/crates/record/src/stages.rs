//! `stages.csv`: how long writes spent in each stage on each node, since its last start.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    rows::{self, Row},
};

/// The maximum duration of an operation, in microseconds: two days.
const MAX_US: u64 = 180_000_000_000;
/// The maximum length of the name of a stage, bytes.
const MAX_STAGE: usize = 64;

/// A row of the file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StageSample {
    /// The id of the node.
    pub node: u64,
    /// The name of the stage: one of [`STAGES`], or one that this version does not know.
    pub stage: String,
    /// How many writes went through the stage while the node led; for `replicate`, how many batches; for `sync`, how
    /// many syncs.
    pub count: u64,
    /// The median duration, in microseconds.
    pub p50_us: u64,
    /// The 99th percentile of the duration, in microseconds.
    pub p99_us: u64,
    /// The maximum duration, in microseconds.
    pub max_us: u64,
}

/// The stages of a write in their order, from the request's frame to the answer, followed by the syncs of the log.
pub const STAGES: [&str; 9] =
    ["frame", "propose", "append", "fsync", "replicate", "commit", "apply", "answer", "sync"];

impl Row for StageSample {
    /// Twice as many rows as 16 nodes with all [`STAGES`] have. Each one becomes a bar of a figure.
    const MAX_ROWS: usize = 256;
    const MAX_BYTES: u64 = 1 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.text("stage", &self.stage, MAX_STAGE)?;
        bounds.most("p50_us", self.p50_us, MAX_US)?;
        bounds.most("p99_us", self.p99_us, MAX_US)?;
        bounds.most("max_us", self.max_us, MAX_US)
    }
}

/// Writes `stages.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_stage_samples(path: &Path, samples: &[StageSample]) -> Result<(), RecordError> {
    rows::write(path, samples)
}

/// Reads `stages.csv`.
///
/// # Errors
/// If the file cannot be read, or a row is malformed or impossible.
pub fn read_stage_samples(path: &Path) -> Result<Vec<StageSample>, RecordError> {
    rows::read(path)
}
