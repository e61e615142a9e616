//! `completed-tasks.csv`: how many seals each node completed, by the stage in which they were due.

use std::{collections::BTreeMap, path::Path};

use serde::{Deserialize, Serialize};

use crate::{Bounds, RecordError, file, rows};

/// A row of the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskCount {
    /// The index of the stage in the scenario, from 0.
    pub stage: usize,
    /// The ID of the node that answered.
    pub node: u64,
    /// How many of its seals succeeded.
    pub tasks: u64,
}

impl rows::Row for TaskCount {
    const MAX_ROWS: usize = 100_000;
    const MAX_BYTES: u64 = 16 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("tasks", self.tasks, 1 << 40)
    }
}

/// Reads those of a folder. A load without seals has none.
///
/// # Errors
/// If the file is there and cannot be read.
pub fn read(folder: &Path) -> Result<Vec<TaskCount>, RecordError> {
    let path = folder.join(file::COMPLETED_TASKS);
    let counts: Vec<TaskCount> = rows::read_optional(&path)?;
    rows::check_nodes(&path, "node", counts.iter().map(|count| count.node))?;
    Ok(counts)
}

/// Writes the sums of these counts into a folder, if there are any.
///
/// # Errors
/// If the file cannot be written.
pub fn write(folder: &Path, counts: impl IntoIterator<Item = TaskCount>) -> Result<(), RecordError> {
    let mut sums = BTreeMap::new();
    for TaskCount { stage, node, tasks } in counts {
        *sums.entry((stage, node)).or_default() += tasks;
    }
    let sums =
        Vec::from_iter(sums.into_iter().map(|((stage, node), tasks)| TaskCount { stage, node, tasks }));
    rows::write_optional(&folder.join(file::COMPLETED_TASKS), &sums)
}
