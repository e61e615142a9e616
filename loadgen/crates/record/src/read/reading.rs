//! Reads a history: one thread reads its records, two decode them, and another joins them.

use std::{
    panic,
    path::{Path, PathBuf},
    sync::mpsc::{self, Receiver, SyncSender},
    thread,
};

use crate::{
    Counted, EncodedRecords, HistoryReader, HistoryRecord, RecordError, clients::Clients, file,
    table::Storage,
};
use loadgen_scenario::client::OperationNames;

use crate::read::{
    RunDirectoryError,
    history::{History, HistoryError, Join},
    long::SpillingJoin,
};

/// Number of threads that decode, which takes longer than reading and joining.
const DECODERS: usize = 2;
/// At most this many records are handed over at a time.
const BATCH: usize = 1 << 12;
/// A batch ends with the record that reaches this size, bytes. A record can be large, and larger still when it is
/// decoded.
const BATCH_BYTES: usize = 1 << 18;
/// At most this many batches wait for each thread that decodes, and as many of its batches to be joined.
const WAITING: usize = 2;

/// The records of a batch.
type Decoded = Result<Vec<HistoryRecord>, RecordError>;

/// What is kept of a history.
#[derive(Debug)]
pub(crate) enum Keep {
    /// Operations, requests and answers, in memory.
    Everything,
    /// Only the times and outcomes of operations.
    Operations(Storage),
}

/// The history at `path`, and how much is there. Its times may be wrong by `clock_error_s`.
///
/// # Errors
/// When it cannot be read, or contradicts itself.
pub(crate) fn read(
    path: &Path,
    clock_error_s: f64,
    keep: &Keep,
    names: OperationNames,
) -> Result<(History, Counted), RunDirectoryError> {
    if let Keep::Operations(storage @ Storage::Disk(_)) = keep {
        let mut join = SpillingJoin::new(storage);
        let counted = for_each_record(path, names, keep, |record| join.add(record))?;
        return Ok((join.finish(), counted));
    }
    let mut join = Join::new(clock_error_s, names);
    join.skips_standard = matches!(keep, Keep::Operations(_));
    join.events.set_clients(Clients::read(path.parent().unwrap_or(path))?);
    let counted = for_each_record(path, names, keep, |record| join.add(record))?;
    Ok((join.finish(), counted))
}

/// Passes the records at `path` to `add`, in order. Returns how much is there.
fn for_each_record(
    path: &Path,
    names: OperationNames,
    keep: &Keep,
    add: impl FnMut(HistoryRecord) -> Result<(), HistoryError>,
) -> Result<Counted, RunDirectoryError> {
    let reader =
        HistoryReader::open(path)?.named(names).skimming(matches!(keep, Keep::Operations(Storage::Disk(_))));
    thread::scope(|scope| {
        let (mut decoders, mut decoded) = (Vec::new(), Vec::new());
        for _ in 0..DECODERS {
            let (to_decode, batches) = mpsc::sync_channel(WAITING);
            let (to_join, joined) = mpsc::sync_channel(WAITING);
            scope.spawn(move || decode(batches, to_join));
            decoders.push(to_decode);
            decoded.push(joined);
        }
        let reading = scope.spawn(move || hand_out(reader, &decoders));
        let joined = join(decoded, path, add);
        let counted = reading.join().unwrap_or_else(|payload| panic::resume_unwind(payload));
        joined?;
        Ok(counted?)
    })
}

/// What the load generators of a run that was killed have written. Those of several were not merged.
///
/// # Errors
/// When it cannot be read, or contradicts itself.
pub(crate) fn read_unfinished(
    run: &Path,
    generators: u32,
    keep: &Keep,
    names: OperationNames,
) -> Result<History, RunDirectoryError> {
    let parts =
        (1..=generators).map(|number| run.join(file::PARTS).join(format!("g{number}")).join(file::HISTORY));
    // A generator creates its file, and then writes the head.
    let is_begun = |path: &PathBuf| path.symlink_metadata().is_ok_and(|file| file.len() > 0);
    let mut paths: Vec<PathBuf> = parts.filter(is_begun).collect();
    if paths.is_empty() {
        paths.extend(Some(run.join(file::HISTORY)).filter(is_begun));
    }
    if let Keep::Operations(storage @ Storage::Disk(_)) = keep {
        let mut join = SpillingJoin::new(storage);
        for path in &paths {
            for_each_record(path, names, keep, |record| join.add(record))?;
        }
        return Ok(join.finish());
    }
    let mut records = Vec::new();
    for path in &paths {
        for record in HistoryReader::open(path)?.named(names) {
            records.push(record?);
        }
    }
    records.sort_by_key(HistoryRecord::at_ns);
    Join::new(0.0, names)
        .all(records)
        .map_err(|source| RunDirectoryError::History { path: run.to_owned(), source })
}

/// Gives a batch to each decoder in turn, until there are no more or nobody takes them. Returns how much was read.
fn hand_out(
    mut reader: HistoryReader,
    decoders: &[SyncSender<EncodedRecords>],
) -> Result<Counted, RecordError> {
    for decoder in decoders.iter().cycle() {
        let batch = reader.next_batch(BATCH, BATCH_BYTES)?;
        if batch.is_empty() || decoder.send(batch).is_err() {
            break;
        }
    }
    Ok(reader.counted())
}

fn decode(batches: Receiver<EncodedRecords>, to_join: SyncSender<Decoded>) {
    for batch in batches {
        // Nobody takes any more after an error in earlier ones.
        if to_join.send(batch.decode()).is_err() {
            break;
        }
    }
}

/// Joins the records of all batches. They come from each decoder in turn. When the next one does not come, there are no more.
fn join(
    decoded: Vec<Receiver<Decoded>>,
    path: &Path,
    mut add: impl FnMut(HistoryRecord) -> Result<(), HistoryError>,
) -> Result<(), RunDirectoryError> {
    for batch in decoded.iter().cycle().map_while(|decoder| decoder.recv().ok()) {
        for record in batch? {
            add(record).map_err(|source| RunDirectoryError::History { path: path.to_owned(), source })?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::{Call, HistoryWriter, Outcome, Reply};
    use loadgen_scenario::OperationKind;

    use super::*;

    /// What `look` finds in a file with these records.
    fn written<T>(records: &[HistoryRecord], look: impl FnOnce(&Path) -> T) -> T {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.bin");
        let mut writer = HistoryWriter::create(&path).unwrap();
        records.iter().for_each(|record| writer.append(record).unwrap());
        writer.finish().unwrap();
        look(&path)
    }

    /// The lengths of the batches in which these records are decoded.
    fn batches(records: &[HistoryRecord]) -> Vec<usize> {
        written(records, |path| {
            let mut reader = HistoryReader::open(path).unwrap();
            let next = || Some(reader.next_batch(BATCH, BATCH_BYTES).unwrap().decode().unwrap().len());
            std::iter::from_fn(next).take_while(|length| *length > 0).collect()
        })
    }

    #[test]
    fn few_large_records_are_decoded_ahead() {
        let shed = |op| HistoryRecord::Shed { op, due_ns: 0, kind: OperationKind::View.into() };
        let small: Vec<_> = (0..BATCH as u64 + 3).map(shed).collect();
        assert_eq!(batches(&small), [BATCH, 3]);
        // A name without a letter takes a byte here, and 24 in memory.
        let members = vec![String::new(); BATCH_BYTES / 2];
        let outcome = Outcome::Ok(Reply::Members { members, whole: true });
        let large = |op| HistoryRecord::Complete { op, at_ns: 0, outcome: outcome.clone() };
        let large: Vec<_> = (0..5).map(large).collect();
        assert_eq!(batches(&large), [2, 2, 1]);
    }

    #[test]
    fn batches_are_joined_in_their_order_whoever_has_decoded_them() {
        let call = Call::Register { user: "anna".into() };
        let operation = |op: u64| {
            [
                HistoryRecord::Invoke { op, due_ns: 0, at_ns: 0, call: call.clone() },
                HistoryRecord::Complete { op, at_ns: 1, outcome: Outcome::Ok(Reply::Registered) },
            ]
        };
        // Behind a single record, each batch ends between the two of an operation.
        let first = HistoryRecord::Shed { op: u64::MAX, due_ns: 0, kind: OperationKind::View.into() };
        let others = (0..3 * BATCH as u64).flat_map(operation);
        let records: Vec<HistoryRecord> = std::iter::once(first).chain(others).collect();
        let (history, counted) =
            written(&records, |path| read(path, 0.0, &Keep::Everything, OperationNames::default()).unwrap());
        assert_eq!(counted.records, records.len() as u64);
        assert!(history == History::join(records).unwrap());
    }

    #[test]
    fn a_contradiction_ends_the_reading() {
        let shed = |op| HistoryRecord::Shed { op, due_ns: 0, kind: OperationKind::View.into() };
        let mut records: Vec<_> = (0..40 * BATCH as u64).map(shed).collect();
        records[1] = shed(0);
        let error = written(&records, |path| {
            read(path, 0.0, &Keep::Everything, OperationNames::default()).unwrap_err()
        });
        assert!(error.to_string().ends_with("operation 0 begins twice"), "{error}");
    }
}
