//! Tables of a run directory: CSV files with a header.

use std::{collections::BTreeSet, fs, io::ErrorKind, path::Path};

use serde::{Serialize, de::DeserializeOwned};

use crate::{Bounds, RecordError, bounds::MAX_NODES, redaction, untrusted};

/// A row of a table.
pub(crate) trait Row: Serialize + DeserializeOwned {
    /// The maximum number of rows.
    const MAX_ROWS: usize;
    /// The maximum size of the file, bytes.
    const MAX_BYTES: u64;

    /// Checks that the values are possible.
    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError>;
}

pub(crate) fn write<T: Row>(path: &Path, rows: &[T]) -> Result<(), RecordError> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    for row in rows {
        writer.serialize(row).map_err(|e| RecordError::malformed(path, e))?;
    }
    let table = writer.into_inner().map_err(|e| RecordError::malformed(path, e))?;
    let table = redaction::table(path, table, |row: T| row.check(Bounds::of(path)).is_ok())
        .map_err(|e| RecordError::malformed(path, e))?;
    fs::write(path, table).map_err(|e| RecordError::io(path, e))
}

pub(crate) fn read<T: Row>(path: &Path) -> Result<Vec<T>, RecordError> {
    let mut reader = csv::Reader::from_reader(untrusted::open(path, T::MAX_BYTES)?);
    let mut rows: Vec<T> = Vec::new();
    for row in reader.deserialize() {
        let row: T = row.map_err(|e| RecordError::malformed(path, e))?;
        Bounds::of(path).count("rows", rows.len() + 1, T::MAX_ROWS)?;
        row.check(Bounds::part(path, "row", rows.len() as u64 + 1))?;
        rows.push(row);
    }
    Ok(rows)
}

/// Reads a table that only exists if it has rows.
pub(crate) fn read_optional<T: Row>(path: &Path) -> Result<Vec<T>, RecordError> {
    match read(path) {
        Err(RecordError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        rows => rows,
    }
}

/// Writes as much of such a table as can be read back.
pub(crate) fn write_optional<T: Row>(path: &Path, rows: &[T]) -> Result<(), RecordError> {
    if rows.is_empty() { Ok(()) } else { write(path, &rows[..rows.len().min(T::MAX_ROWS)]) }
}

/// Checks that a column does not contain more different nodes than a cluster can have.
pub(crate) fn check_nodes(
    path: &Path,
    column: &str,
    nodes: impl Iterator<Item = u64>,
) -> Result<(), RecordError> {
    let different: BTreeSet<u64> = nodes.collect();
    Bounds::of(path).count(&format!("different values of {column}"), different.len(), MAX_NODES)
}
