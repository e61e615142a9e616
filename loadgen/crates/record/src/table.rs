//! Lists that may be too long for memory. The same code reads a short one from memory, and a long one from a temporary
//! file.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, binary_heap::PeekMut},
    fs::File,
    ops::Range,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    slice,
};

use loadgen_scenario::Scenario;

use crate::{Manifest, file, statistics::Precision};

/// A run with more operations is long.
const LONG_RUN: u64 = 1_000_000;
/// The least that an operation takes in a history, bytes.
const OPERATION_BYTES: u64 = 32;
/// This many rows are written and read at a time.
pub const BLOCK: usize = 1 << 10;
/// This many rows are sorted in memory at a time.
const SORTED_AT_ONCE: usize = 1 << 19;

/// Where the evaluation of a run keeps what grows with the number of operations.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Storage {
    /// In memory.
    #[default]
    Memory,
    /// In unnamed files in this folder, or in that for temporary files if it is read-only.
    Disk(PathBuf),
}

impl Storage {
    /// The disk for a long run without history checks, and memory for all others.
    pub fn for_run(folder: &Path, scenario: &Scenario, manifest: &Manifest) -> Self {
        let operations = match &manifest.history {
            Some(history) => history.whole.records / 2,
            // A run that was killed has neither counted nor merged its records.
            None => {
                let parts = (1..=manifest.generators).map(|part| format!("{}/g{part}", file::PARTS));
                let histories =
                    parts.chain([String::new()]).map(|part| folder.join(part).join(file::HISTORY));
                let sizes = histories.filter_map(|path| path.metadata().ok()).map(|file| file.len());
                sizes.fold(0, u64::saturating_add) / OPERATION_BYTES
            }
        };
        let is_long = operations > LONG_RUN && !scenario.checks_history();
        if is_long { Self::Disk(folder.to_owned()) } else { Self::Memory }
    }

    /// How latencies are collected.
    pub fn precision(&self) -> Precision {
        match self {
            Self::Memory => Precision::Exact,
            Self::Disk(_) => Precision::ThreeDigits,
        }
    }
}

/// A value with an encoding of fixed size.
pub trait Row: Copy {
    /// The size of the encoding, bytes.
    const SIZE: usize;

    /// Writes [`Self::SIZE`] bytes.
    fn encode(&self, bytes: &mut [u8]);

    /// Reads what [`Self::encode`] has written.
    fn decode(bytes: &[u8]) -> Self;
}

/// A row with an order.
pub trait Ordered: Row {
    /// What rows are sorted by.
    fn key(&self) -> i64;
}

impl Row for f64 {
    const SIZE: usize = 8;

    #[inline]
    fn encode(&self, bytes: &mut [u8]) {
        bytes[..8].copy_from_slice(&self.to_le_bytes());
    }

    #[inline]
    fn decode(bytes: &[u8]) -> Self {
        Self::from_le_bytes(bytes.first_chunk().copied().unwrap_or_default())
    }
}

impl Ordered for f64 {
    /// The order of `total_cmp`.
    #[inline]
    fn key(&self) -> i64 {
        let bits = self.to_bits() as i64;
        if bits < 0 { bits ^ i64::MAX } else { bits }
    }
}

/// A list to which rows are appended. Those that the disk does not take stay in memory.
#[derive(Debug)]
pub struct Table<T> {
    file: Option<File>,
    /// The last row of each block in the file.
    index: Vec<T>,
    /// The rows after those in the file.
    tail: Vec<T>,
}

impl<T: Row> Table<T> {
    /// An empty table.
    pub fn new(storage: &Storage) -> Self {
        let file = match storage {
            Storage::Memory => None,
            // The folder for temporary files is often in memory itself.
            Storage::Disk(folder) => tempfile::tempfile_in(folder).or_else(|_| tempfile::tempfile()).ok(),
        };
        Self { file, index: Vec::new(), tail: Vec::new() }
    }

    /// A table with these rows.
    pub fn of(storage: &Storage, rows: impl IntoIterator<Item = T>) -> Self {
        let mut table = Self::new(storage);
        rows.into_iter().for_each(|row| table.push(row));
        table
    }

    /// Appends a row.
    #[inline]
    pub fn push(&mut self, row: T) {
        self.tail.push(row);
        if self.tail.len() == BLOCK {
            self.spill();
        }
    }

    fn spill(&mut self) {
        let Some(file) = &self.file else { return };
        let mut bytes = vec![0; BLOCK * T::SIZE];
        for (row, bytes) in self.tail.iter().zip(bytes.chunks_exact_mut(T::SIZE)) {
            row.encode(bytes);
        }
        if file.write_all_at(&bytes, (self.index.len() * bytes.len()) as u64).is_ok() {
            self.index.push(self.tail[BLOCK - 1]);
            self.tail.clear();
        }
    }

    /// All rows.
    pub fn rows(&self) -> Rows<'_, T> {
        let end = self.index.len() * BLOCK + self.tail.len();
        Rows { file: self.file.as_ref(), index: &self.index, tail: &self.tail, start: 0, end }
    }
}

impl<T: Row + PartialEq> PartialEq for Table<T> {
    fn eq(&self, other: &Self) -> bool {
        self.rows().iter().eq(other.rows())
    }
}

/// Consecutive rows of a table or a slice.
#[derive(Debug, Clone, Copy)]
pub struct Rows<'a, T> {
    file: Option<&'a File>,
    index: &'a [T],
    tail: &'a [T],
    start: usize,
    end: usize,
}

impl<'a, T> From<&'a [T]> for Rows<'a, T> {
    fn from(rows: &'a [T]) -> Self {
        Self { file: None, index: &[], tail: rows, start: 0, end: rows.len() }
    }
}

impl<'a, T: Row> Rows<'a, T> {
    /// The number of rows.
    pub fn len(self) -> usize {
        self.end - self.start
    }

    /// Whether there are none.
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// Whether some rows of the table are in a file.
    pub fn is_on_disk(self) -> bool {
        !self.index.is_empty()
    }

    /// The rows in a range, as far as there are any.
    pub fn slice(self, range: Range<usize>) -> Self {
        let start = self.start + range.start.min(self.len());
        let end = self.start + range.end.min(self.len());
        Self { start, end: end.max(start), ..self }
    }

    /// The rows from an index on.
    pub fn skip(self, count: usize) -> Self {
        self.slice(count..usize::MAX)
    }

    /// The row at an index.
    pub fn get(self, place: usize) -> Option<T> {
        self.skip(place).slice(0..1).iter().next()
    }

    /// The last row.
    pub fn last(self) -> Option<T> {
        self.get(self.len().checked_sub(1)?)
    }

    /// As for a slice, but the whole table must be partitioned.
    pub fn partition_point(self, is_before: impl Fn(&T) -> bool) -> usize {
        let block = self.index.partition_point(&is_before);
        let start = block * BLOCK;
        let within = if block == self.index.len() {
            self.tail.partition_point(is_before)
        } else {
            Self { start, end: start + BLOCK, ..self }.iter().take_while(is_before).count()
        };
        (start + within).clamp(self.start, self.end) - self.start
    }

    /// The rows in order.
    pub fn iter(self) -> Iter<'a, T> {
        let stored = self.index.len() * BLOCK;
        Iter {
            file: self.file,
            unread: self.start.min(stored)..self.end.min(stored),
            block: Vec::new(),
            offset: 0,
            tail: self.tail[self.start.saturating_sub(stored)..self.end.saturating_sub(stored)].iter(),
        }
    }

    /// The rows from the last to the first.
    pub fn reversed(self) -> impl Iterator<Item = T> {
        let blocks = (0..self.len()).step_by(BLOCK).rev().map(move |start| self.slice(start..start + BLOCK));
        blocks.flat_map(|block| Vec::from_iter(block).into_iter().rev())
    }
}

impl<'a, T: Row> IntoIterator for Rows<'a, T> {
    type Item = T;
    type IntoIter = Iter<'a, T>;

    fn into_iter(self) -> Iter<'a, T> {
        self.iter()
    }
}

/// Reads rows in order.
#[derive(Debug, Clone)]
pub struct Iter<'a, T> {
    file: Option<&'a File>,
    /// The rows in the file that come after `block`.
    unread: Range<usize>,
    block: Vec<u8>,
    /// Where the next row begins in `block`.
    offset: usize,
    tail: slice::Iter<'a, T>,
}

impl<T: Row> Iter<'_, T> {
    #[cold]
    fn read_block(&mut self, file: &File) {
        let count = self.unread.len().min(BLOCK);
        self.block.resize(count * T::SIZE, 0);
        // The file has no name, so only a broken disk can fail here.
        file.read_exact_at(&mut self.block, (self.unread.start * T::SIZE) as u64)
            .expect("a temporary file can be read back");
        self.unread.start += count;
        self.offset = 0;
    }
}

impl<T: Row> Iterator for Iter<'_, T> {
    type Item = T;

    #[inline]
    fn next(&mut self) -> Option<T> {
        if self.offset == self.block.len() {
            match self.file {
                Some(file) if self.unread.start < self.unread.end => self.read_block(file),
                _ => return self.tail.next().copied(),
            }
        }
        self.offset += T::SIZE;
        Some(T::decode(&self.block[self.offset - T::SIZE..self.offset]))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let count = (self.block.len() - self.offset) / T::SIZE + self.unread.len() + self.tail.len();
        (count, Some(count))
    }
}

/// An external merge sort. Rows that come almost in order need no merge.
#[derive(Debug)]
pub struct Sorter<T> {
    storage: Storage,
    /// How many rows may be unsorted.
    capacity: usize,
    unsorted: Vec<T>,
    /// Sorted runs, one after the other.
    runs: Table<T>,
    /// Where each run begins, and its first key.
    starts: Vec<(usize, i64)>,
}

impl<T: Ordered> Sorter<T> {
    /// A sorter without rows.
    pub fn new(storage: &Storage) -> Self {
        Self {
            storage: storage.clone(),
            capacity: if *storage == Storage::Memory { usize::MAX } else { SORTED_AT_ONCE },
            unsorted: Vec::new(),
            runs: Table::new(storage),
            starts: Vec::new(),
        }
    }

    /// Adds a row.
    #[inline]
    pub fn push(&mut self, row: T) {
        self.unsorted.push(row);
        if self.unsorted.len() == self.capacity {
            // Rows that are yet to come may belong among the last ones.
            self.write(self.capacity / 4 * 3);
        }
    }

    /// Moves the first `count` rows to the last run if they continue it, and otherwise to a new one.
    fn write(&mut self, count: usize) {
        self.unsorted.sort_unstable_by_key(T::key);
        let Some(first) = self.unsorted.first().map(T::key) else { return };
        let written = self.runs.rows();
        if written.last().is_none_or(|last| last.key() > first) {
            self.starts.push((written.len(), first));
        }
        self.unsorted.drain(..count).for_each(|row| self.runs.push(row));
    }

    /// All rows in order.
    pub fn finish(mut self) -> Table<T> {
        if self.storage == Storage::Memory {
            self.unsorted.sort_unstable_by_key(T::key);
            return Table { tail: self.unsorted, ..self.runs };
        }
        self.write(self.unsorted.len());
        if self.starts.len() <= 1 {
            return self.runs;
        }
        let all = self.runs.rows();
        let ends = self.starts.iter().skip(1).map(|start| start.0).chain([all.len()]);
        let runs = self.starts.iter().zip(ends).map(|(start, end)| all.slice(start.0..end).iter().peekable());
        // A run only has a buffer from its first row to its last, and few overlap.
        let mut runs: Vec<_> = runs.collect();
        let mut heads: BinaryHeap<_> =
            self.starts.iter().enumerate().map(|(run, start)| Reverse((start.1, run))).collect();
        let mut merged = Table::new(&self.storage);
        while let Some(mut head) = heads.peek_mut() {
            let run = &mut runs[head.0.1];
            if let Some(row) = run.next() {
                merged.push(row);
            }
            if let Some(next) = run.peek() {
                head.0.0 = next.key();
            } else {
                *run = all.slice(0..0).iter().peekable();
                PeekMut::pop(head);
            }
        }
        merged
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn disk() -> Storage {
        Storage::Disk(std::env::temp_dir())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn rows_on_disk_read_like_a_slice(count in 0..4 * BLOCK, from in 0..3 * BLOCK, length in 0..3 * BLOCK) {
            let all: Vec<f64> = (0..count).map(|place| (place / 3) as f64).collect();
            let table = Table::of(&disk(), all.clone());
            prop_assert!(table.tail.len() < BLOCK);
            let rows = table.rows().slice(from..from + length);
            let slice = &all[from.min(count)..(from + length).min(count)];
            prop_assert!(rows.iter().eq(slice.iter().copied()));
            prop_assert!(rows.reversed().eq(slice.iter().rev().copied()));
            prop_assert_eq!((rows.last(), rows.get(700)), (slice.last().copied(), slice.get(700).copied()));
            for bound in [0.0, 341.0, 342.0, 700.0, 1e9] {
                prop_assert_eq!(rows.partition_point(|row| *row < bound), slice.partition_point(|row| *row < bound));
            }
        }

        #[test]
        fn rows_are_sorted_however_far_they_are_from_their_place(
            noise in proptest::collection::vec(-1.0..1.0_f64, 0..3 * BLOCK),
            distance in prop_oneof![Just(3.0), Just(200.0), Just(1e6)],
        ) {
            let mut all: Vec<f64> = (0..).zip(noise).map(|(place, noise)| f64::from(place) + noise * distance).collect();
            let mut sorter = Sorter { capacity: 100, ..Sorter::new(&disk()) };
            all.iter().for_each(|row| sorter.push(*row));
            all.sort_by(f64::total_cmp);
            prop_assert!(sorter.finish().rows().iter().eq(all));
        }
    }

    #[test]
    fn rows_that_the_disk_refuses_stay_in_memory() {
        let mut table = Table::of(&disk(), (0..1500).map(f64::from));
        let read_only = tempfile::NamedTempFile::new().unwrap();
        std::io::copy(table.file.as_mut().unwrap(), &mut read_only.as_file()).unwrap();
        table.file = Some(File::open(read_only.path()).unwrap());
        (1500..4000).for_each(|row| table.push(row.into()));
        assert_eq!(table.index.len(), 1);
        assert!(table.rows().iter().eq((0..4000).map(f64::from)));
    }
}
