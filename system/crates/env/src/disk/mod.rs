//! The storage of a node. Tests can use a disk that is in memory, slow, hangs, fails, or loses what was not
//! synced.

mod file_system;
mod folder;
mod memory;
mod simulated;
mod slow;

use std::{io, sync::Arc};

pub use self::{
    file_system::{FileSystem, Lock, StoredFile},
    folder::Folder,
    memory::{Crash, Memory},
    simulated::{DiskTrouble, SimulatedFiles},
    slow::{Hang, SlowDisk},
};

/// The disk of a node.
pub trait Disk: Send + Sync {
    /// Opens the log. Only one node at a time can do this; dropping the result releases it.
    ///
    /// # Errors
    /// If it is in use or cannot be opened. [`io::ErrorKind::InvalidData`] if it contains something else.
    fn open_log(&self) -> io::Result<Arc<dyn Segments>>;

    /// Starts a new snapshot. The current one stays until the new one is committed.
    ///
    /// # Errors
    /// If its file cannot be created.
    fn create_snapshot(&self) -> io::Result<Box<dyn NewSnapshot>>;

    /// Opens the current snapshot, if there is one.
    ///
    /// # Errors
    /// If it cannot be opened.
    fn open_snapshot(&self) -> io::Result<Option<Arc<dyn SnapshotFile>>>;
}

/// A snapshot that is being written. It is deleted if it is dropped, or the node ends, before it is
/// committed.
pub trait NewSnapshot: Send {
    /// Appends bytes.
    ///
    /// # Errors
    /// If there is no space, or the system reports an error.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Syncs everything that was written.
    ///
    /// # Errors
    /// If the disk fails or is full.
    fn sync(&mut self) -> io::Result<()>;

    /// Atomically and permanently replaces the current snapshot. Call [`sync`](Self::sync) first.
    ///
    /// # Errors
    /// If the disk fails. The current snapshot is then unchanged, and this can be repeated.
    fn commit(&mut self) -> io::Result<Arc<dyn SnapshotFile>>;
}

/// A committed snapshot. It stays readable after it was replaced.
pub trait SnapshotFile: Send + Sync {
    /// The size of the snapshot, bytes.
    ///
    /// # Errors
    /// If the disk fails.
    fn length(&self) -> io::Result<u64>;

    /// Fills `bytes`, starting at `offset`.
    ///
    /// # Errors
    /// If the file is too short, or the system reports an error.
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;
}

/// The segment files of a log. Each has a number and a fixed length.
pub trait Segments: Send + Sync {
    /// The numbers of all existing segments in ascending order.
    ///
    /// # Errors
    /// If their folder cannot be read.
    fn list(&self) -> io::Result<Vec<u64>>;

    /// Opens an existing segment.
    ///
    /// # Errors
    /// If there is no such segment, or the disk fails.
    fn open(&self, number: u64) -> io::Result<Arc<dyn SegmentFile>>;

    /// Atomically and permanently creates a segment of `length` bytes, which contains `head` followed by
    /// zeros. It replaces an existing one with this number.
    ///
    /// # Errors
    /// If there is no space, or the system reports an error.
    fn create(&self, number: u64, head: &[u8], length: u64) -> io::Result<Arc<dyn SegmentFile>>;

    /// Deletes a segment. It may be back after a loss of power. An open segment stays readable.
    ///
    /// # Errors
    /// If there is no such segment, or the disk fails.
    fn remove(&self, number: u64) -> io::Result<()>;

    /// The length of new segments, if this disk uses shorter ones than usual.
    fn short(&self) -> Option<ShortSegments> {
        None
    }
}

/// The length of segments that a few entries can fill. Only simulations use them, so that the log begins,
/// continues and deletes segments even in a run of a few seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShortSegments(u64);

impl ShortSegments {
    /// The minimum length, bytes.
    pub const SHORTEST: u64 = 1 << 10;

    /// Segments of this many bytes, but at least [`SHORTEST`](Self::SHORTEST).
    pub fn of(bytes: u64) -> Self {
        Self(bytes.max(Self::SHORTEST))
    }

    /// The length of each, bytes.
    pub fn bytes(self) -> u64 {
        self.0
    }
}

/// A segment file.
pub trait SegmentFile: Send + Sync {
    /// The size of the file, bytes.
    ///
    /// # Errors
    /// If the disk fails.
    fn length(&self) -> io::Result<u64>;

    /// Fills `bytes`, starting at `offset`.
    ///
    /// # Errors
    /// If the file is too short, or the system reports an error.
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes `bytes` at `offset`, without extending the file.
    ///
    /// # Errors
    /// If the disk fails or is full.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Syncs everything that was written.
    ///
    /// # Errors
    /// If the disk fails. It is then unknown what was written since the last sync.
    fn sync(&self) -> io::Result<()>;
}
