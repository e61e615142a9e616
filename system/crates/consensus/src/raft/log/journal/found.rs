//! Reads all segments of a log, and checks that they fit together.

use std::io;

use veil_env::disk::{SegmentFile, Segments};
use veil_types::mutant::{Mutant, is_planted};

use super::{LARGEST, State, change};
use crate::raft::log::{
    LogError,
    batch::{BatchReader, Next, last_written},
    index::Index,
    maintenance::Segment,
    record::{Damage, HEAD, LogRecord, check_head},
};

/// What was read from the disk.
#[derive(Default)]
pub(super) struct Found {
    pub(super) state: State,
    pub(super) index: Index,
    pub(super) newest: Option<Newest>,
    /// The sequence number of the next batch.
    pub(super) sequence: Option<u64>,
    /// Segments that should have been deleted before.
    pub(super) left: Vec<u64>,
}

/// The newest segment in use.
pub(super) struct Newest {
    pub(super) segment: Segment,
    pub(super) end: usize,
    /// Whether it ends with a record that the log continues in the next segment.
    pub(super) continued: bool,
    /// The offset and bytes of its last batch, with zeros instead of an incomplete batch after it.
    tail: (usize, Vec<u8>),
}

impl Newest {
    /// Writes and syncs the last batch again. The process that wrote it may have been killed before its sync,
    /// or the sync may have failed.
    pub(super) fn settle(&self) -> io::Result<()> {
        if is_planted(Mutant::UnsyncedTail) {
            return Ok(());
        }
        self.segment.file.write_at(&self.tail.1, self.tail.0 as u64)?;
        self.segment.file.sync()
    }
}

impl Found {
    pub(super) fn read_all(&mut self, segments: &dyn Segments) -> Result<(), LogError> {
        let mut numbers = segments.list()?;
        // After a loss of power, deleted segments may be back.
        let gap = (1..numbers.len()).rfind(|at| numbers[at - 1] + 1 != numbers[*at]).unwrap_or(0);
        self.left = numbers.drain(..gap).collect();
        for number in &numbers {
            self.read(segments, *number)?;
        }
        // Otherwise, small allocations would settle in the buffers' pages, and keep all of them resident.
        veil_env::process::release_free_memory(true);
        let (Some(first), Some(last)) = (numbers.first(), numbers.last()) else { return Ok(()) };
        let Some(newest) = &self.newest else {
            // There are prepared segments, but nothing was written.
            return if *first == 1 { Ok(()) } else { Err(Damage::Missing { segment: first - 1 }.into()) };
        };
        if newest.continued && *last == newest.segment.number {
            return Err(Damage::Missing { segment: last + 1 }.into());
        }
        // Missing segments may only have contained purged entries.
        let purged = self.state.purged.map(|log_id| log_id.index);
        let begins = self.index.bounds().map(|(first, _)| first).or(self.state.last.map(|last| last + 1));
        match begins {
            Some(index) if *first > 1 && index > purged.map_or(0, |purged| purged + 1) => {
                Err(Damage::Gap { index }.into())
            }
            _ => Ok(()),
        }
    }

    fn read(&mut self, segments: &dyn Segments, number: u64) -> Result<(), LogError> {
        let file = segments.open(number)?;
        let bytes = load(&*file, number)?;
        let segment = Segment { number, length: bytes.len() as u64, file };
        let mut batches = BatchReader::new(number, &bytes, self.sequence);
        let mut last_batch = None;
        let torn = loop {
            let batch = match batches.next()? {
                Next::Batch(batch) => batch,
                Next::End => break false,
                Next::Torn => break true,
            };
            let sense = |reason: &str| {
                let reason = reason.to_owned();
                LogError::Damaged(Damage::Sense { segment: number, at: batch.at, reason })
            };
            if last_batch.is_none() {
                let before = self.newest.as_ref();
                if before.is_some_and(|before| !before.continued || before.segment.number + 1 != number) {
                    return Err(sense("the segment before it does not say that the log goes on here"));
                }
                if !matches!(batch.records.first(), Some((_, LogRecord::Disk(_)))) {
                    return Err(sense("it does not begin with the disk ID"));
                }
                self.index.add_file(segment.clone());
            }
            for (span, record) in &batch.records {
                self.state.apply(record)?;
                change(record, number, *span).into_iter().for_each(|change| self.index.apply(change));
            }
            self.sequence = Some(batch.sequence + 1);
            let continued = matches!(batch.records.last(), Some((_, LogRecord::Continued)));
            last_batch = Some((batch.at, continued));
            if continued {
                break false;
            }
        };
        if let Some((at, continued)) = last_batch {
            let end = batches.at();
            let until = last_written(&bytes).filter(|_| torn).map_or(end, |last| end.max(last + 1));
            let mut tail = bytes[at..until].to_vec();
            tail[end - at..].fill(0);
            self.newest = Some(Newest { segment, end, continued, tail: (at, tail) });
        }
        Ok(())
    }
}

/// Reads a segment and checks its head and length.
fn load(file: &dyn SegmentFile, number: u64) -> Result<Vec<u8>, LogError> {
    let length = file.length()?;
    let mut head = [0; HEAD];
    if length < HEAD as u64 {
        return Err(Damage::Head { segment: number }.into());
    }
    file.read_at(&mut head, 0)?;
    check_head(&head, number, length)?;
    if length > LARGEST {
        return Err(Damage::Head { segment: number }.into());
    }
    let mut bytes = vec![0; length as usize];
    file.read_at(&mut bytes, 0)?;
    Ok(bytes)
}
