//! Histories and logs of latencies.

use std::{path::Path, time::SystemTime};

use hdrhistogram::Histogram;
use loadgen_record::{Call, Counted, NamedCall, Outcome, RecordError};
use loadgen_scenario::{OperationKind, OutcomeKind};
use serde::{Deserialize, Serialize};

use super::convert::{OperationNames, Released, convert, released};

/// A record of the history. Times are nanoseconds since the start of the first stage.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum HistoryRecord {
    /// An operation was sent.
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
        /// The kind of the operation.
        kind: OperationKind,
    },
}

impl Released for HistoryRecord {
    type Inner = loadgen_record::HistoryRecord;

    fn from_inner(inner: Self::Inner) -> Self {
        match inner {
            Self::Inner::Invoke { op, due_ns, at_ns, call } => Self::Invoke { op, due_ns, at_ns, call },
            Self::Inner::InvokeNamed { op, due_ns, at_ns, call: NamedCall { node, kind, key, value } } => {
                Self::Invoke {
                    op,
                    due_ns,
                    at_ns,
                    call: Call::Standard { node, kind: released(kind), key, value },
                }
            }
            Self::Inner::Complete { op, at_ns, outcome } => Self::Complete { op, at_ns, outcome },
            Self::Inner::Shed { op, due_ns, kind } => Self::Shed { op, due_ns, kind: released(kind) },
        }
    }

    /// Placeholders are written as they are, and resolved by the readers of a run.
    fn to_inner_with(&self, _: OperationNames) -> Self::Inner {
        match self.clone() {
            Self::Invoke { op, due_ns, at_ns, call } => Self::Inner::Invoke { op, due_ns, at_ns, call },
            Self::Complete { op, at_ns, outcome } => Self::Inner::Complete { op, at_ns, outcome },
            Self::Shed { op, due_ns, kind } => Self::Inner::Shed { op, due_ns, kind: kind.into() },
        }
    }
}

impl HistoryRecord {
    /// When the record was made; for an operation that was not sent, when it was due.
    pub fn at_ns(&self) -> i64 {
        match self {
            Self::Invoke { at_ns, .. } | Self::Complete { at_ns, .. } => *at_ns,
            Self::Shed { due_ns, .. } => *due_ns,
        }
    }

    /// The number of the operation.
    pub fn op(&self) -> u64 {
        match self {
            Self::Invoke { op, .. } | Self::Complete { op, .. } | Self::Shed { op, .. } => *op,
        }
    }
}

/// Writes a history.
#[derive(Debug)]
pub struct HistoryWriter(loadgen_record::HistoryWriter);

impl HistoryWriter {
    /// Creates the file at `path`, or truncates it.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn create(path: &Path) -> Result<Self, RecordError> {
        loadgen_record::HistoryWriter::create(path).map(Self)
    }

    /// Appends a record.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn append(&mut self, record: &HistoryRecord) -> Result<(), RecordError> {
        self.0.append(&record.to_inner())
    }

    /// Writes the buffered records to the file, so that they survive a kill of this process.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn flush(&mut self) -> Result<(), RecordError> {
        self.0.flush()
    }

    /// Writes the buffered records to the file. Returns how much was written in total.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn finish(self) -> Result<Counted, RecordError> {
        self.0.finish()
    }
}

/// Reads a history, record by record.
#[derive(Debug)]
pub struct HistoryReader(loadgen_record::HistoryReader);

impl HistoryReader {
    /// Opens the file at `path`.
    ///
    /// # Errors
    /// If it cannot be read, is too large, or is not a history of a supported version.
    pub fn open(path: &Path) -> Result<Self, RecordError> {
        loadgen_record::HistoryReader::open(path).map(Self)
    }

    /// The size of the history, as in [`Counted::of`]. Only valid after all records were read.
    pub fn counted(&self) -> Counted {
        self.0.counted()
    }

    /// Reads the next records without decoding them: at most `most`, and no more once they reach a length of `bytes`.
    /// Returns no records at the end of the file.
    ///
    /// # Errors
    /// If the file cannot be read, or a record is too long.
    pub fn next_batch(&mut self, most: usize, bytes: usize) -> Result<EncodedRecords, RecordError> {
        self.0.next_batch(most, bytes).map(EncodedRecords)
    }
}

impl Iterator for HistoryReader {
    type Item = Result<HistoryRecord, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.0.next()?.map(released))
    }
}

/// Consecutive records of a history that have been read, but not decoded. Any thread can decode them.
#[derive(Debug)]
pub struct EncodedRecords(loadgen_record::EncodedRecords);

impl EncodedRecords {
    /// Whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Decodes the records.
    ///
    /// # Errors
    /// If one of them is malformed or impossible.
    pub fn decode(&self) -> Result<Vec<HistoryRecord>, RecordError> {
        self.0.decode().map(released)
    }
}

/// One operation. Times are nanoseconds since the first stage began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Operation {
    /// When it was due.
    pub due_ns: i64,
    /// Nanoseconds after the due time, like `done`.
    sent: Option<i64>,
    done: Option<i64>,
    /// The kind of the operation.
    pub kind: OperationKind,
    /// How it ended; unknown if no end was recorded, because it may have taken effect.
    pub outcome: OutcomeKind,
}

impl Released for Operation {
    type Inner = loadgen_record::Operation;

    fn from_inner(inner: Self::Inner) -> Self {
        let Self::Inner { due_ns, kind, outcome, .. } = inner;
        let [sent, done] =
            [inner.sent_ns(), inner.done_ns()].map(|at_ns| Some(at_ns?.saturating_sub(due_ns)));
        Self { due_ns, sent, done, kind: released(kind), outcome }
    }

    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        let [sent_ns, done_ns] = [self.sent, self.done].map(|after| Some(self.due_ns.saturating_add(after?)));
        Self::Inner::new(self.kind.to_inner_with(names), self.outcome, self.due_ns, sent_ns, done_ns)
    }
}

impl Operation {
    /// An operation with the times at which it was sent and ended, if it was.
    pub fn new(
        kind: OperationKind,
        outcome: OutcomeKind,
        due_ns: i64,
        sent_ns: Option<i64>,
        done_ns: Option<i64>,
    ) -> Self {
        released(loadgen_record::Operation::new(kind.to_inner(), outcome, due_ns, sent_ns, done_ns))
    }

    /// When it was sent; `None` if it was shed.
    pub fn sent_ns(&self) -> Option<i64> {
        self.to_inner().sent_ns()
    }

    /// When it ended; `None` if it was shed, or if the run ended first.
    pub fn done_ns(&self) -> Option<i64> {
        self.to_inner().done_ns()
    }

    /// The same operation, sent and ended at other times.
    pub fn at(self, sent_ns: Option<i64>, done_ns: Option<i64>) -> Self {
        released(self.to_inner().at(sent_ns, done_ns))
    }

    /// Whether it was part of the preparation, before the first stage.
    pub fn is_setup(&self) -> bool {
        self.to_inner().is_setup()
    }

    /// When it was due, s.
    pub fn due_s(&self) -> f64 {
        self.to_inner().due_s()
    }

    /// When it ended, s.
    pub fn done_s(&self) -> Option<f64> {
        self.to_inner().done_s()
    }

    /// How long its user waited, counted from when it was due, even if it was sent later. Only answered operations have
    /// a latency; others are only counted.
    pub fn latency_ns(&self) -> Option<u64> {
        self.to_inner().latency_ns()
    }

    /// How long its user waited for an answer, a refusal or the timeout; `None` if no end was recorded.
    pub fn wait_ns(&self) -> Option<u64> {
        self.to_inner().wait_ns()
    }

    /// How late it was sent; `None` if it was shed.
    pub fn send_error_ns(&self) -> Option<u64> {
        self.to_inner().send_error_ns()
    }
}

/// Reads the operations of a history one by one, in the order in which they ended. Those without a recorded end come last.
#[derive(Debug)]
pub struct Operations(loadgen_record::Operations);

impl Operations {
    /// Opens the history at `path`.
    ///
    /// # Errors
    /// As for [`HistoryReader::open`].
    pub fn open(path: &Path) -> Result<Self, RecordError> {
        loadgen_record::Operations::open(path, OperationNames::default()).map(Self)
    }
}

impl Iterator for Operations {
    type Item = Result<Operation, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.0.next()?.map(released))
    }
}

/// Writes `latency.hlog`.
pub struct LatencyLog(loadgen_record::LatencyLog);

impl LatencyLog {
    /// Creates the file at `path`, or truncates it. `started` is the start of the first stage.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn create(path: &Path, started: SystemTime) -> Result<Self, RecordError> {
        loadgen_record::LatencyLog::create(path, started).map(Self)
    }

    /// Records that an operation ended `at_ns` after the start of the first stage, and `latency_ns` after it was due.
    /// Operations that end before the first stage (registrations) belong to no interval, and are ignored. Operations
    /// come in the order in which they end; a late one is added to the current interval.
    ///
    /// # Errors
    /// If a completed interval cannot be written.
    pub fn record(
        &mut self,
        kind: OperationKind,
        outcome: OutcomeKind,
        at_ns: i64,
        latency_ns: u64,
    ) -> Result<(), RecordError> {
        self.0.record(kind.to_inner(), outcome, at_ns, latency_ns)
    }

    /// Adds an interval of another log. Intervals must come in order.
    ///
    /// # Errors
    /// If a completed interval cannot be written, or the histogram has another format.
    pub fn add(&mut self, line: &LatencyLine) -> Result<(), RecordError> {
        self.0.add(&line.to_inner())
    }

    /// Writes the last interval.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn finish(self) -> Result<(), RecordError> {
        self.0.finish()
    }
}

/// The operations of one kind that ended with the same outcome in the same second.
#[derive(Debug, Clone, PartialEq)]
pub struct LatencyLine {
    /// The second, counted from the start of the first stage.
    pub interval: u64,
    /// The kind of operation.
    pub kind: OperationKind,
    /// How these operations ended.
    pub outcome: OutcomeKind,
    /// The latencies, in nanoseconds.
    pub histogram: Histogram<u32>,
}

convert!(LatencyLine = loadgen_record::LatencyLine { interval, outcome, histogram; kind });

/// The lines of a log file. An incomplete last line is ignored.
pub struct LatencyLines<'a>(loadgen_record::LatencyLines<'a>);

impl<'a> LatencyLines<'a> {
    /// Reads the file at `path`.
    pub fn of(path: &Path, bytes: &'a [u8]) -> Self {
        Self(loadgen_record::LatencyLines::of(path, bytes))
    }
}

impl Iterator for LatencyLines<'_> {
    type Item = Result<LatencyLine, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.0.next()?.map(released))
    }
}
