//! A disk in a folder of the file system.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};

use super::{
    Disk, NewSnapshot, SegmentFile, Segments, ShortSegments, SnapshotFile,
    file_system::{FileSystem, Lock, StoredFile, SystemFiles},
};
use crate::executor;

/// The file name of the snapshot.
const SNAPSHOT: &str = "snapshot";
/// The extension of a snapshot that is not committed.
const UNFINISHED: &str = ".tmp";
/// A snapshot is synced after this many bytes.
const SYNCED_AT_ONCE: usize = 8 << 20;
/// The folder of the log.
const LOG: &str = "log";
/// The file that contains the number of the node.
const OWNER: &str = "node";
/// The maximum length of this file, bytes.
const OWNER_LENGTH: u64 = 64;
/// The log file of earlier versions.
const FORMER_LOG: &str = "log.redb";

/// A data folder.
#[derive(Debug, Clone)]
pub struct Folder {
    files: Arc<dyn FileSystem>,
    path: PathBuf,
    /// The node that takes possession of the folder when its log is opened.
    owner: Option<NodeId>,
    short: Option<ShortSegments>,
}

impl Folder {
    /// Uses `path`, which is created if necessary.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create(path: impl Into<PathBuf>) -> io::Result<Self> {
        Self::create_in(Arc::new(SystemFiles), path)
    }

    /// Uses a folder of another file system, which is created if necessary.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create_in(files: Arc<dyn FileSystem>, path: impl Into<PathBuf>) -> io::Result<Self> {
        // It contains names, notes and password hashes.
        let path = path.into();
        files.create_folder(&path)?;
        let folder = Self { files, path, owner: None, short: None };
        if !folder.files.list(&folder.path)?.iter().any(|name| name == LOG) {
            folder.make_permanent();
        }
        Ok(folder)
    }

    /// Makes new segments of the log this short. Only for simulations.
    #[must_use]
    pub fn with_short_segments(self, short: ShortSegments) -> Self {
        Self { short: Some(short), ..self }
    }

    /// Makes the entries of a new folder, and of those above it, permanent. Otherwise, a loss of power could remove the
    /// whole folder, even if the files in it were synced.
    fn make_permanent(&self) {
        for above in self.path.ancestors().skip(1) {
            let above = if above.as_os_str().is_empty() { Path::new(".") } else { above };
            // Syncing a folder requires read access, which some writable folders do not allow.
            if let Err(error) = sync_folder(&*self.files, above, Mutant::UnsyncedFolder) {
                tracing::warn!(%error, folder = %above.display(), "cannot be synced: a loss of power may undo that a folder was created in it");
            }
        }
    }

    /// Assigns the folder to a node. This takes effect when the log is opened, because no other process can
    /// use it then.
    ///
    /// # Errors
    /// If it belongs to another node.
    pub fn of(self, node: NodeId) -> io::Result<Self> {
        self.check(node)?;
        Ok(Self { owner: Some(node), ..self })
    }

    /// Checks that the folder does not belong to another node.
    ///
    /// # Errors
    /// [`io::ErrorKind::AlreadyExists`] if it belongs to another node. Otherwise, if it cannot be read.
    pub fn check(&self, node: NodeId) -> io::Result<bool> {
        match self.owner_on_disk() {
            Ok(owner) if owner.trim() == node.to_string() => Ok(true),
            Ok(owner) => {
                let owner: String = owner.trim().chars().take(20).collect();
                let reason = format!(
                    "it is the folder of node {owner}, and this is node {node}: each node has its own"
                );
                Err(io::Error::new(io::ErrorKind::AlreadyExists, reason))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Records the number of the node. The caller must have opened the log.
    ///
    /// # Errors
    /// If it belongs to another node, or cannot be written.
    pub fn claim(&self, node: NodeId) -> io::Result<()> {
        if self.check(node)? {
            return Ok(());
        }
        let temporary = self.path.join(format!("{OWNER}{UNFINISHED}"));
        let file = self.files.create(&temporary)?;
        file.write_at(format!("{node}\n").as_bytes(), 0)?;
        file.sync_all()?;
        self.files.rename(&temporary, &self.path.join(OWNER))?;
        self.files.sync_folder(&self.path)
    }

    fn owner_on_disk(&self) -> io::Result<String> {
        let file = self.files.open(&self.path.join(OWNER))?;
        let mut owner = vec![0; file.length()?.min(OWNER_LENGTH) as usize];
        file.read_at(&mut owner, 0)?;
        Ok(String::from_utf8_lossy(&owner).into_owned())
    }

    /// Deletes snapshots that were being written or received when the node ended.
    fn remove_unfinished(&self) -> io::Result<()> {
        for name in self.files.list(&self.path)? {
            let unfinished =
                name.to_str().is_some_and(|name| name.starts_with(SNAPSHOT) && name.ends_with(UNFINISHED));
            if unfinished {
                self.files.remove(&self.path.join(name))?;
            }
        }
        Ok(())
    }
}

/// Makes changes in a folder permanent: created, renamed and deleted files. `forgotten` is the planted bug without this.
fn sync_folder(files: &dyn FileSystem, path: &Path, forgotten: Mutant) -> io::Result<()> {
    match is_planted(forgotten) {
        true => Ok(()),
        false => files.sync_folder(path),
    }
}

impl Disk for Folder {
    fn open_log(&self) -> io::Result<Arc<dyn Segments>> {
        let lock = self.files.lock(&self.path.join("lock")).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => {
                io::Error::new(io::ErrorKind::ResourceBusy, "the data folder is in use by another node")
            }
            _ => error,
        })?;
        if self.files.list(&self.path)?.iter().any(|name| name == FORMER_LOG) {
            let reason = format!("{FORMER_LOG} is of a format before 5, which this program does not read");
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        if let Some(owner) = self.owner {
            self.claim(owner)?;
        }
        self.remove_unfinished()?;
        let path = self.path.join(LOG);
        self.files.create_folder(&path)?;
        sync_folder(&*self.files, &self.path, Mutant::UnsyncedLogFolder)?;
        Ok(Arc::new(SegmentFolder { files: self.files.clone(), path, short: self.short, _lock: lock }))
    }

    fn create_snapshot(&self) -> io::Result<Box<dyn NewSnapshot>> {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let name = format!("{SNAPSHOT}.{}{UNFINISHED}", COUNT.fetch_add(1, Ordering::Relaxed));
        let temporary = self.path.join(name);
        let file = self.files.create(&temporary)?;
        let (files, folder) = (self.files.clone(), self.path.clone());
        Ok(Box::new(NewFile { files, folder, temporary, file, length: 0, unsynced: 0, committed: false }))
    }

    fn open_snapshot(&self) -> io::Result<Option<Arc<dyn SnapshotFile>>> {
        match self.files.open(&self.path.join(SNAPSHOT)) {
            Ok(file) => Ok(Some(Arc::new(Committed(Some(file))))),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(e),
        }
    }
}

/// A snapshot with a temporary name.
struct NewFile {
    files: Arc<dyn FileSystem>,
    folder: PathBuf,
    temporary: PathBuf,
    file: Arc<dyn StoredFile>,
    /// Number of bytes written.
    length: u64,
    /// How many of them were written since the last sync.
    unsynced: usize,
    committed: bool,
}

impl NewSnapshot for NewFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_at(bytes, self.length)?;
        self.length += bytes.len() as u64;
        self.unsynced += bytes.len();
        // The log is on the same disk, and its syncs must not wait for a whole large snapshot.
        if self.unsynced >= SYNCED_AT_ONCE {
            self.file.sync()?;
            self.unsynced = 0;
        }
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.unsynced = 0;
        self.file.sync_all()
    }

    fn commit(&mut self) -> io::Result<Arc<dyn SnapshotFile>> {
        if !self.committed {
            self.files.rename(&self.temporary, &self.folder.join(SNAPSHOT))?;
            self.committed = true;
        }
        // Makes the rename permanent.
        sync_folder(&*self.files, &self.folder, Mutant::UnsyncedSnapshotName)?;
        Ok(Arc::new(Committed(Some(self.file.clone()))))
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        if !self.committed
            && let Err(error) = self.files.remove(&self.temporary)
        {
            tracing::warn!(%error, file = %self.temporary.display(), "an unfinished snapshot stays until the next start");
        }
    }
}

/// A snapshot that is complete. It has its file until it is dropped.
struct Committed(Option<Arc<dyn SegmentFile>>);

impl Committed {
    fn file(&self) -> io::Result<&dyn SegmentFile> {
        self.0.as_deref().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

/// Closing a replaced snapshot frees its blocks, which waits for the disk. Its last reader may be Raft's thread.
impl Drop for Committed {
    fn drop(&mut self) {
        if !executor::is_simulated() {
            let file = self.0.take();
            // If no thread can be started, this closes it here.
            let _ = executor::spawn_thread("veil-drop", async move { drop(file) });
        }
    }
}

impl SnapshotFile for Committed {
    fn length(&self) -> io::Result<u64> {
        self.file()?.length()
    }

    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file()?.read_at(bytes, offset)
    }
}

/// The folder with the segments, and the lock that keeps other processes out.
struct SegmentFolder {
    files: Arc<dyn FileSystem>,
    path: PathBuf,
    short: Option<ShortSegments>,
    _lock: Lock,
}

impl SegmentFolder {
    fn file(&self, number: u64) -> PathBuf {
        self.path.join(format!("{number:010}.log"))
    }
}

impl Segments for SegmentFolder {
    fn list(&self) -> io::Result<Vec<u64>> {
        let mut numbers = Vec::new();
        for name in self.files.list(&self.path)? {
            let number = name.to_str().and_then(|name| name.strip_suffix(".log")).map(str::parse::<u64>);
            numbers.extend(number.and_then(Result::ok));
        }
        numbers.sort_unstable();
        Ok(numbers)
    }

    fn open(&self, number: u64) -> io::Result<Arc<dyn SegmentFile>> {
        Ok(self.files.open(&self.file(number))?)
    }

    fn create(&self, number: u64, head: &[u8], length: u64) -> io::Result<Arc<dyn SegmentFile>> {
        let temporary = self.path.join("tmp");
        let file = self.files.create(&temporary)?;
        file.write_at(head, 0)?;
        file.reserve(length)?;
        if !is_planted(Mutant::UnsyncedSegment) {
            file.sync_all()?;
        }
        self.files.rename(&temporary, &self.file(number))?;
        sync_folder(&*self.files, &self.path, Mutant::UnsyncedSegmentName)?;
        Ok(file)
    }

    fn remove(&self, number: u64) -> io::Result<()> {
        self.files.remove(&self.file(number))
    }

    fn short(&self) -> Option<ShortSegments> {
        self.short
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, sync::mpsc, thread};

    use super::*;

    /// A file that reports the thread on which it is closed.
    struct Probe(mpsc::Sender<thread::ThreadId>);

    impl SegmentFile for Probe {
        fn length(&self) -> io::Result<u64> {
            unreachable!()
        }

        fn read_at(&self, _: &mut [u8], _: u64) -> io::Result<()> {
            unreachable!()
        }

        fn write_at(&self, _: &[u8], _: u64) -> io::Result<()> {
            unreachable!()
        }

        fn sync(&self) -> io::Result<()> {
            unreachable!()
        }
    }

    impl Drop for Probe {
        fn drop(&mut self) {
            self.0.send(thread::current().id()).unwrap();
        }
    }

    #[test]
    fn the_last_reader_of_a_snapshot_does_not_close_it() {
        let (sender, closed_on) = mpsc::channel();
        drop(Committed(Some(Arc::new(Probe(sender)))));
        assert_ne!(closed_on.recv().unwrap(), thread::current().id());
    }

    #[test]
    fn a_folder_becomes_a_nodes_when_its_log_is_opened_and_not_before() {
        let place = tempfile::tempdir().unwrap();
        let folder = || Folder::create(place.path()).unwrap();
        let owner = place.path().join(OWNER);
        assert!(!folder().check(1).unwrap());
        let running = folder().open_log().unwrap();
        let refused = folder().of(2).unwrap().open_log().map(drop).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ResourceBusy);
        assert!(!owner.exists(), "it is in use by another one");
        drop(running);
        drop(folder().of(1).unwrap().open_log().unwrap());
        assert_eq!(fs::read_to_string(owner).unwrap().trim(), "1");
        assert!(folder().check(1).unwrap());
        assert_eq!(folder().of(2).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
    }
}
