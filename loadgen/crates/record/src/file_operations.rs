//! `file-operations.csv`: what the members on a faulty disk did to their files while they were up, from the start of the load.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{Bounds, RecordError, file, rows};

/// The operations of one type on similar files of one data folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileOperationCount {
    /// `n1`, or the name of a Compose service.
    pub member: String,
    /// `create`, `write`, `truncate`, `sync`, `rename` or `unlink`.
    pub operation: String,
    /// The path in the data folder, with `*` for numbers and random parts. A rename has the new path.
    pub files: String,
    /// How often it was requested.
    pub count: u64,
}

impl rows::Row for FileOperationCount {
    const MAX_ROWS: usize = 20_000;
    const MAX_BYTES: u64 = 16 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("count", self.count, 1 << 40)
    }
}

/// Reads those of a run. One without a faulty disk has none.
///
/// # Errors
/// If the file is there and cannot be read.
pub fn read(run: &Path) -> Result<Vec<FileOperationCount>, RecordError> {
    rows::read_optional(&run.join(file::FILE_OPERATIONS))
}

/// Writes them into a run directory, if there are any.
///
/// # Errors
/// If the file cannot be written.
pub fn write(run: &Path, counts: &[FileOperationCount]) -> Result<(), RecordError> {
    rows::write_optional(&run.join(file::FILE_OPERATIONS), counts)
}
