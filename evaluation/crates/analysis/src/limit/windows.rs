//! Selects the operations that a limit covers.

use evaluation_run::{Operation, RunDirectory};
use loadgen_scenario::{Load, Window};

use crate::failover::{Failover, disturbed};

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

    pub(super) fn select<'a>(
        &'a self,
        run: &'a RunDirectory,
        window: Window,
    ) -> impl Iterator<Item = &'a Operation> + Clone {
        run.measured().filter(move |o| self.contains(o, window))
    }
}
