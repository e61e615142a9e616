//! An index of the log: the location of every entry, and the segment files.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use veil_env::disk::SegmentFile;

use super::{
    LogError, batch,
    maintenance::Segment,
    record::{Damage, Span},
};

/// Where an entry is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EntryLocation {
    pub segment: u64,
    pub span: Span,
}

/// A change of the index, applied once the records that cause it are on disk.
#[derive(Debug, Clone, Copy)]
pub(super) enum IndexChange {
    Put(u64, EntryLocation),
    Last(Option<u64>),
    Purged(u64),
}

/// The locations of all entries, which are contiguous, and the files of all segments.
#[derive(Default)]
pub(super) struct Index {
    /// The index of the first entry, if there is one.
    first: u64,
    locations: VecDeque<EntryLocation>,
    files: BTreeMap<u64, Segment>,
}

impl Index {
    /// The indexes of the first and the last entry.
    pub(super) fn bounds(&self) -> Option<(u64, u64)> {
        Some((self.first, self.first + (self.locations.len() as u64).checked_sub(1)?))
    }

    pub(super) fn add_file(&mut self, segment: Segment) {
        self.files.insert(segment.number, segment);
    }

    pub(super) fn apply(&mut self, change: IndexChange) {
        match change {
            IndexChange::Put(index, location) => {
                if self.locations.is_empty() {
                    self.first = index;
                }
                self.locations.push_back(location);
            }
            IndexChange::Last(last) => {
                let kept = last.map_or(0, |last| (last + 1).saturating_sub(self.first));
                self.locations.truncate(kept as usize);
            }
            IndexChange::Purged(last_removed) => {
                let removed = (last_removed + 1).saturating_sub(self.first).min(self.locations.len() as u64);
                self.locations.drain(..removed as usize);
                self.first += removed;
            }
        }
    }

    /// Forgets the segments before `active` that contain no entries of the log, and returns their numbers.
    /// The remaining segments are contiguous.
    pub(super) fn retire(&mut self, active: u64) -> Vec<u64> {
        let oldest = self.locations.front().map_or(active, |location| location.segment);
        if self.files.keys().next().is_none_or(|first| *first >= oldest) {
            return Vec::new();
        }
        let kept = self.files.split_off(&oldest);
        std::mem::replace(&mut self.files, kept).into_keys().collect()
    }

    /// Total size of the segments from the one that contains entry `index`, bytes.
    pub(super) fn bytes_from(&self, index: u64) -> u64 {
        let location = self.locations.get(index.saturating_sub(self.first) as usize);
        let segments = location.into_iter().flat_map(|location| self.files.range(location.segment..));
        segments.map(|(_, segment)| segment.length).sum()
    }

    /// The first entry such that all segments from its own on have at most `bytes` in total.
    pub(super) fn first_within(&self, bytes: u64) -> u64 {
        let mut left = bytes;
        let within = self.files.iter().rev().take_while(|(_, segment)| {
            let fits = segment.length <= left;
            left = left.saturating_sub(segment.length);
            fits
        });
        let oldest = within.last().map_or(u64::MAX, |(number, _)| *number);
        self.first + self.locations.partition_point(|location| location.segment < oldest) as u64
    }

    /// Everything that is needed to read the entries in `from..until`.
    pub(super) fn find(&self, from: u64, until: u64) -> Vec<StoredEntry> {
        let Some((first, last)) = self.bounds() else { return Vec::new() };
        let range = from.max(first)..until.min(last + 1);
        let stored = |index: u64| {
            let location = self.locations[(index - self.first) as usize];
            Some(StoredEntry { index, location, file: self.files.get(&location.segment)?.file.clone() })
        };
        range.filter_map(stored).collect()
    }
}

/// An entry in a segment file.
pub(super) struct StoredEntry {
    index: u64,
    location: EntryLocation,
    file: Arc<dyn SegmentFile>,
}

impl StoredEntry {
    /// Reads and checks the entry. `bytes` is a buffer; the result is the encoded entry within it.
    pub(super) fn read<'b>(&self, bytes: &'b mut Vec<u8>) -> Result<&'b [u8], LogError> {
        let EntryLocation { segment, span } = self.location;
        // The length can be trusted: it was written by this process, or checked against the file.
        bytes.resize(span.length as usize, 0);
        self.file.read_at(bytes, u64::from(span.at))?;
        let (index, entry) = batch::entry(bytes, segment, span.at as usize)?;
        match index == self.index {
            true => Ok(entry),
            false => Err(self.senseless(format!("entry {index} in place of entry {}", self.index))),
        }
    }

    /// The error for an entry that has a correct checksum but invalid content.
    pub(super) fn senseless(&self, reason: String) -> LogError {
        let EntryLocation { segment, span } = self.location;
        Damage::Sense { segment, at: span.at as usize, reason }.into()
    }
}
