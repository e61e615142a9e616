//! Keeps the newest snapshot on disk.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::Mutex;
use tokio::sync::Notify;
use veil_env::{
    disk::{Disk, NewSnapshot, SnapshotFile},
    executor::WorkLock,
};
use veil_types::mutant::{Mutant, is_planted};

use super::{MachineState, SnapshotError, read, write};
use crate::raft::types::{LogId, SnapshotMeta};

/// The newest snapshot on disk. Snapshots may be made and received at the same time. An older one never
/// replaces a newer one, because the log between the two may already be purged.
pub(in crate::raft) struct SnapshotStore {
    disk: Arc<dyn Disk>,
    /// The current snapshot. This lock is never held during disk access, because Raft waits for it.
    saved: Mutex<Option<StoredSnapshot>>,
    /// Held while the file is replaced.
    replacing: WorkLock<()>,
    /// The file is damaged, so a snapshot of the same state may replace it.
    damaged: AtomicBool,
    /// A snapshot was requested before the next one is due.
    asked: AtomicBool,
    /// Notified when `damaged` or `asked` is set.
    wanted: Notify,
}

/// A snapshot on disk. It stays readable after a newer one has replaced it.
#[derive(Clone)]
pub struct StoredSnapshot {
    pub(in crate::raft) meta: SnapshotMeta,
    pub(in crate::raft) file: Arc<dyn SnapshotFile>,
    /// In bytes; 0 if that is unknown.
    pub(in crate::raft) size: u64,
}

impl StoredSnapshot {
    fn new(meta: SnapshotMeta, file: Arc<dyn SnapshotFile>) -> Self {
        Self { meta, size: file.length().unwrap_or_default(), file }
    }
}

impl SnapshotStore {
    /// Reads the snapshot on disk, if there is one.
    pub(in crate::raft) fn open(disk: Arc<dyn Disk>) -> Result<(Self, MachineState), SnapshotError> {
        let (mut saved, mut state) = (None, MachineState::default());
        if let Some(file) = disk.open_snapshot()? {
            state = read::read(file.clone())?;
            saved = Some(StoredSnapshot::new(state.meta(), file));
        }
        let (damaged, asked) = (AtomicBool::new(false), AtomicBool::new(false));
        let (saved, replacing) = (Mutex::new(saved), WorkLock::new(()));
        Ok((Self { disk, saved, replacing, damaged, asked, wanted: Notify::new() }, state))
    }

    /// Creates the file for a new snapshot.
    pub(in crate::raft) fn begin(&self) -> io::Result<Box<dyn NewSnapshot>> {
        self.disk.create_snapshot()
    }

    /// Writes a snapshot of this state and keeps it, unless there is a newer one.
    pub(in crate::raft) fn write(&self, state: &MachineState) -> Result<(), SnapshotError> {
        let mut file = self.begin()?;
        write::write(state, &mut *file)?;
        if !is_planted(Mutant::UnsyncedSnapshot) {
            file.sync()?;
        }
        Ok(self.keep(state.meta(), &mut *file)?)
    }

    /// Keeps a snapshot that was written, unless there is a newer one.
    pub(in crate::raft) fn keep(&self, meta: SnapshotMeta, file: &mut dyn NewSnapshot) -> io::Result<()> {
        let _one = self.replacing.lock();
        let newer = self.saved.lock().as_ref().is_none_or(|saved| {
            let damaged = self.damaged.load(Ordering::SeqCst);
            meta.last_log_id > saved.meta.last_log_id || damaged && meta.last_log_id == saved.meta.last_log_id
        });
        if newer {
            let stored = StoredSnapshot::new(meta, file.commit()?);
            let replaced = self.saved.lock().replace(stored);
            self.damaged.store(false, Ordering::SeqCst);
            // Not under the lock: closing the replaced file frees its blocks, which waits for the disk.
            drop(replaced);
        }
        self.asked.store(false, Ordering::SeqCst);
        Ok(())
    }

    /// The current snapshot.
    pub(in crate::raft) fn newest(&self) -> Option<StoredSnapshot> {
        self.saved.lock().clone()
    }

    /// The current snapshot, once it is certainly on disk. Only a simulation has to wait for that.
    pub(in crate::raft) async fn newest_on_disk(&self) -> Option<StoredSnapshot> {
        let newest = self.newest();
        self.replacing.released().await;
        newest
    }

    /// The last entry that the current snapshot covers.
    pub(in crate::raft) fn last_covered(&self) -> Option<LogId> {
        self.saved.lock().as_ref().and_then(|saved| saved.meta.last_log_id)
    }

    /// The index of that entry, or 0.
    pub(in crate::raft) fn covers(&self) -> u64 {
        self.last_covered().map_or(0, |log_id| log_id.index)
    }

    /// Reports that `stored` cannot be read. If it is still the current snapshot, a new one is made.
    pub(in crate::raft) fn report_damage(&self, stored: &StoredSnapshot) {
        let saved = self.saved.lock();
        if saved.as_ref().is_some_and(|saved| Arc::ptr_eq(&saved.file, &stored.file)) {
            self.damaged.store(true, Ordering::SeqCst);
            self.wanted.notify_one();
        }
    }

    /// Requests a snapshot before the next one is due.
    pub(in crate::raft) fn ask_for_another(&self) {
        self.asked.store(true, Ordering::SeqCst);
        self.wanted.notify_one();
    }

    /// Whether a snapshot was requested or the current one is damaged.
    pub(in crate::raft) fn is_wanted(&self) -> bool {
        self.damaged.load(Ordering::SeqCst) || self.asked.load(Ordering::SeqCst)
    }

    /// Waits until either is the case.
    pub(in crate::raft) async fn wanted(&self) {
        self.wanted.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use openraft::vote::leader_id_std::CommittedLeaderId;
    use veil_env::disk::Memory;

    use super::*;

    /// An empty file that reports whether the store is locked when it is closed.
    struct Probe(Arc<SnapshotStore>, mpsc::Sender<bool>);

    impl SnapshotFile for Probe {
        fn length(&self) -> io::Result<u64> {
            Ok(0)
        }

        fn read_at(&self, _: &mut [u8], _: u64) -> io::Result<()> {
            Err(io::ErrorKind::UnexpectedEof.into())
        }
    }

    impl Drop for Probe {
        fn drop(&mut self) {
            self.1.send(self.0.saved.is_locked()).unwrap();
        }
    }

    #[test]
    fn raft_does_not_wait_while_a_replaced_snapshot_is_closed() {
        let (store, mut state) = SnapshotStore::open(Arc::new(Memory::default())).unwrap();
        let (store, (sender, was_locked)) = (Arc::new(store), mpsc::channel());
        let file = Arc::new(Probe(store.clone(), sender));
        *store.saved.lock() = Some(StoredSnapshot::new(state.meta(), file));
        state.applied = Some(LogId::new(CommittedLeaderId::new(1), 1));
        store.write(&state).unwrap();
        assert_eq!(was_locked.try_recv(), Ok(false));
    }
}
