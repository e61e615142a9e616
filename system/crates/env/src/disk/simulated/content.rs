//! What a file contains: now, on the disk, and after the power has failed.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;

use super::change::{Fate, Pending};

/// The unit that a disk writes atomically, bytes.
pub(super) const SECTOR: usize = 512;

#[derive(Debug, Default)]
pub(super) struct Content {
    pub(super) now: Bytes,
    /// The content on the disk, without `writes`.
    durable: Bytes,
    writes: Vec<Pending<Write>>,
}

#[derive(Debug)]
pub(super) enum Write {
    Bytes(usize, Vec<u8>),
    Length(usize),
}

/// The bytes of a file, without the zeros at its end.
#[derive(Debug, Clone, Default)]
pub(super) struct Bytes {
    pub(super) bytes: Vec<u8>,
    pub(super) length: usize,
}

impl Bytes {
    fn write(&mut self, write: &Write) {
        match write {
            Write::Bytes(at, bytes) => self.put(*at, bytes),
            Write::Length(length) => self.length = self.length.max(*length),
        }
    }

    fn put(&mut self, at: usize, bytes: &[u8]) {
        let end = at + bytes.len();
        if self.bytes.len() < end {
            self.bytes.resize(end, 0);
        }
        self.bytes[at..end].copy_from_slice(bytes);
        self.length = self.length.max(end);
    }
}

impl Content {
    /// A file whose content is completely on the disk.
    pub(super) fn at_rest(bytes: Bytes) -> Self {
        Self { now: bytes.clone(), durable: bytes, writes: Vec::new() }
    }

    /// Continues with another clock, which shows this time.
    pub(super) fn begin(&mut self, now: Instant) {
        self.writes.iter_mut().for_each(|write| write.begin(now));
    }

    pub(super) fn write(&mut self, change: Write) {
        self.now.write(&change);
        self.writes.push(Pending::new(change));
    }

    /// Records a sync: all writes so far will be on the disk at `end`.
    pub(super) fn sync(&mut self, end: Instant) {
        let settled = self.writes.iter().take_while(|write| write.is_settled()).count();
        self.writes.drain(..settled).for_each(|write| self.durable.write(&write.change));
        self.writes.iter_mut().for_each(|write| write.synced = write.synced.or(Some(end)));
    }

    /// A sync has failed. As with Linux, what it should have written can still be read, and no later sync writes it.
    pub(super) fn give_up(&mut self) {
        self.writes.retain(|write| write.synced.is_some());
    }

    /// Flips a bit of a byte, whether it is on the disk yet or not.
    pub(super) fn flip(&mut self, at: usize, bit: u32) {
        let mask: u8 = 1 << bit;
        let pending = self.writes.iter_mut().filter_map(|write| match &mut write.change {
            Write::Bytes(from, bytes) => bytes.get_mut(at.checked_sub(*from)?),
            Write::Length(_) => None,
        });
        let stored = [&mut self.now, &mut self.durable].into_iter().filter_map(|all| all.bytes.get_mut(at));
        stored.chain(pending).for_each(|byte| *byte ^= mask);
    }

    pub(super) fn lose_power(&self, at: Instant, fate: Fate, random: &mut ChaCha8Rng) -> Bytes {
        let mut left = self.durable.clone();
        for write in self.writes.iter().filter(|write| write.made <= at) {
            let kept = if write.is_durable(at) { Fate::Kept } else { fate.of_one(random) };
            match (kept, &write.change) {
                (Fate::Lost, _) => {}
                (Fate::Mixed, Write::Bytes(at, bytes)) => {
                    // Torn: each sector is kept or lost independently.
                    let mut from = 0;
                    while from < bytes.len() {
                        let until = bytes.len().min(((at + from) / SECTOR + 1) * SECTOR - at);
                        if random.random() {
                            left.put(at + from, &bytes[from..until]);
                        }
                        from = until;
                    }
                }
                (Fate::Kept | Fate::Mixed, change) => left.write(change),
            }
        }
        left
    }
}
