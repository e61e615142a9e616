//! `machine.csv`: what the run measured of its own machine, independently of the system under test.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    rows::{self, Row},
};

/// What a [`MachineSample`] measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MachineMetric {
    /// How long one sync of the probe took. The longest of each quarter of a second is recorded, and every slow one.
    SyncMs,
    /// The median of the probe's syncs.
    SyncMedianMs,
    /// How late one timer fired. Recorded like [`Self::SyncMs`].
    TimerLateMs,
    /// The share of the time in which some task waited for a CPU.
    CpuPressurePercent,
    /// The share of the time in which some task waited for I/O.
    IoPressurePercent,
    /// The share of all CPUs that the hypervisor gave to others.
    StealPercent,
    /// How fast all programs wrote to disk, MiB/s.
    WriteMibS,
    /// The share of all CPUs that the run and its child processes used.
    OwnCpuPercent,
    /// How fast the run and its child processes wrote to disk, MiB/s.
    OwnWriteMibS,
    /// The share of all CPUs that other processes used, including containers, or that was stolen.
    OtherCpuPercent,
    /// A metric of a later version.
    #[serde(other)]
    Other,
}

/// A row of the file. Times are seconds since the start of the first stage.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct MachineSample {
    /// When the measurement began.
    pub from_s: f64,
    /// When it ended.
    pub to_s: f64,
    /// What was measured.
    pub metric: MachineMetric,
    /// The value, in the unit that the metric names.
    pub value: f64,
}

impl Row for MachineSample {
    /// A day in which every sync and every timer is slow.
    const MAX_ROWS: usize = 10_000_000;
    const MAX_BYTES: u64 = 1 << 30;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.time_s("from_s", self.from_s)?;
        bounds.time_s("to_s", self.to_s)?;
        bounds.number("to_s", self.to_s, self.from_s..=f64::MAX)?;
        bounds.number("value", self.value, 0.0..=1e12)
    }
}

/// Writes `machine.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_machine_samples(path: &Path, samples: &[MachineSample]) -> Result<(), RecordError> {
    rows::write(path, samples)
}

/// Reads `machine.csv`.
///
/// # Errors
/// If the file cannot be read, or a row is malformed or impossible.
pub fn read_machine_samples(path: &Path) -> Result<Vec<MachineSample>, RecordError> {
    rows::read(path)
}
