//! `latency.hlog`: latencies per second, for any tool that reads HdrHistogram logs.
//!
//! The file is an interval log of version 2. Values are nanoseconds with three significant digits. There is one line
//! for each second and tag. A tag is an operation with its outcome, such as `view.ok`. Intervals are counted from the
//! start of the first stage, whose time of day is in the header as `StartTime` and `BaseTime`.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufWriter, Error, Write as _},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use hdrhistogram::{
    Histogram,
    serialization::{
        V2DeflateSerializer,
        interval_log::{IntervalLogWriterBuilder, IntervalLogWriterError, Tag},
    },
};
use loadgen_scenario::{OperationId, OutcomeKind, client::OperationNames};

use crate::{
    LatencyLine, RecordError,
    bounds::{LATENCY_DIGITS, MAX_LATENCY_NS},
};

const INTERVAL_NS: u64 = 1_000_000_000;

/// Writes `latency.hlog`.
pub struct LatencyLog {
    path: PathBuf,
    out: BufWriter<File>,
    serializer: V2DeflateSerializer,
    /// The current interval, from 0.
    interval: u64,
    /// Its latencies with their counts, by operation and index of the outcome. A histogram for each would take 200 kB.
    latencies: BTreeMap<(OperationId, usize), Vec<(u64, u32)>>,
    /// Serves one line after the other.
    histogram: Histogram<u32>,
    names: OperationNames,
}

impl LatencyLog {
    /// Creates the file at `path`, or truncates it. `started` is the start of the first stage.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn create(path: &Path, started: SystemTime) -> Result<Self, RecordError> {
        let io = |e| RecordError::io(path, e);
        let mut log = Self {
            path: path.to_owned(),
            out: BufWriter::new(File::create(path).map_err(io)?),
            serializer: V2DeflateSerializer::new(),
            interval: 0,
            latencies: BTreeMap::new(),
            histogram: Histogram::new_with_bounds(1, MAX_LATENCY_NS, LATENCY_DIGITS)
                .map_err(|e| RecordError::malformed(path, e))?,
            names: OperationNames::default(),
        };
        IntervalLogWriterBuilder::new()
            .add_comment("[Histogram log format version 1.3]")
            .add_comment("[Values are nanoseconds from the due time; tags are operation.outcome]")
            .with_start_time(started)
            .with_base_time(started)
            .begin_log_with(&mut log.out, &mut log.serializer)
            .map_err(io)?;
        // The process may be killed at any time. The file is then still a valid log.
        log.out.flush().map_err(io)?;
        Ok(log)
    }

    /// Has the tags use the user's own names of requests.
    #[must_use]
    pub fn named(self, names: OperationNames) -> Self {
        Self { names: names.only_own(), ..self }
    }

    /// Records that an operation ended `at_ns` after the start of the first stage, and `latency_ns` after it was due.
    /// Operations that end before the first stage (registrations) belong to no interval, and are ignored. Operations
    /// come in the order in which they end; a late one is added to the current interval.
    ///
    /// # Errors
    /// If a completed interval cannot be written.
    pub fn record(
        &mut self,
        kind: OperationId,
        outcome: OutcomeKind,
        at_ns: i64,
        latency_ns: u64,
    ) -> Result<(), RecordError> {
        let Ok(at_ns) = u64::try_from(at_ns) else {
            return Ok(());
        };
        self.latencies(at_ns / INTERVAL_NS, kind, outcome)?.push((latency_ns, 1));
        Ok(())
    }

    /// Adds an interval of another log. Intervals must come in order.
    ///
    /// # Errors
    /// If a completed interval cannot be written.
    pub fn add(&mut self, line: &LatencyLine) -> Result<(), RecordError> {
        let counts =
            line.histogram.iter_recorded().map(|bin| (bin.value_iterated_to(), bin.count_at_value()));
        self.latencies(line.interval, line.kind, line.outcome)?.extend(counts);
        Ok(())
    }

    /// The latencies of an operation and outcome, in the current interval or a later one.
    fn latencies(
        &mut self,
        interval: u64,
        kind: OperationId,
        outcome: OutcomeKind,
    ) -> Result<&mut Vec<(u64, u32)>, RecordError> {
        if interval > self.interval {
            self.write_interval()?;
            self.interval = interval;
        }
        Ok(self.latencies.entry((kind, outcome as usize)).or_default())
    }

    /// Writes the last interval.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn finish(mut self) -> Result<(), RecordError> {
        self.write_interval()?;
        self.out.flush().map_err(|e| RecordError::io(&self.path, e))
    }

    fn write_interval(&mut self) -> Result<(), RecordError> {
        let start = Duration::from_nanos(INTERVAL_NS) * u32::try_from(self.interval).unwrap_or(u32::MAX);
        // A builder without header lines only continues the log.
        let mut log = IntervalLogWriterBuilder::new()
            .begin_log_with(&mut self.out, &mut self.serializer)
            .map_err(|e| RecordError::io(&self.path, e))?;
        for ((kind, outcome), latencies) in std::mem::take(&mut self.latencies) {
            self.histogram.reset();
            latencies.into_iter().for_each(|(ns, count)| self.histogram.saturating_record_n(ns, count));
            let tag = format!("{}.{}", self.names.of(kind), OutcomeKind::ALL[outcome].name());
            log.write_histogram(&self.histogram, start, Duration::from_nanos(INTERVAL_NS), Tag::new(&tag))
                .map_err(|e| match e {
                    IntervalLogWriterError::IoError(e) => RecordError::io(&self.path, e),
                    IntervalLogWriterError::SerializeError(e) => RecordError::io(&self.path, Error::other(e)),
                })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::OperationKind;

    use std::{collections::BTreeMap, time::UNIX_EPOCH};

    use base64::Engine as _;
    use hdrhistogram::serialization::{
        Deserializer,
        interval_log::{IntervalLogIterator, LogEntry},
    };

    use super::*;

    /// Interval, tag -> count, max.
    fn read(path: &Path) -> BTreeMap<(u64, String), (u64, u64)> {
        let bytes = std::fs::read(path).unwrap();
        let mut found = BTreeMap::new();
        for entry in IntervalLogIterator::new(&bytes) {
            match entry.unwrap() {
                LogEntry::StartTime(time) | LogEntry::BaseTime(time) => {
                    assert_eq!(time, Duration::from_secs(1_790_000_000));
                }
                LogEntry::Interval(line) => {
                    assert_eq!(line.duration(), Duration::from_secs(1));
                    let coded = line.encoded_histogram();
                    let coded = base64::engine::general_purpose::STANDARD.decode(coded).unwrap();
                    let histogram: Histogram<u64> = Deserializer::new().deserialize(&mut &coded[..]).unwrap();
                    let key = (line.start_timestamp().as_secs(), line.tag().unwrap().as_str().to_owned());
                    let value = (histogram.len(), histogram.max());
                    assert!(found.insert(key, value).is_none(), "one line an interval and tag");
                }
            }
        }
        found
    }

    #[test]
    fn counts_and_maxima_are_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("latency.hlog");
        let started = UNIX_EPOCH + Duration::from_secs(1_790_000_000);
        let mut log = LatencyLog::create(&path, started).unwrap();
        let mut expected: BTreeMap<(u64, String), (u64, u64)> = BTreeMap::new();
        for i in 0..20_000_u64 {
            // Ten seconds, without operations in the fourth.
            let at = i * 500_000;
            let interval = at / INTERVAL_NS;
            if interval == 3 {
                continue;
            }
            let kind = OperationKind::KNOWN[(i % 5) as usize];
            let outcome = if i % 97 == 0 { OutcomeKind::Unknown } else { OutcomeKind::Ok };
            let latency = 1000 + i * i % 3_000_000_000;
            log.record(kind.into(), outcome, at as i64, latency).unwrap();
            let entry =
                expected.entry((interval, format!("{}.{}", kind.name(), outcome.name()))).or_default();
            *entry = (entry.0 + 1, entry.1.max(latency));
        }
        log.finish().unwrap();

        let found = read(&path);
        assert_eq!(found.keys().collect::<Vec<_>>(), expected.keys().collect::<Vec<_>>());
        for (key, (count, max)) in &expected {
            let (found_count, found_max) = found[key];
            assert_eq!(found_count, *count, "{key:?}");
            // Three significant digits, rounded up to the end of the bucket.
            assert!(found_max >= *max && found_max - max <= max / 1000, "{key:?}: {found_max} for {max}");
        }
    }

    #[test]
    fn the_late_the_early_and_the_endless_have_their_place() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("latency.hlog");
        let started = UNIX_EPOCH + Duration::from_secs(1_790_000_000);
        let mut log = LatencyLog::create(&path, started).unwrap();
        let mut seal = |at_ns, latency_ns| {
            log.record(OperationKind::Seal.into(), OutcomeKind::Ok, at_ns, latency_ns).unwrap();
        };
        seal(-1, 5);
        seal(2_000_000_000, 0);
        seal(1_999_999_999, 7);
        seal(3_000_000_000, u64::MAX);
        log.finish().unwrap();
        let found = read(&path);
        assert_eq!(found.len(), 2);
        assert_eq!(found[&(2, "seal.ok".to_owned())], (2, 7));
        assert_eq!(found[&(3, "seal.ok".to_owned())].0, 1);
    }
}
