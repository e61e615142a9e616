//! The binary format of the log: segments, batches and records. Pure.
//!
//! ```text
//! segment  head, batch, batch, ..., zeros up to the length of the file
//! head     "VEILLOG", format (1), number (8), length of the file (8), CRC-32 of these (4), zeros (4)
//! batch    sequence number (8), length of the records (4), CRC-32 of these (4), records, 0xff, zeros up to a multiple of 16
//! record   CRC-32 of what follows (4), length of the body (4), kind (1), body
//! ```
//!
//! Numbers are little-endian. A batch is written and synced at once, and only after the previous batch is on
//! disk. So if anything follows an unreadable batch, that batch was readable once.
//!
//! The records of a batch are [scrambled](scramble), so that no written sector consists of zeros. A sector of
//! zeros was therefore never written. This distinguishes a batch that was interrupted by a loss of power from
//! one that was damaged later.

use veil_types::codec::CodecError;

use super::record::{Damage, HEAD, LogRecord, Span, number, split};

/// Batches begin at multiples of this. So their heads, which have 16 bytes, never span two sectors, and are
/// written completely or not at all.
const ALIGN: usize = 16;
const BATCH_HEAD: usize = 16;
/// The last byte of a batch. It cannot become zero by a single flipped bit, so a zero means that the end was
/// not written.
const END: u8 = 0xff;
/// The smallest unit that a disk writes atomically, bytes. Some disks write larger ones.
const SECTOR: usize = 512;
/// Space that must remain after a batch: for its end, and for a batch that says that the log continues in the
/// next segment.
pub(super) const RESERVE: usize = ALIGN + BATCH_HEAD + ALIGN;

/// Scrambles bytes that begin at offset `at` of a segment, or restores them.
///
/// The pattern depends only on the location. It is not encryption. It makes sure that no written sector
/// consists of zeros, or nearly so, whatever it contains, and that no content of an entry looks like a batch.
fn scramble(bytes: &mut [u8], segment: u64, at: u64) {
    let (mut word, mut skip) = (at / 8, at as usize % 8);
    let mut rest = bytes;
    while !rest.is_empty() {
        let (piece, after) = rest.split_at_mut(rest.len().min(8 - skip));
        let pattern = mix((segment << 32) ^ word).to_le_bytes();
        piece.iter_mut().zip(&pattern[skip..]).for_each(|(byte, pattern)| *byte ^= pattern);
        (rest, word, skip) = (after, word + 1, 0);
    }
}

/// SplitMix64: maps similar numbers to very different ones.
fn mix(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Restores and checks a single entry, read from offset `at` of a segment.
pub(super) fn entry(bytes: &mut [u8], segment: u64, at: usize) -> Result<(u64, &[u8]), Damage> {
    scramble(bytes, segment, at as u64);
    let bytes = &*bytes;
    let whole = split(bytes).filter(|(length, ..)| *length == bytes.len());
    let (_, kind, body) = whole.ok_or(Damage::Content { segment, at })?;
    match LogRecord::read(kind, body) {
        Ok(LogRecord::Entry { index, bytes }) => Ok((index, bytes)),
        Ok(other) => Err(Damage::Sense { segment, at, reason: format!("{other:?} in place of an entry") }),
        Err(reason) => Err(Damage::Sense { segment, at, reason }),
    }
}

/// Encodes a batch.
#[derive(Debug, Default)]
pub(super) struct BatchWriter {
    bytes: Vec<u8>,
}

impl BatchWriter {
    /// Whether it contains no records.
    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Current length, bytes.
    pub(super) fn len(&self) -> usize {
        self.bytes.len().max(BATCH_HEAD)
    }

    /// Adds a record and returns its location relative to the batch.
    pub(super) fn push(&mut self, record: &LogRecord<'_>) -> Result<Span, CodecError> {
        if self.bytes.is_empty() {
            self.bytes.extend([0; BATCH_HEAD]);
        }
        let at = self.bytes.len();
        record.write(&mut self.bytes)?;
        Ok(Span { at: at as u32, length: (self.bytes.len() - at) as u32 })
    }

    /// Removes the last record.
    pub(super) fn pop(&mut self, last: Span) {
        self.bytes.truncate(last.at as usize);
        if self.bytes.len() == BATCH_HEAD {
            self.bytes.clear();
        }
    }

    /// Completes the batch, which begins at offset `at` of a segment.
    pub(super) fn finish(&mut self, sequence: u64, segment: u64, at: u64) -> &[u8] {
        let length = (self.bytes.len() - BATCH_HEAD) as u32;
        self.bytes[..BATCH_HEAD].copy_from_slice(&batch_head(sequence, length));
        scramble(&mut self.bytes[BATCH_HEAD..], segment, at + BATCH_HEAD as u64);
        self.bytes.push(END);
        self.bytes.resize(self.bytes.len().next_multiple_of(ALIGN), 0);
        &self.bytes
    }

    /// Starts a new batch.
    pub(super) fn clear(&mut self) {
        self.bytes.clear();
    }
}

fn batch_head(sequence: u64, length: u32) -> [u8; BATCH_HEAD] {
    let mut head = [0; BATCH_HEAD];
    head[..8].copy_from_slice(&sequence.to_le_bytes());
    head[8..12].copy_from_slice(&length.to_le_bytes());
    let checksum = crc32fast::hash(&head[..12]);
    head[12..].copy_from_slice(&checksum.to_le_bytes());
    head
}

/// The sequence number and the length of the records, if these bytes are the head of a batch.
fn read_batch_head(head: &[u8]) -> Option<(u64, u32)> {
    let (sequence, length) = (u64::from_le_bytes(number(head, 0)), u32::from_le_bytes(number(head, 8)));
    (head == batch_head(sequence, length)).then_some((sequence, length))
}

/// A complete batch.
#[derive(Debug)]
pub(super) struct Batch<'a> {
    /// Its offset in the segment.
    pub at: usize,
    /// Its sequence number.
    pub sequence: u64,
    pub records: Vec<(Span, LogRecord<'a>)>,
}

/// The next part of a segment.
#[derive(Debug)]
pub(super) enum Next<'a> {
    Batch(Batch<'a>),
    /// The rest of the segment is unused.
    End,
    /// A batch that was interrupted by a loss of power. It was never acknowledged.
    Torn,
}

/// Reads the batches of a segment in order.
#[derive(Debug)]
pub(super) struct BatchReader<'a> {
    segment: u64,
    bytes: &'a [u8],
    at: usize,
    /// The expected sequence number, if known.
    sequence: Option<u64>,
    /// The restored records of the last batch.
    records: Vec<u8>,
}

impl<'a> BatchReader<'a> {
    /// Reads a whole segment, including its head. `sequence` is the number of the first batch, if known.
    pub(super) fn new(segment: u64, bytes: &'a [u8], sequence: Option<u64>) -> Self {
        Self { segment, bytes, at: HEAD, sequence, records: Vec::new() }
    }

    /// The end of the last batch, as an offset in the segment.
    pub(super) fn at(&self) -> usize {
        self.at
    }

    /// Reads the next batch. Do not call it again after any other result.
    ///
    /// A batch counts as torn only if nothing was written after it, and its end or one of its sectors is
    /// missing. Any other batch with a wrong checksum was complete once and is damaged.
    pub(super) fn next(&mut self) -> Result<Next<'_>, Damage> {
        let (segment, at) = (self.segment, self.at);
        let damaged = Err(Damage::Content { segment, at });
        let rest = &self.bytes[at..];
        let Some(head) = rest.get(..BATCH_HEAD) else {
            return Ok(Next::End);
        };
        let Some((sequence, length)) = read_batch_head(head) else {
            let Some(last) = last_written(rest) else { return Ok(Next::End) };
            let torn = match head.iter().all(|byte| *byte == 0) {
                // The first sector was not written, but later ones may have been.
                true => !self.goes_on(at + BATCH_HEAD),
                false => last < BATCH_HEAD,
            };
            return if torn { Ok(Next::Torn) } else { damaged };
        };
        let end = BATCH_HEAD + length as usize;
        let expected = self.sequence.is_none_or(|expected| expected == sequence);
        if !expected || end >= rest.len() {
            return damaged;
        }
        let after = (end + 1).next_multiple_of(ALIGN).min(rest.len());
        let whole = rest[end] == END && rest[end + 1..after].iter().all(|byte| *byte == 0);
        self.records.clear();
        self.records.extend_from_slice(&rest[BATCH_HEAD..end]);
        scramble(&mut self.records, segment, (at + BATCH_HEAD) as u64);
        match if whole { records(&self.records) } else { None } {
            Some(split) => {
                let mut records = Vec::with_capacity(split.len());
                for Raw { from, length, kind, body } in split {
                    let at = at + BATCH_HEAD + from;
                    let sense = |reason| Damage::Sense { segment, at, reason };
                    let span = Span { at: at as u32, length: length as u32 };
                    records.push((span, LogRecord::read(kind, body).map_err(sense)?));
                }
                self.at = at + after;
                self.sequence = Some(sequence + 1);
                Ok(Next::Batch(Batch { at, sequence, records }))
            }
            None => {
                let last = last_written(&rest[after..]).is_none();
                let torn = last && (rest[end] == 0 || self.has_hole(at, at + end + 1));
                if torn { Ok(Next::Torn) } else { damaged }
            }
        }
    }

    /// Whether a later batch begins at or after `from`.
    fn goes_on(&self, from: usize) -> bool {
        let mut heads =
            self.bytes[from..].as_chunks::<ALIGN>().0.iter().filter_map(|head| read_batch_head(head));
        heads.any(|(sequence, _)| self.sequence.is_none_or(|expected| sequence > expected))
    }

    /// Whether one of the sectors in this range consists of zeros, and was therefore not written. Every
    /// written sector contains the head, the end mark, or scrambled bytes.
    fn has_hole(&self, mut from: usize, until: usize) -> bool {
        while from < until {
            let next = ((from / SECTOR + 1) * SECTOR).min(until);
            if self.bytes[from..next].iter().all(|byte| *byte == 0) {
                return true;
            }
            from = next;
        }
        false
    }
}

/// The position of the last byte that is not zero. Compares whole sectors, because most of a segment may be empty.
pub(super) fn last_written(bytes: &[u8]) -> Option<usize> {
    static EMPTY: [u8; SECTOR] = [0; SECTOR];
    let (number, sector) =
        bytes.chunks(SECTOR).enumerate().rfind(|(_, sector)| !EMPTY.starts_with(sector))?;
    Some(number * SECTOR + sector.iter().rposition(|byte| *byte != 0)?)
}

/// The raw form of a record.
struct Raw<'a> {
    /// Its offset in the batch.
    from: usize,
    length: usize,
    kind: u8,
    body: &'a [u8],
}

/// Splits a batch into records. `None` if a checksum is wrong or bytes are left over.
fn records(bytes: &[u8]) -> Option<Vec<Raw<'_>>> {
    let (mut from, mut records) = (0, Vec::new());
    while from < bytes.len() {
        let (length, kind, body) = split(&bytes[from..])?;
        records.push(Raw { from, length, kind, body });
        from += length;
    }
    Some(records)
}

#[cfg(test)]
mod tests;
