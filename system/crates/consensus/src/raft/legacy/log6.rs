//! Reads a log of version 6. **Frozen**, and it writes nothing.
//!
//! ```text
//! segment  head, batch, batch, ..., zeros up to the length of the file
//! head     "VEILLOG", 6, number (8), length of the file (8), CRC-32 of these (4), zeros (4)
//! batch    sequence number (8), length of the records (4), CRC-32 of these (4), records, 0xff, zeros up to a multiple of 16
//! record   CRC-32 of what follows (4), length of the body (4), kind (1), body
//! ```

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::Deserialize;
use veil_env::disk::Segments;
use veil_types::codec::{self, CodecError};

use crate::raft::log::{Damage, LogError};

const HEAD: usize = 32;
/// The length of the head of a batch, and what its offset is a multiple of, bytes.
const BATCH_HEAD: usize = 16;
const RECORD_HEAD: usize = 9;
const SECTOR: usize = 512;
/// The maximum length of a segment, bytes.
const LARGEST: u64 = 64 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct LogId {
    pub term: u64,
    pub index: u64,
}

#[derive(Debug, Clone, Copy, Deserialize)]
pub struct Vote {
    pub term: u64,
    pub voted_for: Option<u64>,
    pub committed: bool,
}

#[derive(Debug, Default, Deserialize)]
pub struct Membership {
    pub voters: Vec<BTreeSet<u64>>,
    pub nodes: BTreeMap<u64, Seat>,
}

/// A member with its disk.
#[derive(Debug, Deserialize)]
pub struct Seat {
    pub id: u64,
    pub client: String,
    pub peer: String,
    pub disk: u128,
}

#[derive(Debug, Deserialize)]
pub enum Payload {
    Blank,
    Command(Vec<u8>),
    Membership(Membership),
}

#[derive(Debug, Deserialize)]
pub struct Entry {
    pub id: LogId,
    pub payload: Payload,
}

/// What a log contains.
#[derive(Debug, Default)]
pub struct Log {
    pub disk: Option<u128>,
    pub vote: Option<Vote>,
    pub committed: Option<LogId>,
    pub purged: Option<LogId>,
    /// Without a gap.
    pub entries: VecDeque<Entry>,
    /// The index of the last entry, purged or not.
    last: Option<u64>,
    /// The sequence number of the next batch.
    sequence: Option<u64>,
    /// The newest segment in use, and whether it says that the log continues in the next one.
    newest: Option<(u64, bool)>,
}

impl Log {
    /// Reads these segments, which are in ascending order.
    pub fn read(segments: &dyn Segments, numbers: &[u64]) -> Result<Self, LogError> {
        // After a loss of power, deleted segments may be back.
        let numbers = numbers.chunk_by(|one, next| one + 1 == *next).next_back().unwrap_or_default();
        let mut log = Self::default();
        for &segment in numbers {
            log.read_segment(segment, &load(segments, segment)?)?;
        }
        let (Some(&first), Some(&last)) = (numbers.first(), numbers.last()) else { return Ok(log) };
        let begins = log.entries.front().map(|entry| entry.id.index).or(log.last.map(|last| last + 1));
        match (log.newest, begins) {
            (None, _) if first > 1 => Err(Damage::Missing { segment: first - 1 }.into()),
            (Some((newest, true)), _) if newest == last => Err(Damage::Missing { segment: last + 1 }.into()),
            (_, Some(index)) if first > 1 && log.purged.is_none_or(|purged| index > purged.index + 1) => {
                Err(Damage::Gap { index }.into())
            }
            _ => Ok(log),
        }
    }

    fn read_segment(&mut self, segment: u64, bytes: &[u8]) -> Result<(), Damage> {
        let mut at = HEAD;
        while let Some((records, after)) = self.batch(bytes, at).ok_or(Damage::Content { segment, at })? {
            let senseless = |reason: String| Damage::Sense { segment, at, reason };
            let follows = self.newest.is_none_or(|(before, continued)| continued && before + 1 == segment);
            if at == HEAD && !(follows && matches!(records.first(), Some((1, _)))) {
                return Err(senseless("the segment does not continue the log".to_owned()));
            }
            let continued = matches!(records.last(), Some((7, _)));
            for (kind, body) in records {
                if !self.take(kind, body).map_err(|error| senseless(error.to_string()))? {
                    return Err(senseless(format!("an unexpected record of kind {kind}")));
                }
            }
            (self.newest, at) = (Some((segment, continued)), after);
            if continued {
                break;
            }
        }
        Ok(())
    }

    /// Applies a record. Returns whether it is one that can follow.
    fn take(&mut self, kind: u8, body: &[u8]) -> Result<bool, CodecError> {
        match (kind, body.split_first_chunk()) {
            (1, _) => self.disk = Some(codec::decode(body)?),
            (2, _) => self.vote = Some(codec::decode(body)?),
            (3, _) => self.committed = Some(codec::decode(body)?),
            (4, _) => {
                let purged: LogId = codec::decode(body)?;
                (self.purged, self.last) = (self.purged.max(Some(purged)), self.last.max(Some(purged.index)));
                while self.entries.pop_front_if(|entry| entry.id.index <= purged.index).is_some() {}
            }
            (5, _) => {
                let last: Option<u64> = codec::decode(body)?;
                self.last = last.max(self.purged.map(|purged| purged.index));
                while self.entries.pop_back_if(|entry| Some(entry.id.index) > last).is_some() {}
            }
            (6, Some((index, entry))) => {
                let (index, entry): (_, Entry) = (u64::from_le_bytes(*index), codec::decode(entry)?);
                if entry.id.index != index || self.last.is_some_and(|last| index != last + 1) {
                    return Ok(false);
                }
                self.last = Some(index);
                self.entries.push_back(entry);
            }
            _ => return Ok(kind == 7 && body.is_empty()),
        }
        Ok(true)
    }

    /// The records of the batch at this offset, and the offset of the next one. `Some(None)` at the end of the log, and
    /// `None` for damage.
    ///
    /// A batch that a loss of power has torn is the end: nothing follows it, and its end or one of its sectors is missing.
    fn batch<'a>(&mut self, bytes: &'a [u8], at: usize) -> Option<Option<(Records<'a>, usize)>> {
        let rest = &bytes[at..];
        let Some((head, behind)) = rest.split_at_checked(BATCH_HEAD) else { return Some(None) };
        let Some((sequence, length)) = batch_head(head) else {
            let mut heads = behind.as_chunks::<BATCH_HEAD>().0.iter().filter_map(|head| batch_head(head));
            let is_later = |(sequence, _)| self.sequence.is_none_or(|expected| sequence > expected);
            return (is_zero(behind) || is_zero(head) && !heads.any(is_later)).then_some(None);
        };
        let end = BATCH_HEAD + length;
        if self.sequence.is_some_and(|expected| expected != sequence) || end >= rest.len() {
            return None;
        }
        let after = (end + 1).next_multiple_of(BATCH_HEAD).min(rest.len());
        let is_whole = rest[end] == 0xff && is_zero(&rest[end + 1..after]);
        if let Some(records) = records(&rest[BATCH_HEAD..end]).filter(|_| is_whole) {
            self.sequence = Some(sequence + 1);
            return Some(Some((records, at + after)));
        }
        let later_sectors = rest[..end].get(SECTOR - at % SECTOR..).unwrap_or_default();
        let is_torn = rest[end] == 0 || later_sectors.chunks(SECTOR).any(is_zero);
        (is_torn && is_zero(&rest[after..])).then_some(None)
    }
}

/// The kind and the body of each record.
type Records<'a> = Vec<(u8, &'a [u8])>;

fn records(mut bytes: &[u8]) -> Option<Records<'_>> {
    let mut records = Vec::new();
    while !bytes.is_empty() {
        let length = number(bytes.get(4..8)?) as usize;
        let (record, rest) = bytes.split_at_checked(RECORD_HEAD + length)?;
        if !has_checksum(&record[4..], &record[..4]) {
            return None;
        }
        records.push((record[8], &record[RECORD_HEAD..]));
        bytes = rest;
    }
    Some(records)
}

/// The sequence number and the length of the records, if these 16 bytes are the head of a batch.
fn batch_head(head: &[u8]) -> Option<(u64, usize)> {
    has_checksum(&head[..12], &head[12..]).then(|| (number(&head[..8]), number(&head[8..12]) as usize))
}

/// Reads a segment, and checks its head and its length.
fn load(segments: &dyn Segments, segment: u64) -> Result<Vec<u8>, LogError> {
    let file = segments.open(segment)?;
    let found = file.length()?;
    if !(HEAD as u64..=LARGEST).contains(&found) {
        return Err(Damage::Head { segment }.into());
    }
    let mut bytes = vec![0; found as usize];
    file.read_at(&mut bytes, 0)?;
    if !has_checksum(&bytes[..24], &bytes[24..HEAD]) || number(&bytes[8..16]) != segment {
        return Err(Damage::Head { segment }.into());
    }
    match number(&bytes[16..24]) {
        made if made == found => Ok(bytes),
        made => Err(Damage::Length { segment, found, made }.into()),
    }
}

/// A little-endian number of up to 8 bytes.
fn number(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

fn has_checksum(bytes: &[u8], checksum: &[u8]) -> bool {
    u64::from(crc32fast::hash(bytes)) == number(checksum)
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.chunks(SECTOR).all(|sector| *sector == [0; SECTOR][..sector.len()])
}
