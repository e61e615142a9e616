//! Reads `latency.hlog`.

use std::path::{Path, PathBuf};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hdrhistogram::{
    Histogram,
    serialization::{
        Deserializer,
        interval_log::{IntervalLogHistogram, IntervalLogIterator, LogEntry},
    },
};
use loadgen_scenario::{OperationId, OutcomeKind, client::OperationNames};

use crate::{
    RecordError,
    bounds::{LATENCY_DIGITS, MAX_LATENCY_NS},
};

/// The maximum size of a histogram, bytes: at most 34,000 counters of up to five bytes.
const MAX_UNPACKED: usize = 1 << 18;
/// The maximum size of a compressed histogram in base64.
const MAX_CODED: usize = 1 << 19;
/// The header of a compressed histogram: cookie and length, bytes.
const COMPRESSED_HEAD: usize = 8;
/// The header of the counters: cookie, length, offset, digits, bounds and ratio, bytes.
const HEAD: usize = 40;

/// The operations of one kind that ended with the same outcome in the same second.
#[derive(Debug, Clone, PartialEq)]
pub struct LatencyLine {
    /// The second, counted from the start of the first stage.
    pub interval: u64,
    /// The kind of operation.
    pub kind: OperationId,
    /// How these operations ended.
    pub outcome: OutcomeKind,
    /// The latencies, in nanoseconds.
    pub histogram: Histogram<u32>,
}

/// The lines of a log file. An incomplete last line is ignored.
pub struct LatencyLines<'a> {
    path: PathBuf,
    entries: IntervalLogIterator<'a>,
    deserializer: Deserializer,
    names: OperationNames,
}

impl<'a> LatencyLines<'a> {
    /// Reads the file at `path`.
    pub fn of(path: &Path, bytes: &'a [u8]) -> Self {
        let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let entries = IntervalLogIterator::new(&bytes[..whole]);
        Self {
            path: path.to_owned(),
            entries,
            deserializer: Deserializer::new(),
            names: OperationNames::default(),
        }
    }

    /// For a log whose tags have the user's own names of requests.
    #[must_use]
    pub fn named(self, names: OperationNames) -> Self {
        Self { names, ..self }
    }

    fn line(&mut self, line: &IntervalLogHistogram<'_>) -> Result<LatencyLine, RecordError> {
        let malformed = |reason: String| RecordError::malformed(&self.path, reason);
        let tag = line.tag().map(|tag| tag.as_str().to_owned()).unwrap_or_default();
        let unknown = || malformed(format!("the tag {tag:?} is not an operation and its outcome"));
        let (kind, outcome) = tag.split_once('.').ok_or_else(unknown)?;
        let kind = self.names.exactly(kind).or_else(|| self.names.find(kind));
        let outcome = OutcomeKind::ALL.into_iter().find(|known| known.name() == outcome);
        let (kind, outcome) = kind.zip(outcome).ok_or_else(unknown)?;
        let bytes = unpack(line.encoded_histogram()).map_err(malformed)?;
        Ok(LatencyLine {
            interval: line.start_timestamp().as_secs(),
            kind,
            outcome,
            histogram: (self.deserializer.deserialize(&mut &bytes[..]))
                .map_err(|e| malformed(e.to_string()))?,
        })
    }
}

/// Unpacks a histogram if its header is one that runs write: size and bounds in the header determine how much memory
/// the reader needs.
fn unpack(coded: &str) -> Result<Vec<u8>, String> {
    if coded.len() > MAX_CODED {
        return Err(format!("a histogram of {} characters, the limit is {MAX_CODED}", coded.len()));
    }
    let bytes = STANDARD.decode(coded).map_err(|e| e.to_string())?;
    let compressed = bytes.get(COMPRESSED_HEAD..).ok_or("a histogram without a head")?;
    let unpacked = fdeflate::decompress_to_vec_bounded(compressed, MAX_UNPACKED)
        .map_err(|_| format!("a histogram that cannot be unpacked into {MAX_UNPACKED} bytes"))?;
    let number = |at: std::ops::Range<usize>| {
        let digits = unpacked.get(at).unwrap_or_default();
        digits.iter().fold(0, |number: u64, byte| number << 8 | u64::from(*byte))
    };
    let (length, digits, low, high) = (number(4..8), number(12..16), number(16..24), number(24..32));
    if (digits, low, high) != (u64::from(LATENCY_DIGITS), 1, MAX_LATENCY_NS) {
        return Err(format!("a histogram of {low} to {high} with {digits} digits, which no run writes"));
    }
    if length > (unpacked.len() - HEAD.min(unpacked.len())) as u64 {
        return Err(format!("a histogram that says it has {length} bytes, and has {}", unpacked.len()));
    }
    Ok(unpacked)
}

impl Iterator for LatencyLines<'_> {
    type Item = Result<LatencyLine, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.entries.next()? {
                Ok(LogEntry::Interval(line)) => return Some(self.line(&line)),
                Ok(LogEntry::StartTime(_) | LogEntry::BaseTime(_)) => {}
                Err(e) => return Some(Err(RecordError::malformed(&self.path, format!("{e:?}")))),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use hdrhistogram::serialization::{Serializer as _, V2DeflateSerializer};

    use super::*;

    fn coded<T: hdrhistogram::Counter>(histogram: &Histogram<T>) -> String {
        let mut bytes = Vec::new();
        V2DeflateSerializer::new().serialize(histogram, &mut bytes).unwrap();
        STANDARD.encode(bytes)
    }

    #[test]
    fn what_a_log_holds_is_unpacked() {
        let mut full = Histogram::<u32>::new_with_bounds(1, MAX_LATENCY_NS, LATENCY_DIGITS).unwrap();
        assert!(unpack(&coded(&full)).is_ok());
        // All counters, each with its maximum value.
        let mut value = 1;
        while value < MAX_LATENCY_NS {
            full.record_n(value, u32::MAX).unwrap();
            value = full.highest_equivalent(value) + 1;
        }
        let unpacked = unpack(&coded(&full)).unwrap();
        let read: Histogram<u32> = Deserializer::new().deserialize(&mut &unpacked[..]).unwrap();
        assert_eq!(read, full);
    }

    #[test]
    fn nothing_is_allocated_because_a_histogram_says_so() {
        let of = |low, high, digits| coded(&Histogram::<u64>::new_with_bounds(low, high, digits).unwrap());
        for (line, wrong) in [
            (of(1, u64::MAX, 5), "with 5 digits"),
            (of(1, 1 << 50, 3), "of 1 to"),
            (of(2, MAX_LATENCY_NS, 3), "of 2 to"),
            ("A".repeat(MAX_CODED + 1), "the limit is"),
            ("AAAA".to_owned(), "without a head"),
        ] {
            let error = unpack(&line).unwrap_err();
            assert!(error.contains(wrong), "{error}");
        }
        // A header of a few bytes that claims four gigabytes of counters.
        let mut head =
            vec![0x1c, 0x84, 0x93, 0x03, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 0, LATENCY_DIGITS];
        head.extend(1u64.to_be_bytes());
        head.extend(MAX_LATENCY_NS.to_be_bytes());
        head.extend(1f64.to_be_bytes());
        let mut bytes = vec![0; COMPRESSED_HEAD];
        bytes.extend(fdeflate::compress_to_vec(&head));
        let error = unpack(&STANDARD.encode(bytes)).unwrap_err();
        assert!(error.contains("says it has 4294967295 bytes"), "{error}");
    }
}
