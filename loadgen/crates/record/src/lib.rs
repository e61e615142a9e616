//! The run directory: everything that a run records, as types. `loadgen` writes it, and `evaluation` reads nothing
//! else. [`read`] opens a whole directory.
//!
//! Times are nanoseconds on the load generator's monotonic clock since the start of the first stage. They are negative
//! before, while users register.

mod bounds;
mod call;
pub mod calls;
pub mod clients;
mod count;
mod events;
pub mod evidence;
pub mod excused;
pub mod exits;
pub mod file_operations;
pub mod formats;
mod history;
pub mod interruption;
pub mod interval;
mod latency;
mod latency_lines;
pub mod limit;
mod machine;
mod manifest;
mod merge;
mod nodes;
mod operation;
mod operations;
mod outcome;
pub mod problems;
pub mod properties;
pub mod quantity;
pub mod read;
mod readback;
mod redaction;
mod replace;
pub mod resources;
mod rows;
mod stages;
pub mod statistics;
pub mod statuses;
pub mod table;
pub mod tasks;
pub mod text;
pub mod traffic;
pub mod transitions;
pub mod trials;
pub mod untrusted;

use bounds::Bounds;
pub use bounds::{MAX_NODES, MAX_REASON, MAX_TIME_NS, MAX_TIME_S};
pub use call::Call;
pub use count::{Counted, HistoryCount};
pub use events::{Event, EventKind, read_events, write_events};
pub use history::{EncodedRecords, HistoryReader, HistoryRecord, HistoryWriter, NamedCall};
pub use latency::LatencyLog;
pub use latency_lines::{LatencyLine, LatencyLines};
pub use loadgen_cluster::{
    Containers, DIRECT, FIRST_DATABASE, FIRST_PEER, MemberKind, NodeLimits, PROXIED, PROXIED_TO_HOSTS,
    PROXIED_UNFILTERED, process_name,
};
pub use machine::{MachineMetric, MachineSample, read_machine_samples, write_machine_samples};
pub use manifest::{Machine, Manifest, NodeManifest};
pub use merge::merge;
pub use nodes::{NodeSample, read_node_samples, write_node_samples};
pub use operation::Operation;
pub use operations::Operations;
pub use outcome::{Listing, Outcome, Reply};
pub use readback::{GrantState, GroupState, ImageState, InboxState, NodeReadback, Readback, Social};
pub use stages::{STAGES, StageSample, read_stage_samples, write_stage_samples};

/// The file names in a run directory.
pub mod file {
    /// The resolved scenario.
    pub const SCENARIO: &str = "scenario.toml";
    /// The description of the run: [`super::Manifest`].
    pub const MANIFEST: &str = "run.json";
    /// Stands in for [`MANIFEST`] from the start of the load until the run ends. A run that was killed leaves it.
    pub const UNFINISHED: &str = "run.unfinished.json";
    /// The folder in which several load generators record, each in its own, until their recordings are merged.
    pub const PARTS: &str = "parts";
    /// Measurements of the machine itself: [`super::MachineSample`].
    pub const MACHINE: &str = "machine.csv";
    /// All requests and answers: [`super::HistoryRecord`].
    pub const HISTORY: &str = "history.bin";
    /// What the nodes of a custom system answered after the last heal, in the format of [`HISTORY`].
    pub const FINAL_READS: &str = "final-reads.bin";
    /// The client process of each operation: [`super::clients::Clients`].
    pub const CLIENTS: &str = "clients.bin";
    /// The folder with copies of the client and of other files that the scenario's commands name.
    pub const SOURCES: &str = "sources";
    /// Latencies per second, operation and outcome, as an HdrHistogram log of version 2.
    pub const LATENCY: &str = "latency.hlog";
    /// Faults and changes of leader: [`super::Event`].
    pub const EVENTS: &str = "events.csv";
    /// What each fault did: [`super::evidence::EvidenceRow`].
    pub const EVIDENCE: &str = "evidence.csv";
    /// What members did on a faulty disk: [`super::file_operations::FileOperationCount`].
    pub const FILE_OPERATIONS: &str = "file-operations.csv";
    /// Measurements of each node per second: [`super::NodeSample`].
    pub const NODES: &str = "nodes.csv";
    /// When nodes stopped answering, or lost their leader.
    pub const TRANSITIONS: &str = "transitions.csv";
    /// How many seals each node completed.
    pub const COMPLETED_TASKS: &str = "completed-tasks.csv";
    /// The open files and disk use of each node per second: [`super::resources::ResourceSample`].
    pub const RESOURCES: &str = "resources.csv";
    /// The HTTP responses by operation and status: [`super::statuses::StatusCount`].
    pub const STATUSES: &str = "statuses.csv";
    /// The phases and bytes of HTTP requests: [`super::traffic::Timing`].
    pub const TIMINGS: &str = "timings.csv";
    /// How often success rules applied: [`super::traffic::RuleMatches`].
    pub const MATCHES: &str = "matches.csv";
    /// Each flow as one operation, in the format of [`HISTORY`].
    pub const FLOWS: &str = "flows.bin";
    /// The same with their time on the clock.
    pub const FLOW_DURATIONS: &str = "flow-durations.bin";
    /// How long writes spent in each stage: [`super::StageSample`].
    pub const STAGES: &str = "stages.csv";
    /// The run directory of the control without faults, if one was needed.
    pub const CONTROL: &str = "control";
    /// Why that could not be made.
    pub const CONTROL_ERROR: &str = "control-error.txt";
    /// The directory of each node at the end: [`super::Readback`].
    pub const READBACK: &str = "readback.bin";
}

/// Why a part of a run directory cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// The file cannot be opened, read or written.
    #[error("{path}: {source}")]
    Io {
        /// The path of the file.
        path: std::path::PathBuf,
        /// The error of the system.
        source: std::io::Error,
    },
    /// It is not a regular file.
    #[error("{path} is {what}, not a file")]
    NotAFile {
        /// The path of the expected file.
        path: std::path::PathBuf,
        /// What it is instead, such as `a link`.
        what: &'static str,
    },
    /// A value in the file, or the size of the file, is above its limit.
    #[error("{path}: {field} is {value}, the limit is {limit}")]
    Beyond {
        /// The path of the file.
        path: std::path::PathBuf,
        /// The field, such as `row 3: completed_s`.
        field: String,
        /// The value in the file.
        value: String,
        /// The highest or lowest possible value.
        limit: String,
    },
    /// The file has invalid content.
    #[error("{path}: {reason}")]
    Malformed {
        /// The path of the file.
        path: std::path::PathBuf,
        /// What is wrong with it.
        reason: String,
    },
}

impl RecordError {
    /// The file at `path` cannot be read or written.
    pub fn io(path: &std::path::Path, source: std::io::Error) -> Self {
        Self::Io { path: path.to_owned(), source }
    }

    /// The file at `path` has invalid content.
    pub fn malformed(path: &std::path::Path, reason: impl ToString) -> Self {
        Self::Malformed { path: path.to_owned(), reason: reason.to_string() }
    }
}

/// Whether the run directory at `run` is still being written.
pub fn is_running(run: &std::path::Path) -> bool {
    let Ok(scenario) = untrusted::open(&run.join(file::SCENARIO), u64::MAX) else { return false };
    rustix::fs::flock(&scenario, rustix::fs::FlockOperation::NonBlockingLockShared)
        .is_err_and(|error| error == rustix::io::Errno::WOULDBLOCK)
}
