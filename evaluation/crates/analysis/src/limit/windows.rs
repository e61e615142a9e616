//! Selects the operations that a limit covers, and measures how late the load generator was itself.

use loadgen_record::{
    read::{Operation, RunDirectory},
    statistics::milliseconds,
    table::Rows,
};
use loadgen_scenario::{Load, Window};

use crate::{
    failover::{Failover, disturbed},
    range_maximum::Peaks,
};

/// The operations that each window contains.
///
/// `measured`: due outside warm-up. `steady`: due outside warm-up and outside every fault. A fault lasts from its
/// request until it
/// is healed and service is good again. If that did not happen, it lasts until a later fault has settled, if it was
/// healed by
/// then, or until the end of the load.
#[derive(Debug, Clone)]
pub struct Windows {
    load: Load,
    disturbed: Vec<(f64, f64)>,
}

impl Windows {
    /// The windows of a run.
    pub fn of(run: &RunDirectory, failovers: &[Failover]) -> Self {
        Self { load: run.scenario.load.clone(), disturbed: disturbed(failovers) }
    }

    /// Whether an operation lies in a window.
    pub fn contains(&self, operation: &Operation, window: Window) -> bool {
        let due = operation.due_s();
        let disturbed = || {
            let next = self.disturbed.partition_point(|time| time.1 <= due);
            self.disturbed.get(next).is_some_and(|time| time.0 <= due)
        };
        self.load.is_measured(operation.due_ns)
            && match window {
                Window::Measured => true,
                Window::Steady => !disturbed(),
            }
    }

    pub(crate) fn select<'a>(
        &'a self,
        run: &'a RunDirectory,
        window: Window,
    ) -> impl Iterator<Item = Operation> {
        run.rows().iter().filter(move |o| self.contains(o, window))
    }
}

/// How late operations were sent, to be asked of any time.
pub(super) struct Lateness<'a> {
    /// In the order in which they were due.
    operations: Rows<'a, Operation>,
    /// Finds the one that was sent latest.
    latest: Peaks<Operation>,
    /// How far the clocks of two load generators may have been apart, ms.
    pub(super) apart_ms: f64,
}

impl<'a> Lateness<'a> {
    pub(super) fn of(run: &'a RunDirectory) -> Self {
        let operations = run.all_rows();
        // One may have been ahead of the run's clock, and the other behind.
        let apart_ms = 2e3 * run.manifest.clock_error_s.unwrap_or(0.0);
        Self { operations, latest: Peaks::of(operations, late_ms), apart_ms }
    }

    /// How late the latest of those was sent that were due between two times, ms, as far as clocks can tell.
    pub(super) fn between_ms(&self, from_s: f64, to_s: f64) -> f64 {
        let from = self.operations.partition_point(|operation| operation.due_s() < from_s);
        let to = self.operations.partition_point(|operation| operation.due_s() <= to_s);
        self.latest.highest(self.operations, from, to).map_or(0.0, |latest| late_ms(&latest)) + self.apart_ms
    }
}

fn late_ms(operation: &Operation) -> f64 {
    milliseconds(operation.send_error_ns().unwrap_or(0))
}
