//! The crash model: what is not yet durable, and what a power cut may make of it. It follows ext4 with `data=ordered`.
//!
//! Changes take effect at once, and the model keeps what undoes them. Metadata goes through a journal, of which a crash
//! keeps a prefix. A file's data is divided into epochs, each of which is durable once a journal entry is.

use std::{
    collections::{BTreeMap, VecDeque},
    mem,
    ops::Range,
    time::Duration,
};

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

#[cfg(test)]
mod tests;

pub(super) const SECTOR: usize = 512;
pub(super) const PAGE: u64 = 4096;
/// The default of ext4's `commit`.
const COMMIT: Duration = Duration::from_secs(5);
/// The default of `vm.dirty_expire_centisecs`.
pub(super) const WRITEBACK: Duration = Duration::from_secs(30);
/// More dirty bytes than this are written back early.
const DIRTY_LIMIT: u64 = 256 << 20;

pub(super) type Inode = u64;
/// Earlier contents by page number. Zeros at the end of a page may be left out.
type Pages = BTreeMap<u64, Vec<u8>>;

/// Consecutive changes to a file.
#[derive(Clone, Default)]
struct Epoch {
    began: Duration,
    old_size: u64,
    old_pages: Pages,
    /// The journal's length and the file's size after each write that extended it.
    growth: Vec<(usize, u64)>,
    /// It is durable once this many journal entries are. Until that is set, further writes join it.
    durable_at: Option<usize>,
    /// It is a change of metadata, which cannot tear.
    is_atomic: bool,
}

/// Turns a file into what a crash has left of it.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Rollback {
    pub(super) size: Option<u64>,
    /// By offset. What lies beyond the size does not count.
    pub(super) sectors: BTreeMap<u64, [u8; SECTOR]>,
}

#[derive(Debug, PartialEq)]
pub(super) struct Crash<C> {
    pub(super) files: BTreeMap<Inode, Rollback>,
    /// The lost changes to the namespace, latest first.
    pub(super) undo: Vec<C>,
}

/// `C` is a change to the namespace.
#[derive(Clone)]
pub(super) struct Model<C> {
    now: Duration,
    /// How many entries have left the journal.
    committed: usize,
    journal: VecDeque<(Duration, Vec<C>)>,
    durable: Vec<C>,
    dirty: BTreeMap<Inode, Vec<Epoch>>,
    /// What the disk holds for the pages that a failed sync has marked clean.
    unwritten: BTreeMap<Inode, Pages>,
}

impl<C> Model<C> {
    pub(super) fn new() -> Self {
        Self {
            now: Duration::ZERO,
            committed: 0,
            journal: VecDeque::new(),
            durable: Vec::new(),
            dirty: BTreeMap::new(),
            unwritten: BTreeMap::new(),
        }
    }

    fn length(&self) -> usize {
        self.committed + self.journal.len()
    }

    /// Announces a write to a file of this size. `read` returns the page at an offset.
    pub(super) fn write<E>(
        &mut self,
        file: Inode,
        size: u64,
        range: Range<u64>,
        read: impl Fn(u64) -> Result<Vec<u8>, E>,
    ) -> Result<(), E> {
        let position = self.length();
        let epochs = self.dirty.entry(file).or_default();
        if epochs.last().is_none_or(|epoch| epoch.durable_at.is_some()) {
            epochs.push(Epoch { began: self.now, old_size: size, ..Epoch::default() });
        }
        let last = epochs.len() - 1;
        let epoch = &mut epochs[last];
        for page in range.start / PAGE..range.end.div_ceil(PAGE) {
            if let std::collections::btree_map::Entry::Vacant(slot) = epoch.old_pages.entry(page) {
                slot.insert(match self.unwritten.get_mut(&file).and_then(|pages| pages.remove(&page)) {
                    Some(old) => old,
                    None if page * PAGE < size => read(page * PAGE)?,
                    None => Vec::new(),
                });
            }
        }
        if range.end > size {
            epoch.growth.push((position, range.end));
        }
        Ok(())
    }

    /// Announces a truncation or an allocation, which may change the size, and which discards `range`.
    pub(super) fn reshape<E>(
        &mut self,
        file: Inode,
        size: u64,
        range: Range<u64>,
        read: impl Fn(u64) -> Result<Vec<u8>, E>,
    ) -> Result<(), E> {
        self.order_data(file);
        let range = range.start..range.end.min(size);
        let is_huge = range.end.saturating_sub(range.start) > DIRTY_LIMIT;
        if is_huge {
            self.unwritten.remove(&file);
            self.log(Vec::new());
            self.commit();
            return Ok(());
        }
        let saved = self.write(file, size, if range.is_empty() { 0..0 } else { range }, read);
        if let Some(epoch) = self.last_epoch(file) {
            epoch.is_atomic = true;
        }
        self.flush(file);
        saved
    }

    fn last_epoch(&mut self, file: Inode) -> Option<&mut Epoch> {
        self.dirty.get_mut(&file)?.last_mut()
    }

    /// The file's data reaches the disk before the next journal entry does.
    pub(super) fn order_data(&mut self, file: Inode) {
        let next = self.length() + 1;
        if let Some(epoch) = self.last_epoch(file) {
            epoch.durable_at.get_or_insert(next);
        }
    }

    /// The file's data is on its way, and is durable with the next commit.
    pub(super) fn flush(&mut self, file: Inode) {
        self.order_data(file);
        self.log(Vec::new());
    }

    /// The same for the pages of a range, in a file of this size. Appended pages before them become a hole.
    pub(super) fn flush_range(&mut self, file: Inode, size: u64, range: Range<u64>) {
        let Some(epoch) = self.last_epoch(file).filter(|epoch| epoch.durable_at.is_none()) else { return };
        let pages = range.start / PAGE..range.end.max(range.start).div_ceil(PAGE);
        let pages = Vec::from_iter(epoch.old_pages.range(pages).map(|(page, _)| *page));
        let Some(last) = pages.last() else { return };
        let reached = epoch.old_size.max(size.min((last + 1) * PAGE));
        let flushed = Epoch {
            began: epoch.began,
            old_size: mem::replace(&mut epoch.old_size, reached),
            old_pages: pages.iter().filter_map(|page| epoch.old_pages.remove_entry(page)).collect(),
            growth: epoch.growth.extract_if(.., |(_, size)| *size <= reached).collect(),
            ..Epoch::default()
        };
        let rest = mem::replace(epoch, flushed);
        self.flush(file);
        if !rest.old_pages.is_empty() {
            self.dirty.entry(file).or_default().push(rest);
        }
    }

    /// Adds a journal entry, whose changes are kept or lost together.
    pub(super) fn log(&mut self, changes: Vec<C>) {
        self.journal.push_back((self.now, changes));
    }

    pub(super) fn commit(&mut self) {
        self.commit_first(self.journal.len());
    }

    fn commit_first(&mut self, entries: usize) {
        if entries == 0 {
            return;
        }
        self.durable.extend(self.journal.drain(..entries).flat_map(|(_, changes)| changes));
        self.committed += entries;
        self.dirty.retain(|_, epochs| {
            epochs.retain(|epoch| epoch.durable_at.is_none_or(|at| at > self.committed));
            !epochs.is_empty()
        });
    }

    /// Syncs a file or a folder, and with it the journal.
    pub(super) fn sync(&mut self, inode: Inode) {
        self.dirty.remove(&inode);
        self.commit();
    }

    pub(super) fn sync_all(&mut self) {
        self.dirty.clear();
        self.commit();
    }

    /// Marks the dirty pages clean without writing them. Returns whether there was anything to write.
    pub(super) fn fail_sync(&mut self, inode: Inode) -> bool {
        let had_work = !self.journal.is_empty() || self.dirty.contains_key(&inode);
        self.commit();
        for epoch in self.dirty.remove(&inode).into_iter().flatten() {
            self.unwritten.entry(inode).or_default().extend(epoch.old_pages);
        }
        had_work
    }

    /// The file no longer exists.
    pub(super) fn forget(&mut self, file: Inode) {
        self.dirty.remove(&file);
        self.unwritten.remove(&file);
    }

    /// The changes that have become durable since the last call.
    pub(super) fn take_durable(&mut self) -> Vec<C> {
        mem::take(&mut self.durable)
    }

    /// Does what the kernel does in the background.
    pub(super) fn advance(&mut self, now: Duration) {
        self.now = now;
        let files = self.dirty.len();
        self.dirty.retain(|_, epochs| epochs.iter().all(|epoch| now < epoch.began + WRITEBACK));
        let pages: usize = self.dirty.values().flatten().map(|epoch| epoch.old_pages.len()).sum();
        if pages as u64 * PAGE > DIRTY_LIMIT {
            self.sync_all();
        } else if self.dirty.len() < files {
            // The new sizes cannot overtake earlier metadata.
            self.commit();
        } else {
            self.commit_first(self.journal.partition_point(|(logged, _)| *logged + COMMIT <= now));
        }
    }

    /// Half of all seeds lose all that is not durable, and the others lose parts.
    pub(super) fn crash(&mut self, seed: u64) -> Crash<C> {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let tears = random.random_bool(0.5);
        if tears {
            self.commit_first(random.random_range(0..=self.journal.len()));
        }
        let mut files = BTreeMap::<_, Rollback>::new();
        for (file, pages) in mem::take(&mut self.unwritten) {
            files.entry(file).or_default().restore(&pages, |_| true);
        }
        for (file, epochs) in mem::take(&mut self.dirty) {
            let rollback = files.entry(file).or_default();
            for (index, epoch) in epochs.iter().enumerate().rev() {
                if tears && index == 0 && !epoch.is_atomic {
                    rollback.tear(epoch, self.committed, &mut random);
                } else {
                    rollback.size = Some(epoch.old_size);
                    rollback.restore(&epoch.old_pages, |_| true);
                }
            }
        }
        Crash { files, undo: self.journal.drain(..).flat_map(|(_, changes)| changes).rev().collect() }
    }
}

impl Rollback {
    fn restore(&mut self, pages: &Pages, mut is_lost: impl FnMut(u64) -> bool) {
        for (page, old) in pages {
            let mut parts = old.chunks(SECTOR);
            for offset in (page * PAGE..(page + 1) * PAGE).step_by(SECTOR) {
                let part = parts.next().unwrap_or_default();
                if is_lost(offset) {
                    let mut sector = [0; SECTOR];
                    sector[..part.len()].copy_from_slice(part);
                    self.sectors.insert(offset, sector);
                }
            }
        }
    }

    fn tear(&mut self, epoch: &Epoch, committed: usize, random: &mut ChaCha8Rng) {
        // A size is metadata, so it cannot overtake a lost journal entry.
        let possible = epoch.growth.partition_point(|(position, _)| *position <= committed);
        let reached = epoch.growth[..random.random_range(0..=possible)].last();
        let mut size = reached.map_or(epoch.old_size, |(_, size)| *size);
        if random.random_bool(0.5) {
            // Writeback has stopped in the middle of a write.
            size = epoch.old_size.max(random.random_range(epoch.old_size..=size) / PAGE * PAGE);
        }
        // Nor is it ever ahead of its data.
        let appended = if size > epoch.old_size { epoch.old_size / PAGE * PAGE } else { u64::MAX };
        self.size = Some(size);
        self.restore(&epoch.old_pages, |offset| offset < appended && random.random_bool(0.5));
    }
}
