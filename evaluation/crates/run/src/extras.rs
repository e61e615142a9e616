//! The files of a run directory that are newer than [`RunDirectory`](crate::RunDirectory), whose fields are released.

use std::{
    path::Path,
    sync::{Arc, OnceLock},
};

use loadgen_record::{
    Manifest, Operation, RecordError,
    evidence::Evidence,
    limit::Stalls,
    problems::NodeProblem,
    resources::{self, ResourceSample},
    statuses::{self, StatusCount},
    table::{Storage, Table},
};

/// Newer recordings. Each is empty if the run does not have its file.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Extras {
    /// What each fault did.
    pub evidence: Evidence,
    /// The folders with data and sources that are there, relative to the run directory.
    pub kept: Vec<String>,
    /// The open files and disk use of the nodes.
    pub resources: Vec<ResourceSample>,
    /// Whether a release with earlier rules recorded the run, which keeps the verdict of those.
    pub has_earlier_rules: bool,
    /// The nodes that crashed, or were not back after the last heal.
    pub problems: Vec<NodeProblem>,
    /// The HTTP responses by operation and status.
    pub statuses: Vec<StatusCount>,
    /// The operations of a long run.
    pub(crate) spilled: Option<Arc<Spilled>>,
}

impl Extras {
    pub(crate) fn read(run: &Path, spilled: Option<Arc<Spilled>>) -> Result<Self, RecordError> {
        Ok(Self {
            evidence: Evidence::read(run)?,
            kept: kept(run),
            resources: resources::read(run)?,
            statuses: statuses::read(run)?,
            problems: NodeProblem::read(run)?,
            has_earlier_rules: Manifest::has_earlier_rules(run),
            spilled,
        })
    }
}

fn kept(run: &Path) -> Vec<String> {
    let data = (1..=loadgen_record::MAX_NODES).map(|node| format!("nodes/n{node}/data"));
    data.chain([loadgen_record::file::SOURCES.to_owned()]).filter(|path| run.join(path).is_dir()).collect()
}

/// The operations of a long run, in place of [`crate::History::operations`].
#[derive(Debug, PartialEq)]
pub(crate) struct Spilled {
    pub(crate) storage: Storage,
    pub(crate) operations: Table<Operation>,
    /// Finding them takes a pass over all operations.
    pub(crate) stalls: OnceLock<Stalls>,
}

impl Spilled {
    pub(crate) fn of(storage: Storage, operations: Table<Operation>) -> Arc<Self> {
        Arc::new(Self { storage, operations, stalls: OnceLock::new() })
    }
}
