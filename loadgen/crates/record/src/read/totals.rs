//! Figures of the whole load that several analyses need. With them, these can skip a pass over all operations, or end
//! it early.

use crate::{Operation, table::Rows};
use loadgen_scenario::OperationId;

use crate::read::RunDirectory;

/// What one pass over some operations shows.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Totals {
    /// Their kinds, sorted.
    pub kinds: Vec<OperationId>,
    /// How many were sent.
    pub sent: u64,
    /// How late one was sent at most, ns.
    pub max_send_error_ns: u64,
    /// The longest wait for an answer, a refusal or the timeout, ns.
    pub max_wait_ns: u64,
    /// When the last one ended, ns.
    pub last_done_ns: Option<i64>,
}

impl Totals {
    /// Reads all of these operations.
    pub fn of(operations: Rows<'_, Operation>) -> Self {
        let mut totals = Self::default();
        let mut is_there = [false; OperationId::COUNT];
        for operation in operations {
            is_there[operation.kind.index()] = true;
            if let Some(late_ns) = operation.send_error_ns() {
                totals.sent += 1;
                totals.max_send_error_ns = totals.max_send_error_ns.max(late_ns);
            }
            totals.max_wait_ns = totals.max_wait_ns.max(operation.wait_ns().unwrap_or(0));
            totals.last_done_ns = totals.last_done_ns.max(operation.done_ns());
        }
        totals.kinds = OperationId::all().filter(|kind| is_there[kind.index()]).collect();
        totals
    }
}

impl RunDirectory {
    /// The totals of the load. A long run computes them once.
    pub fn totals(&self) -> Totals {
        let count = || Totals::of(self.rows());
        self.history.spilled.as_ref().map_or_else(count, |spilled| spilled.totals.get_or_init(count).clone())
    }
}
