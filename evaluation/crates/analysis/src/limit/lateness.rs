//! How late the load generator was itself.

use evaluation_run::{Operation, RunDirectory};
use loadgen_record::statistics::milliseconds;

use crate::failover::RangeMaximum;

/// How late operations were sent, to be asked of any time.
pub(super) struct Lateness<'a> {
    /// In the order in which they were due.
    operations: &'a [Operation],
    /// How late each was sent, ms.
    latest: RangeMaximum,
    /// How far the clocks of two load generators may have been apart, ms.
    pub(super) apart_ms: f64,
}

impl<'a> Lateness<'a> {
    pub(super) fn of(run: &'a RunDirectory) -> Self {
        let operations = &run.history.operations;
        let late = |operation: &Operation| milliseconds(operation.send_error_ns().unwrap_or(0));
        // One may have been ahead of the run's clock, and the other behind.
        let apart_ms = 2e3 * run.manifest.clock_error_s.unwrap_or(0.0);
        Self { operations, latest: RangeMaximum::of(operations.iter().map(late).collect()), apart_ms }
    }

    /// How late the latest of those was sent that were due between two times, ms, as far as clocks can tell.
    pub(super) fn between_ms(&self, from_s: f64, to_s: f64) -> f64 {
        let from = self.operations.partition_point(|operation| operation.due_s() < from_s);
        let to = self.operations.partition_point(|operation| operation.due_s() <= to_s);
        self.latest.largest(from, to).unwrap_or(0.0) + self.apart_ms
    }
}
