//! `statuses.csv`: how many HTTP responses of each status the operations of the load got.

use std::{collections::BTreeMap, io::ErrorKind, path::Path};

use serde::{Deserialize, Serialize};

use crate::{Bounds, RecordError, file, rows};

/// The responses of one status to one operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusCount {
    /// The name of the operation.
    pub operation: String,
    /// The HTTP status.
    pub status: u16,
    /// How many responses had it.
    pub count: u64,
}

impl rows::Row for StatusCount {
    const MAX_ROWS: usize = 100_000;
    const MAX_BYTES: u64 = 16 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("count", self.count, 1 << 40)
    }
}

/// Reads those of a folder. A run without HTTP templates has none.
///
/// # Errors
/// If the file is there and cannot be read.
pub fn read(folder: &Path) -> Result<Vec<StatusCount>, RecordError> {
    match rows::read(&folder.join(file::STATUSES)) {
        Err(RecordError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        counts => counts,
    }
}

/// Writes the sums of these counts into a folder, if there are any.
///
/// # Errors
/// If the file cannot be written.
pub fn write(folder: &Path, counts: impl IntoIterator<Item = StatusCount>) -> Result<(), RecordError> {
    let mut sums = BTreeMap::new();
    for StatusCount { operation, status, count } in counts {
        *sums.entry((operation, status)).or_default() += count;
    }
    let row = |((operation, status), count)| StatusCount { operation, status, count };
    match &Vec::from_iter(sums.into_iter().map(row))[..] {
        [] => Ok(()),
        sums => rows::write(&folder.join(file::STATUSES), sums),
    }
}

/// The number of responses of each status.
pub fn totals<'a>(counts: impl IntoIterator<Item = &'a StatusCount>) -> BTreeMap<u16, u64> {
    let mut totals = BTreeMap::new();
    counts.into_iter().for_each(|one| *totals.entry(one.status).or_default() += one.count);
    totals
}
