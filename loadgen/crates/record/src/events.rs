//! `events.csv`: faults and changes of leader, with the times at which they were requested and completed.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    bounds::MAX_NAME,
    rows::{self, Row},
};

/// The maximum number of faults in a scenario.
pub(crate) const MAX_FAULTS: u64 = 1000;
/// The maximum number of rows: each fault and each heal can affect all nine nodes of a cluster.
const MAX_FAULT_ROWS: usize = 2 * 9 * MAX_FAULTS as usize;

/// The kind of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// A fault was injected. `detail` is its name.
    Fault,
    /// A fault was healed. `detail` is its name.
    Heal,
    /// A node was first seen as the leader of `term`. That was at `completed_s`. If nodes are polled, `invoked_s` is the last
    /// time at which it certainly did not lead.
    Leader,
}

/// A row of the file. Times are seconds since the start of the first stage.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// The kind of event.
    pub event: EventKind,
    /// The number of the fault in the scenario, from 0; `None` for [`EventKind::Leader`].
    pub fault: Option<usize>,
    /// The ID of the affected node; from [`FIRST_PEER`](loadgen_cluster::FIRST_PEER) on, another process
    /// (see [`process_name`](loadgen_cluster::process_name)).
    pub node: u64,
    /// The Raft term, only for [`EventKind::Leader`].
    pub term: Option<u64>,
    /// When the change was requested, in seconds.
    pub invoked_s: f64,
    /// When the change was complete, in seconds: the process was gone, was stopped, or served again.
    pub completed_s: f64,
    /// The name of the fault, or an empty text.
    pub detail: String,
}

impl Row for Event {
    /// One change of leader per second for a day.
    const MAX_ROWS: usize = 100_000;
    const MAX_BYTES: u64 = 64 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("fault", self.fault.unwrap_or(0) as u64, MAX_FAULTS - 1)?;
        bounds.time_s("invoked_s", self.invoked_s)?;
        bounds.time_s("completed_s", self.completed_s)?;
        bounds.text("detail", &self.detail, MAX_NAME)
    }
}

/// Writes `events.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_events(path: &Path, events: &[Event]) -> Result<(), RecordError> {
    rows::write(path, events)
}

/// Reads `events.csv`.
///
/// # Errors
/// If the file cannot be read, or a row is malformed or impossible.
pub fn read_events(path: &Path) -> Result<Vec<Event>, RecordError> {
    let events: Vec<Event> = rows::read(path)?;
    rows::check_nodes(path, "node", events.iter().map(|event| event.node))?;
    let rows = events.iter().filter(|event| event.event != EventKind::Leader).count();
    Bounds::of(path).count("rows of fault and heal", rows, MAX_FAULT_ROWS)?;
    Ok(events)
}
