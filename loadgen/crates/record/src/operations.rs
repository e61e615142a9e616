//! Joins the records of a history into operations.

use std::{collections::BTreeMap, path::Path};

use loadgen_scenario::{OutcomeKind, client::OperationNames};

use crate::{HistoryReader, HistoryRecord, Operation, RecordError};

/// Reads the operations of a history one by one, in the order in which they ended. Those without a recorded end come last.
#[derive(Debug)]
pub struct Operations {
    records: HistoryReader,
    /// Those that have not ended, by number.
    in_flight: BTreeMap<u64, Operation>,
}

impl Operations {
    /// Opens the history at `path`.
    ///
    /// # Errors
    /// As for [`HistoryReader::open`].
    pub fn open(path: &Path, names: OperationNames) -> Result<Self, RecordError> {
        Ok(Self {
            records: HistoryReader::open(path)?.named(names).skimming(true),
            in_flight: BTreeMap::new(),
        })
    }
}

impl Iterator for Operations {
    type Item = Result<Operation, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        for record in &mut self.records {
            match record {
                Ok(HistoryRecord::Complete { op, at_ns, outcome }) => {
                    if let Some(mut operation) = self.in_flight.remove(&op) {
                        operation = operation.at(operation.sent_ns(), Some(at_ns));
                        operation.outcome = outcome.kind();
                        return Some(Ok(operation));
                    }
                }
                Ok(HistoryRecord::Shed { due_ns, kind, .. }) => {
                    return Some(Ok(Operation::new(kind, OutcomeKind::Shed, due_ns, None, None)));
                }
                Ok(invoked) => self.in_flight.extend(invoked.sent().map(|sent| (invoked.op(), sent))),
                Err(error) => return Some(Err(error)),
            }
        }
        self.in_flight.pop_first().map(|(_, operation)| Ok(operation))
    }
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::OperationKind;

    use super::*;
    use crate::{Call, HistoryWriter, Outcome, Reply};

    #[test]
    fn operations_are_read_with_their_ends_and_those_without_one_are_unknown() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.bin");
        let mut writer = HistoryWriter::create(&path).unwrap();
        let invoke = |op, due_ns| {
            let call = Call::Register { user: format!("u{op}") };
            HistoryRecord::Invoke { op, due_ns, at_ns: due_ns + 1, call }
        };
        for record in [
            invoke(1, 100),
            invoke(2, 200),
            HistoryRecord::Shed { op: 3, due_ns: 300, kind: OperationKind::View.into() },
            HistoryRecord::Complete { op: 2, at_ns: 250, outcome: Outcome::Ok(Reply::Registered) },
        ] {
            writer.append(&record).unwrap();
        }
        writer.finish().unwrap();
        let read: Vec<_> =
            Operations::open(&path, OperationNames::default()).unwrap().collect::<Result<_, _>>().unwrap();
        let seen = read.iter().map(|o| (o.due_ns, o.outcome, o.latency_ns(), o.send_error_ns()));
        let expected = [
            (300, OutcomeKind::Shed, None, None),
            (200, OutcomeKind::Ok, Some(50), Some(1)),
            (100, OutcomeKind::Unknown, None, Some(1)),
        ];
        assert_eq!(seen.collect::<Vec<_>>(), expected);
    }
}
