//! A file system in memory that can lose power. Then each unsynced change is kept, lost or torn, independently of the
//! others. Changes are writes, and created, renamed and deleted files. It can also hang, fail, be full, and flip bits.

mod change;
mod content;

use std::{
    collections::BTreeMap,
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::io::Errno;
use tokio::time::Instant;

use self::{
    change::{Fate, Pending},
    content::{Bytes, Content, Write},
};
use super::{
    SegmentFile,
    file_system::{FileSystem, Lock, StoredFile},
};
use crate::executor;

/// One in this many syncs takes [`HICCUP`] times as long.
const HICCUPS: u32 = 256;
const HICCUP: u32 = 20;

/// A file system in memory. Clones share state.
#[derive(Debug, Clone)]
pub struct SimulatedFiles(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    names: Mutex<Names>,
    random: Mutex<ChaCha8Rng>,
    /// How long a sync takes on average.
    sync: Duration,
    /// Whether no file can grow.
    full: AtomicBool,
    trouble: Mutex<Option<DiskTrouble>>,
    /// Whether it has failed since the node was started.
    has_failed: AtomicBool,
}

/// The entries of the file system, by path.
#[derive(Debug, Default)]
struct Names {
    now: BTreeMap<PathBuf, Entry>,
    /// The state on the disk, without `changes`.
    durable: BTreeMap<PathBuf, Entry>,
    changes: Vec<Pending<Renaming>>,
}

/// The new entries of some paths; `None` for deleted ones. They change together or not at all.
type Renaming = Vec<(PathBuf, Option<Entry>)>;

#[derive(Debug, Clone)]
enum Entry {
    Folder,
    File(Arc<Mutex<Content>>),
}

impl SimulatedFiles {
    /// An empty file system whose syncs take about this long. The seed decides how long exactly, and what survives a
    /// loss of power.
    pub fn new(seed: u64, sync: Duration) -> Self {
        Self(Arc::new(Shared {
            names: Mutex::default(),
            random: Mutex::new(ChaCha8Rng::seed_from_u64(seed)),
            sync,
            full: AtomicBool::new(false),
            has_failed: AtomicBool::new(false),
            trouble: Mutex::default(),
        }))
    }

    /// Fills the disk, or frees the space again.
    pub fn fill(&self, full: bool) {
        self.0.full.store(full, Ordering::Relaxed);
    }

    /// Makes writes and syncs hang or fail from now on. `None` heals the disk.
    pub fn disturb(&self, trouble: Option<DiskTrouble>) {
        *self.0.trouble.lock() = trouble;
    }

    /// Whether a write or a sync has failed or found the disk full, or a bit was flipped, since [`begin`](Self::begin).
    pub fn has_failed(&self) -> bool {
        self.0.has_failed.load(Ordering::Relaxed)
    }

    /// Flips a bit of the data, like an ageing disk. Returns the file and the byte; `None` if there is no data.
    pub fn flip_bit(&self) -> Option<(PathBuf, usize)> {
        self.0.has_failed.store(true, Ordering::Relaxed);
        let names = self.0.names.lock();
        let files = names.now.iter().filter_map(|(path, entry)| match entry {
            Entry::File(content) => Some((path, content)),
            Entry::Folder => None,
        });
        let written = |content: &Mutex<Content>| content.lock().now.bytes.len();
        let total: usize = files.clone().map(|(_, content)| written(content)).sum();
        if total == 0 {
            return None;
        }
        let mut random = self.0.random.lock();
        let mut at = random.random_range(0..total);
        for (path, content) in files {
            let length = written(content);
            if at < length {
                content.lock().flip(at, random.random_range(0..u8::BITS));
                return Some((path.clone(), at));
            }
            at -= length;
        }
        None
    }

    /// Must be called when another process begins to use the disk, because its clock differs.
    pub fn begin(&self) {
        self.0.has_failed.store(false, Ordering::Relaxed);
        let (mut names, now) = (self.0.names.lock(), executor::now());
        names.changes.iter_mut().for_each(|pending| pending.begin(now));
        for entry in names.now.values().chain(names.durable.values()) {
            if let Entry::File(content) = entry {
                content.lock().begin(now);
            }
        }
    }

    /// The disk after a loss of power at this time. It is a copy, so open files of the old one do not change it.
    #[must_use]
    pub fn lose_power(&self, at: Instant) -> Self {
        let names = self.0.names.lock();
        let random = &mut *self.0.random.lock();
        let fate = Fate::draw(random);
        let mut left = names.durable.clone();
        // Work that has slept may be ahead of the clock.
        for pending in names.changes.iter().filter(|pending| pending.made <= at) {
            // A change of names is never torn.
            if pending.is_durable(at) || !matches!(fate.of_one(random), Fate::Lost) {
                apply(&mut left, pending.change.clone());
            }
        }
        // If a folder is lost, so is its content.
        let is_there = |folder: &Path| is_root(folder) || left.contains_key(folder);
        let reached = left.iter().filter(|(path, _)| path.ancestors().skip(1).all(is_there));
        let left = reached.map(|(path, entry)| (path.clone(), entry.lose_power(at, fate, random))).collect();
        self.with(left, random)
    }

    /// The same disk, but empty.
    #[must_use]
    pub fn wiped(&self) -> Self {
        self.with(BTreeMap::new(), &mut self.0.random.lock())
    }

    fn with(&self, names: BTreeMap<PathBuf, Entry>, random: &mut ChaCha8Rng) -> Self {
        let names = Names { now: names.clone(), durable: names, changes: Vec::new() };
        Self(Arc::new(Shared {
            names: Mutex::new(names),
            random: Mutex::new(ChaCha8Rng::from_rng(random)),
            sync: self.0.sync,
            full: AtomicBool::new(self.0.full.load(Ordering::Relaxed)),
            trouble: Mutex::new(*self.0.trouble.lock()),
            has_failed: AtomicBool::new(false),
        }))
    }

    fn meet_trouble(&self) -> io::Result<()> {
        let trouble = *self.0.trouble.lock();
        meet(trouble, &self.0.random).map_err(|error| self.fail(error))
    }

    fn fail(&self, error: io::Error) -> io::Error {
        self.0.has_failed.store(true, Ordering::Relaxed);
        error
    }

    /// Sleeps for the duration of a sync, and returns the time at which it ends.
    fn sync(&self) -> Instant {
        let mut random = self.0.random.lock();
        let hiccup = if random.random_ratio(1, HICCUPS) { HICCUP } else { 1 };
        let takes = self.0.sync.mul_f64(random.random_range(0.5..1.5)) * hiccup;
        drop(random);
        let end = executor::now() + takes;
        executor::sleep(takes);
        end
    }

    fn change(&self, change: Renaming) {
        let mut names = self.0.names.lock();
        apply(&mut names.now, change.clone());
        names.changes.push(Pending::new(change));
    }

    fn handle(&self, content: Arc<Mutex<Content>>) -> Arc<dyn StoredFile> {
        Arc::new(Handle { files: self.clone(), content })
    }
}

impl Entry {
    fn lose_power(&self, at: Instant, fate: Fate, random: &mut ChaCha8Rng) -> Self {
        match self {
            Self::Folder => Self::Folder,
            Self::File(content) => {
                let left = content.lock().lose_power(at, fate, random);
                Self::File(Arc::new(Mutex::new(Content::at_rest(left))))
            }
        }
    }
}

fn is_root(path: &Path) -> bool {
    path.parent().is_none()
}

fn apply(names: &mut BTreeMap<PathBuf, Entry>, change: Renaming) {
    for (path, entry) in change {
        match entry {
            Some(entry) => drop(names.insert(path, entry)),
            None => drop(names.remove(&path)),
        }
    }
}

impl FileSystem for SimulatedFiles {
    fn create_folder(&self, path: &Path) -> io::Result<()> {
        let above: Vec<_> = path.ancestors().filter(|folder| !is_root(folder)).collect();
        for folder in above.into_iter().rev() {
            if !self.0.names.lock().now.contains_key(folder) {
                self.change(vec![(folder.to_owned(), Some(Entry::Folder))]);
            }
        }
        Ok(())
    }

    fn lock(&self, _: &Path) -> io::Result<Lock> {
        Ok(Lock::UNSHARED)
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>> {
        let names = self.0.names.lock();
        let inside = names.now.keys().filter(|path| path.parent() == Some(folder));
        Ok(inside.filter_map(|path| path.file_name().map(ToOwned::to_owned)).collect())
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn StoredFile>> {
        match self.0.names.lock().now.get(path) {
            Some(Entry::File(content)) => Ok(self.handle(content.clone())),
            Some(Entry::Folder) => Err(io::ErrorKind::IsADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn StoredFile>> {
        let content = Arc::<Mutex<Content>>::default();
        self.change(vec![(path.to_owned(), Some(Entry::File(content.clone())))]);
        Ok(self.handle(content))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let entry = self.0.names.lock().now.get(from).cloned().ok_or(io::ErrorKind::NotFound)?;
        self.change(vec![(from.to_owned(), None), (to.to_owned(), Some(entry))]);
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        if !self.0.names.lock().now.contains_key(path) {
            return Err(io::ErrorKind::NotFound.into());
        }
        self.change(vec![(path.to_owned(), None)]);
        Ok(())
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        self.meet_trouble()?;
        let end = self.sync();
        let mut names = self.0.names.lock();
        let Names { durable, changes, .. } = &mut *names;
        let settled = changes.iter().take_while(|pending| pending.is_settled()).count();
        changes.drain(..settled).for_each(|pending| apply(durable, pending.change));
        for pending in changes.iter_mut().filter(|pending| pending.synced.is_none()) {
            if pending.change.iter().any(|(path, _)| path.parent() == Some(folder)) {
                pending.synced = Some(end);
            }
        }
        Ok(())
    }
}

/// An open file.
struct Handle {
    files: SimulatedFiles,
    content: Arc<Mutex<Content>>,
}

impl Handle {
    fn room_for(&self, end: usize) -> io::Result<()> {
        match self.files.0.full.load(Ordering::Relaxed) && end > self.content.lock().now.length {
            true => Err(self.files.fail(io::ErrorKind::StorageFull.into())),
            false => Ok(()),
        }
    }
}

impl SegmentFile for Handle {
    fn length(&self) -> io::Result<u64> {
        Ok(self.content.lock().now.length as u64)
    }

    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let Bytes { bytes: stored, length } = &self.content.lock().now;
        let (from, until) = (offset as usize, offset as usize + bytes.len());
        if until > *length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let there = stored.get(from..until.min(stored.len())).unwrap_or_default();
        bytes[..there.len()].copy_from_slice(there);
        bytes[there.len()..].fill(0);
        Ok(())
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.room_for(offset as usize + bytes.len())?;
        self.files.meet_trouble()?;
        self.content.lock().write(Write::Bytes(offset as usize, bytes.to_vec()));
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.files.meet_trouble().inspect_err(|_| self.content.lock().give_up())?;
        let end = self.files.sync();
        self.content.lock().sync(end);
        Ok(())
    }
}

impl StoredFile for Handle {
    fn reserve(&self, length: u64) -> io::Result<()> {
        self.room_for(length as usize)?;
        self.content.lock().write(Write::Length(length as usize));
        Ok(())
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync()
    }
}

#[cfg(test)]
mod tests;

/// One in this many writes and syncs is affected. A log writes and syncs in turn, so if all were affected, no sync
/// would ever fail, because the write before it would have.
const MET: u32 = 2;

/// The trouble of a simulated disk. It affects half of the writes and syncs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskTrouble {
    /// The operation takes this much longer.
    Hangs(Duration),
    /// The operation reports an error.
    Fails,
}

/// Must be called before each write and sync.
fn meet(trouble: Option<DiskTrouble>, random: &Mutex<ChaCha8Rng>) -> io::Result<()> {
    // A healthy disk draws no random number, so that its simulation stays the same.
    let met = trouble.filter(|_| random.lock().random_ratio(1, MET));
    match met {
        Some(DiskTrouble::Hangs(takes)) => {
            // Blocking work happens in one instant, so it would not see the disk being healed. It hangs twice at most.
            let now = Instant::now();
            if executor::now() < now + 2 * takes {
                executor::sleep(takes);
            }
        }
        Some(DiskTrouble::Fails) => return Err(Errno::IO.into()),
        None => {}
    }
    Ok(())
}
