//! `history.bin`: all requests and answers, in the order in which they were observed.
//!
//! The file begins with `VEILHIST` and a version byte, followed by the records. Each record is a 4-byte big-endian
//! length and its bincode encoding. If the file ends within a record, it was cut off by a crash, and the complete
//! records are still valid.

use std::{
    fs::File,
    io::{BufRead as _, BufReader, BufWriter, ErrorKind, Read, Write},
    path::{Path, PathBuf},
};

use loadgen_scenario::{OperationId, OperationKind, OutcomeKind, client::OperationNames};
use serde::{Deserialize, Serialize};
use veil_directory::MAX_GRANTS;
use veil_types::codec;

use crate::{
    Bounds, Call, Counted, Operation, Outcome, RecordError, Reply,
    bounds::{HISTORY_HEAD, MAX_HISTORY_BYTES, MAX_RECORDS},
    untrusted,
};

const MAGIC: &[u8; 8] = b"VEILHIST";
const VERSION: u8 = crate::formats::HISTORY.written;
const FIRST_VERSION: u8 = crate::formats::HISTORY.oldest;
const _: () = assert!(HISTORY_HEAD == MAGIC.len() + 1, "magic and version");
/// The maximum length of a record, bytes. A larger length means that the file is damaged.
const MAX_RECORD: usize = 64 << 20;

/// The named request that a history before version 3 has as `kind`.
fn named_operation(kind: OperationKind, names: OperationNames) -> OperationId {
    use OperationKind::*;
    let placeholders = [
        Register, Seal, Discover, View, Grant, Request, Group, Inbox, Session, Approve, Revoke, Read, Write,
        Cas, Get, Put, Append, Add, Transfer, Txn,
    ];
    let own = names.own().zip(placeholders).find(|(_, placeholder)| *placeholder == kind);
    own.map_or(kind.into(), |((id, _), _)| id)
}

/// A record of the history. Times are nanoseconds since the start of the first stage.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum HistoryRecord {
    /// A built-in operation was sent.
    Invoke {
        /// The number of the operation, from 0. Both records of an operation have the same one.
        op: u64,
        /// When the operation was due. Latency is measured from this time.
        due_ns: i64,
        /// When it was actually sent.
        at_ns: i64,
        /// What the user asked for.
        call: Call,
    },
    /// The end of an operation.
    Complete {
        /// The number of the operation.
        op: u64,
        /// When the answer arrived.
        at_ns: i64,
        /// How it ended, with the answer.
        outcome: Outcome,
    },
    /// An operation was due but not sent, because too many were in flight.
    Shed {
        /// The number of the operation.
        op: u64,
        /// When it was due.
        due_ns: i64,
        /// Its entry in the run's table of operations.
        kind: OperationId,
    },
    /// One of the scenario's own operations was sent.
    InvokeNamed {
        /// The number of the operation.
        op: u64,
        /// When it was due.
        due_ns: i64,
        /// When it was actually sent.
        at_ns: i64,
        /// What the user asked for.
        call: NamedCall,
    },
}

/// One of the scenario's own operations, as requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedCall {
    /// The node to which it was sent.
    pub node: String,
    /// Its entry in the run's table of operations.
    pub kind: OperationId,
    /// The key that was drawn for it.
    pub key: Option<u32>,
    /// Its argument, in JSON.
    pub value: String,
}

impl HistoryRecord {
    /// The operation that was sent, if this records one. Its outcome is still unknown.
    #[inline]
    pub fn sent(&self) -> Option<Operation> {
        let (kind, due_ns, at_ns) = match self {
            Self::Invoke { due_ns, at_ns, call, .. } => (call.kind().into(), due_ns, at_ns),
            Self::InvokeNamed { due_ns, at_ns, call, .. } => (call.kind, due_ns, at_ns),
            Self::Complete { .. } | Self::Shed { .. } => return None,
        };
        Some(Operation::new(kind, OutcomeKind::Unknown, *due_ns, Some(*at_ns), None))
    }

    /// Restores a named request that a history before version 3 has as a built-in operation.
    #[inline]
    fn migrated(self, names: OperationNames) -> Self {
        match self {
            _ if names.own().len() == 0 => self,
            Self::Invoke { op, due_ns, at_ns, call: Call::Standard { node, kind, key, value } } => {
                let call = NamedCall { node, kind: named_operation(kind, names), key, value };
                Self::InvokeNamed { op, due_ns, at_ns, call }
            }
            Self::Shed { op, due_ns, kind } => {
                let kind = kind.built_in().map_or(kind, |kind| named_operation(kind, names));
                Self::Shed { op, due_ns, kind }
            }
            other => other,
        }
    }

    /// When the record was made; for an operation that was not sent, when it was due.
    pub fn at_ns(&self) -> i64 {
        match self {
            Self::Invoke { at_ns, .. } | Self::InvokeNamed { at_ns, .. } | Self::Complete { at_ns, .. } => {
                *at_ns
            }
            Self::Shed { due_ns, .. } => *due_ns,
        }
    }

    /// Checks that the times, the operation and the number of viewers are possible.
    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        match self {
            Self::Invoke { due_ns, at_ns, call, .. } => {
                if let Call::Seal { grants, .. } = call {
                    bounds.count("grants", grants.len(), MAX_GRANTS)?;
                }
                bounds.time_ns("due_ns", *due_ns)?;
                bounds.time_ns("at_ns", *at_ns)
            }
            Self::Complete { at_ns, .. } => bounds.time_ns("at_ns", *at_ns),
            Self::Shed { due_ns, kind, .. }
            | Self::InvokeNamed { due_ns, call: NamedCall { kind, .. }, .. } => {
                bounds.most("operation", kind.0.into(), OperationId::COUNT as u64 - 1)?;
                bounds.time_ns("due_ns", *due_ns)?;
                bounds.time_ns("at_ns", self.at_ns())
            }
        }
    }

    /// The number of the operation.
    pub fn op(&self) -> u64 {
        match self {
            Self::Invoke { op, .. }
            | Self::InvokeNamed { op, .. }
            | Self::Complete { op, .. }
            | Self::Shed { op, .. } => *op,
        }
    }
}

/// Writes a history.
#[derive(Debug)]
pub struct HistoryWriter {
    path: PathBuf,
    out: BufWriter<Hashed>,
    /// The number of records written.
    records: u64,
}

/// A file, and the hash of what was written to it or read from it. When writing, the hash covers the intended content, not
/// what the disk returns.
#[derive(Debug)]
struct Hashed {
    file: File,
    hasher: blake3::Hasher,
}

impl Hashed {
    fn new(file: File) -> Self {
        Self { file, hasher: blake3::Hasher::new() }
    }

    /// This number of records, with the hash of everything so far.
    fn counted(&self, records: u64) -> Counted {
        Counted { records, blake3: self.hasher.finalize().to_hex().to_string() }
    }
}

impl Write for Hashed {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.hasher.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.file.flush()
    }
}

impl Read for Hashed {
    fn read(&mut self, bytes: &mut [u8]) -> std::io::Result<usize> {
        let read = self.file.read(bytes)?;
        self.hasher.update(&bytes[..read]);
        Ok(read)
    }
}

impl HistoryWriter {
    /// Creates the file at `path`, or truncates it.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn create(path: &Path) -> Result<Self, RecordError> {
        let write = || -> std::io::Result<BufWriter<Hashed>> {
            let mut out = BufWriter::with_capacity(1 << 18, Hashed::new(File::create(path)?));
            out.write_all(MAGIC)?;
            out.write_all(&[VERSION])?;
            // The process may be killed at any time. The file is then still a valid history.
            out.flush()?;
            Ok(out)
        };
        let out = write().map_err(|e| RecordError::io(path, e))?;
        Ok(Self { path: path.to_owned(), out, records: 0 })
    }

    /// Appends a record.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn append(&mut self, record: &HistoryRecord) -> Result<(), RecordError> {
        let bytes = codec::encode(record).map_err(|e| RecordError::malformed(&self.path, e))?;
        // Records that could not be read again must not be written.
        check_length(&self.path, bytes.len())?;
        self.out
            .write_all(&(bytes.len() as u32).to_be_bytes())
            .and_then(|()| self.out.write_all(&bytes))
            .map_err(|e| RecordError::io(&self.path, e))?;
        self.records += 1;
        Ok(())
    }

    /// Writes the buffered records to the file, so that they survive a kill of this process.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn flush(&mut self) -> Result<(), RecordError> {
        self.out.flush().map_err(|e| RecordError::io(&self.path, e))
    }

    /// Writes the buffered records to the file. Returns how much was written in total.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn finish(mut self) -> Result<Counted, RecordError> {
        self.flush()?;
        Ok(self.out.get_ref().counted(self.records))
    }
}

fn check_length(path: &Path, length: usize) -> Result<(), RecordError> {
    match length <= MAX_RECORD {
        true => Ok(()),
        false => {
            let reason = format!("a record of {length} bytes, the limit is {MAX_RECORD}");
            Err(RecordError::malformed(path, reason))
        }
    }
}

/// Reads a history, record by record.
#[derive(Debug)]
pub struct HistoryReader {
    path: PathBuf,
    input: BufReader<Hashed>,
    /// The bytes of the record that was read last.
    bytes: Vec<u8>,
    /// The number of records read.
    records: u64,
    names: OperationNames,
    skims: bool,
}

impl HistoryReader {
    /// Opens the file at `path`.
    ///
    /// # Errors
    /// If it cannot be read, is too large, or is not a history of a supported version.
    pub fn open(path: &Path) -> Result<Self, RecordError> {
        let file = Hashed::new(untrusted::open(path, MAX_HISTORY_BYTES)?);
        let mut input = BufReader::with_capacity(1 << 18, file);
        let mut head = [0; HISTORY_HEAD];
        input.read_exact(&mut head).map_err(|e| RecordError::io(path, e))?;
        if &head[..8] != MAGIC {
            return Err(RecordError::malformed(path, "not a history: it does not begin with VEILHIST"));
        }
        if !(FIRST_VERSION..=VERSION).contains(&head[8]) {
            return Err(RecordError::malformed(
                path,
                format!("history version {}, this program reads {FIRST_VERSION} to {VERSION}", head[8]),
            ));
        }
        Ok(Self {
            path: path.to_owned(),
            input,
            bytes: Vec::new(),
            records: 0,
            names: OperationNames::default(),
            skims: false,
        })
    }

    /// Sets the run's table of operations, without which the named requests of earlier releases are misread.
    #[must_use]
    pub fn named(self, names: OperationNames) -> Self {
        Self { names, ..self }
    }

    /// Leaves out the arguments of named operations and the replies of successful ones, which take most of the time.
    #[must_use]
    pub fn skimming(self, skims: bool) -> Self {
        Self { skims, ..self }
    }

    /// The size of the history, as in [`Counted::of`]. Only valid after all records were read.
    pub fn counted(&self) -> Counted {
        self.input.get_ref().counted(self.records)
    }

    /// Reads the next records without decoding them: at most `most`, and no more once they reach a length of `bytes`.
    /// Returns no records at the end of the file.
    ///
    /// # Errors
    /// If the file cannot be read, or a record is too long.
    pub fn next_batch(&mut self, most: usize, bytes: usize) -> Result<EncodedRecords, RecordError> {
        let (before, mut encoded, mut ends) = (self.records, Vec::new(), Vec::new());
        while ends.len() < most
            && encoded.len() < bytes
            && append_next(&self.path, &mut self.input, &mut encoded)?
        {
            ends.push(encoded.len());
        }
        self.records += ends.len() as u64;
        Ok(EncodedRecords {
            path: self.path.clone(),
            before,
            bytes: encoded,
            ends,
            names: self.names,
            skims: self.skims,
        })
    }

    fn read(&mut self) -> Result<Option<HistoryRecord>, RecordError> {
        self.bytes.clear();
        if !append_next(&self.path, &mut self.input, &mut self.bytes)? {
            return Ok(None);
        }
        let record = decode(&self.path, self.records + 1, &self.bytes, self.skims)?;
        self.records += 1;
        Ok(Some(record.migrated(self.names)))
    }
}

/// Appends the bytes of the next record. Returns whether there was a complete one.
fn append_next(path: &Path, input: &mut BufReader<Hashed>, bytes: &mut Vec<u8>) -> Result<bool, RecordError> {
    if let Some((length, rest)) = input.buffer().split_first_chunk()
        && let Some(record) = rest.get(..u32::from_be_bytes(*length) as usize)
    {
        bytes.extend_from_slice(record);
        input.consume(length.len() + record.len());
        return Ok(true);
    }
    let mut length = [0; 4];
    if !fill(path, input, &mut length)? {
        return Ok(false);
    }
    let length = u32::from_be_bytes(length) as usize;
    check_length(path, length)?;
    let before = bytes.len();
    bytes.resize(before + length, 0);
    let is_complete = fill(path, input, &mut bytes[before..])?;
    if !is_complete {
        bytes.truncate(before);
    }
    Ok(is_complete)
}

/// Fills `bytes` from a file. Returns whether the file was long enough.
fn fill(path: &Path, input: &mut impl Read, bytes: &mut [u8]) -> Result<bool, RecordError> {
    match input.read_exact(bytes) {
        Ok(()) => Ok(true),
        Err(e) if e.kind() == ErrorKind::UnexpectedEof => Ok(false),
        Err(e) => Err(RecordError::io(path, e)),
    }
}

/// Decodes a record and checks its values. `number` is its place in the file, from 1.
#[inline]
fn decode(path: &Path, number: u64, bytes: &[u8], skims: bool) -> Result<HistoryRecord, RecordError> {
    let record = match skims.then(|| skim(bytes)).flatten() {
        Some(record) => record,
        None => codec::decode(bytes).map_err(|e| RecordError::malformed(path, e))?,
    };
    Bounds::of(path).most("number of records", number, MAX_RECORDS)?;
    record.check(Bounds::part(path, "record", number))?;
    Ok(record)
}

/// Decodes the first fields of the two records of which a load test mostly consists.
#[inline]
fn skim(bytes: &[u8]) -> Option<HistoryRecord> {
    // The numbers of the variants.
    const COMPLETE: u8 = 1;
    const INVOKE_NAMED: u8 = 3;
    const OK: u32 = 0;
    fn first<'a, T: bincode::BorrowDecode<'a, ()>>(bytes: &'a [u8]) -> Option<T> {
        bincode::borrow_decode_from_slice(bytes, bincode::config::standard()).ok().map(|(fields, _)| fields)
    }
    match bytes {
        [COMPLETE, fields @ ..] => match first(fields)? {
            (op, at_ns, OK) => Some(HistoryRecord::Complete { op, at_ns, outcome: Outcome::Ok(Reply::Done) }),
            _ => None,
        },
        [INVOKE_NAMED, fields @ ..] => {
            let (op, due_ns, at_ns, _node, kind): (_, _, _, &[u8], _) = first(fields)?;
            let call =
                NamedCall { node: String::new(), kind: OperationId(kind), key: None, value: String::new() };
            Some(HistoryRecord::InvokeNamed { op, due_ns, at_ns, call })
        }
        _ => None,
    }
}

/// Consecutive records of a history that have been read, but not decoded. Any thread can decode them.
#[derive(Debug)]
pub struct EncodedRecords {
    path: PathBuf,
    /// The number of records before these.
    before: u64,
    bytes: Vec<u8>,
    /// Where each record ends in `bytes`.
    ends: Vec<usize>,
    names: OperationNames,
    skims: bool,
}

impl EncodedRecords {
    /// Whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Decodes the records.
    ///
    /// # Errors
    /// If one of them is malformed or impossible.
    pub fn decode(&self) -> Result<Vec<HistoryRecord>, RecordError> {
        let mut records = Vec::with_capacity(self.ends.len());
        let (mut number, mut from) = (self.before, 0);
        for &to in &self.ends {
            number += 1;
            records.push(decode(&self.path, number, &self.bytes[from..to], self.skims)?.migrated(self.names));
            from = to;
        }
        Ok(records)
    }
}

impl Iterator for HistoryReader {
    type Item = Result<HistoryRecord, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::OperationKind;

    use veil_types::ImageId;

    use super::*;
    use crate::Reply;

    fn sample() -> Vec<HistoryRecord> {
        vec![
            HistoryRecord::Invoke {
                op: 0,
                due_ns: -5,
                at_ns: 3,
                call: Call::Seal { owner: "a".into(), grants: vec![("b".into(), 3)], digest: [7; 32] },
            },
            HistoryRecord::Complete {
                op: 0,
                at_ns: 9,
                outcome: Outcome::Ok(Reply::Sealed { image: ImageId(5), intact: None }),
            },
            HistoryRecord::Shed { op: 1, due_ns: 8, kind: OperationKind::View.into() },
        ]
    }

    #[test]
    fn a_history_comes_back_and_a_cut_off_one_keeps_its_whole_records() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.bin");
        let mut writer = HistoryWriter::create(&path).unwrap();
        for record in sample() {
            writer.append(&record).unwrap();
        }
        writer.finish().unwrap();
        let read = |path: &Path| HistoryReader::open(path).unwrap().collect::<Result<Vec<_>, _>>().unwrap();
        assert_eq!(read(&path), sample());

        let bytes = std::fs::read(&path).unwrap();
        std::fs::write(&path, &bytes[..bytes.len() - 1]).unwrap();
        assert_eq!(read(&path), sample()[..2]);

        // Decoding them later gives the same result.
        let mut reader = HistoryReader::open(&path).unwrap();
        let mut next = || reader.next_batch(1, 1 << 10).unwrap().decode().unwrap();
        assert_eq!([next(), next(), next()].concat(), sample()[..2]);
        assert_eq!(reader.counted().records, 2);
    }

    #[test]
    fn a_record_that_could_not_be_read_is_not_written() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.bin");
        let mut writer = HistoryWriter::create(&path).unwrap();
        let owned_by = |length: usize| HistoryRecord::Invoke {
            op: 0,
            due_ns: 0,
            at_ns: 0,
            call: Call::Seal { owner: "a".repeat(length), grants: Vec::new(), digest: [7; 32] },
        };
        writer.append(&owned_by(MAX_RECORD - 64)).unwrap();
        assert!(writer.append(&owned_by(MAX_RECORD)).is_err());
        writer.append(&owned_by(1)).unwrap();
        writer.finish().unwrap();
        let read: Vec<_> = HistoryReader::open(&path).unwrap().collect::<Result<_, _>>().unwrap();
        assert_eq!(read, [owned_by(MAX_RECORD - 64), owned_by(1)]);
    }

    #[test]
    fn a_sealing_for_more_viewers_than_an_image_can_have_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.bin");
        let read = |viewers: usize| {
            let grants = vec![("b".to_owned(), 1); viewers];
            let call = Call::Seal { owner: "a".into(), grants, digest: [7; 32] };
            let mut writer = HistoryWriter::create(&path).unwrap();
            writer.append(&HistoryRecord::Invoke { op: 0, due_ns: 0, at_ns: 0, call }).unwrap();
            writer.finish().unwrap();
            HistoryReader::open(&path).unwrap().collect::<Result<Vec<_>, _>>()
        };
        assert!(read(48).is_ok());
        let refused = read(49).unwrap_err().to_string();
        assert!(refused.ends_with("record 1: number of grants is 49, the limit is 48"), "{refused}");
    }

    #[test]
    fn golden_bytes_of_a_record() {
        let bytes = codec::encode(&sample()[1]).unwrap();
        assert_eq!(bytes, [1, 0, 18, 0, 1, 5, 0]);
    }

    #[test]
    fn golden_bytes_of_the_latest_calls() {
        let (owner, viewer, image) = ("a".to_owned(), "ben".to_owned(), ImageId(5));
        let invoke =
            |call| codec::encode(&HistoryRecord::Invoke { op: 2, due_ns: 7, at_ns: 9, call }).unwrap();
        let shown = invoke(Call::Thumbnail { viewer: viewer.clone(), image });
        assert_eq!(shown, [&[0, 2, 14, 18, 24, 3][..], b"ben", &[5]].concat());
        let revoked = invoke(Call::Revoke { owner, image, viewer });
        assert_eq!(revoked, [&[0, 2, 14, 18, 25, 1][..], b"a", &[5, 3], b"ben"].concat());
        let outcome = Outcome::Ok(Reply::Thumbnail { intact: true });
        let complete = HistoryRecord::Complete { op: 2, at_ns: 9, outcome };
        assert_eq!(codec::encode(&complete).unwrap(), [1, 2, 18, 0, 14, 1]);
        let shed = |kind| codec::encode(&HistoryRecord::Shed { op: 2, due_ns: 7, kind }).unwrap();
        let kinds = [OperationKind::Thumbnail, OperationKind::Approve, OperationKind::Revoke];
        assert_eq!(kinds.map(Into::into).map(shed), [12, 13, 14].map(|kind| [2, 2, 14, kind]));
    }

    #[test]
    fn a_named_request_has_its_own_record() {
        let named = |kind| {
            let call = NamedCall { node: "n1".into(), kind, key: Some(5), value: "2".into() };
            HistoryRecord::InvokeNamed { op: 2, due_ns: 7, at_ns: 9, call }
        };
        let read = |record| decode(Path::new("history.bin"), 1, &codec::encode(&record).unwrap(), false);
        assert_eq!(
            codec::encode(&named(OperationId::own(200))).unwrap(),
            [3, 2, 14, 18, 2, b'n', b'1', 251, 8, 1, 1, 5, 1, b'2']
        );
        assert_eq!(read(named(OperationId::own(999))).unwrap(), named(OperationId::own(999)));
        assert!(matches!(
            read(named(OperationId::own(OperationId::MAX_OWN))),
            Err(RecordError::Beyond { .. })
        ));
    }

    #[test]
    fn skimming_keeps_numbers_times_kinds_and_errors() {
        let skimmed = |record: &HistoryRecord| skim(&codec::encode(record).unwrap());
        for kind in OperationId::all() {
            let call = NamedCall { node: "n1".into(), kind, key: Some(7), value: "1".into() };
            let whole = HistoryRecord::InvokeNamed { op: 1 << 40, due_ns: -3, at_ns: 1 << 35, call };
            assert_eq!(skimmed(&whole).map(|part| (part.op(), part.sent())), Some((1 << 40, whole.sent())));
        }
        let end = |outcome| HistoryRecord::Complete { op: 300, at_ns: 1 << 35, outcome };
        assert_eq!(skimmed(&end(Outcome::Ok(Reply::Value("1".into())))), Some(end(Outcome::Ok(Reply::Done))));
        assert_eq!(skimmed(&end(Outcome::Failed("500".into()))), None);
    }
}
