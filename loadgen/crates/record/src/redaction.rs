//! Takes the secrets out of a table.

use std::path::Path;

use csv::StringRecord;
use loadgen_cluster::mask::Mask;
use serde::de::DeserializeOwned;

/// The columns that refer to the scenario or to other tables. A weak password must not break these references.
const REFERENCES: [&str; 5] = ["operation", "kind", "member", "origin", "what"];

/// The table for this path without secrets. It can still be read: numbers and keywords stay.
pub(crate) fn table<T: DeserializeOwned>(
    path: &Path,
    table: Vec<u8>,
    check: impl Fn(T) -> bool,
) -> csv::Result<Vec<u8>> {
    let secrets = Mask::of(path);
    if secrets.is_empty() || table.is_empty() {
        return Ok(table);
    }
    let mut reader = csv::Reader::from_reader(&table[..]);
    let header = reader.headers()?.clone();
    let is_valid = |row: &StringRecord| row.deserialize::<T>(Some(&header)).is_ok_and(&check);
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(&header)?;
    for row in reader.records() {
        let mut row = row?;
        for column in (0..header.len()).filter(|column| !REFERENCES.contains(&&header[*column])) {
            let redacted = secrets.redact(&row[column]);
            if redacted == row[column] {
                continue;
            }
            // The masks may have made the text too long.
            let choices = [redacted.as_str(), Mask::TEXT].map(|text| {
                row.iter().enumerate().map(|(at, cell)| if at == column { text } else { cell }).collect()
            });
            row = choices.into_iter().find(is_valid).unwrap_or(row);
        }
        writer.write_record(&row)?;
    }
    writer.into_inner().map_err(|error| error.into_error().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::problems::{NodeProblem, Symptom};

    #[test]
    fn a_table_loses_its_secrets_but_not_its_numbers_and_keywords() {
        let run = tempfile::tempdir().unwrap();
        let mut secrets = Mask::default();
        ["hu\"sh", "1001", "crash"].into_iter().for_each(|secret| secrets.add(secret));
        secrets.register(run.path());
        let rows = |detail| [NodeProblem::new(Some(1001), Symptom::Crashed, detail)];
        NodeProblem::write(run.path(), &rows("a hu\"sh,\n1001")).unwrap();
        assert_eq!(NodeProblem::read(run.path()).unwrap(), rows("a [redacted],\n[redacted]"));
    }
}
