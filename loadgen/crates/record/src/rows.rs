//! Tables of a run directory: CSV files with a header.

use std::{collections::BTreeSet, io::ErrorKind, path::Path};

use csv::StringRecord;
use serde::{Serialize, de::DeserializeOwned};

use crate::{Bounds, RecordError, bounds::MAX_NODES, redaction, text::is_formula, untrusted};

/// The last column of a table in which a text would be a formula. It names the columns whose text has got a `'` before it.
const ESCAPED: &str = "escaped";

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
        .and_then(escape_formulas)
        .map_err(|e| RecordError::malformed(path, e))?;
    crate::replace::replace(path, table)
}

/// Users open these files in spreadsheets too.
fn escape_formulas(table: Vec<u8>) -> csv::Result<Vec<u8>> {
    if !csv::Reader::from_reader(&table[..]).records().flatten().any(|row| row.iter().any(is_formula)) {
        return Ok(table);
    }
    let mut reader = csv::Reader::from_reader(&table[..]);
    let header = reader.headers()?.clone();
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(header.iter().chain([ESCAPED]))?;
    for row in reader.records() {
        let row = row?;
        let escaped = Vec::from_iter(
            header.iter().zip(&row).filter(|(_, cell)| is_formula(cell)).map(|(name, _)| name),
        );
        let cells =
            row.iter().map(|cell| if is_formula(cell) { format!("'{cell}") } else { cell.to_owned() });
        writer.write_record(cells.chain([escaped.join(" ")]))?;
    }
    writer.into_inner().map_err(|error| error.into_error().into())
}

/// A row as it was before [`escape_formulas`].
fn unescaped(row: &StringRecord, header: &StringRecord, escaped: &str) -> StringRecord {
    let cells = header.iter().zip(row).map(|(name, cell)| match escaped.split(' ').any(|one| one == name) {
        true => cell.strip_prefix('\'').unwrap_or(cell),
        false => cell,
    });
    cells.collect()
}

pub(crate) fn read<T: Row>(path: &Path) -> Result<Vec<T>, RecordError> {
    let mut reader = csv::Reader::from_reader(untrusted::open(path, T::MAX_BYTES)?);
    let mut rows: Vec<T> = Vec::new();
    let malformed = |error| RecordError::malformed(path, error);
    let (header, mut record) = (reader.headers().map_err(malformed)?.clone(), StringRecord::new());
    let escaped = header.iter().position(|name| name == ESCAPED);
    while reader.read_record(&mut record).map_err(malformed)? {
        let original = escaped.map(|column| unescaped(&record, &header, &record[column]));
        let row: T = original.as_ref().unwrap_or(&record).deserialize(Some(&header)).map_err(malformed)?;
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

#[cfg(test)]
mod tests {
    use crate::problems::{NodeProblem, Symptom};

    #[test]
    fn a_formula_is_stored_as_text_and_read_back_as_it_was() {
        let run = tempfile::tempdir().unwrap();
        for details in [&["=2+2", "'=2+2", "@a", "\t=1", "-1.5", "plain"][..], &["'+' is no number"]] {
            let rows = Vec::from_iter(
                details.iter().map(|detail| NodeProblem::new(Some(1), Symptom::Crashed, detail)),
            );
            NodeProblem::write(run.path(), &rows).unwrap();
            assert_eq!(NodeProblem::read(run.path()).unwrap(), rows);
            for row in csv::Reader::from_path(run.path().join("problems.csv")).unwrap().records() {
                assert!(
                    row.unwrap().iter().all(|cell| cell == "-1.5" || !cell.starts_with(['=', '@', '\t']))
                );
            }
        }
    }
}
