//! What becomes of the nodes' data at the end of a run.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tempfile::TempDir;

/// With less free space, data is not held, because the recordings are still to be written.
const MIN_FREE_BYTES: u64 = 256 << 20;
const REMOVAL_TRIES: u32 = 20;
const REMOVAL_PAUSE: Duration = Duration::from_millis(10);

/// What a driver does with data that its node no longer needs.
#[derive(Debug, Clone)]
pub enum Retention {
    /// Removes it.
    Remove,
    /// Keeps it, however large it is.
    Keep,
    /// Leaves it to a [`HeldData`], until the verdict is known.
    Hold(HeldFolders),
}

impl Retention {
    /// What `--keep-data` asks for.
    pub fn keep_if(keep_data: bool) -> Self {
        if keep_data { Self::Keep } else { Self::Remove }
    }

    /// Whether data is kept whatever the verdict.
    pub fn keeps(&self) -> bool {
        matches!(self, Self::Keep)
    }

    /// Holds the data that would be removed, for as long as the result exists.
    pub fn hold(&mut self) -> HeldData {
        let folders = HeldFolders(Arc::new(Mutex::new(Some(Vec::new()))));
        if !self.keeps() {
            *self = Self::Hold(folders.clone());
        }
        HeldData(folders)
    }

    /// Whether data in this folder would be held.
    pub fn holds(&self, folder: &Path) -> bool {
        matches!(self, Self::Hold(held) if held.0.lock().is_some()) && has_room(folder)
    }

    /// Removes, keeps or holds a data folder. `temporary` is around it if it is outside the run directory.
    pub fn release(&self, data: PathBuf, temporary: Option<TempDir>) {
        let folder = Folder { data, temporary };
        match self {
            Self::Keep => folder.keep(),
            Self::Hold(held) if has_room(&folder.data) => match &mut *held.0.lock() {
                Some(folders) => folders.push(folder),
                None => folder.remove(),
            },
            Self::Hold(_) | Self::Remove => folder.remove(),
        }
    }
}

fn has_room(folder: &Path) -> bool {
    rustix::fs::statvfs(folder)
        .is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) >= MIN_FREE_BYTES)
}

/// The folders that the drivers of one run have released; `None` once they are kept or removed.
#[derive(Debug, Clone)]
pub struct HeldFolders(Arc<Mutex<Option<Vec<Folder>>>>);

impl HeldFolders {
    /// Removes them, unless they were kept.
    pub fn discard(&self) {
        self.settle(Folder::remove);
    }

    fn settle(&self, action: fn(Folder)) {
        // Locked throughout, so that a thread that exits on a signal waits for a removal in progress.
        let mut folders = self.0.lock();
        folders.take().into_iter().flatten().for_each(action);
    }
}

/// The data of one run. Dropping it removes that data.
#[derive(Debug)]
#[must_use]
pub struct HeldData(HeldFolders);

impl HeldData {
    /// Keeps the data for good.
    pub fn keep(self) {
        self.0.settle(Folder::keep);
    }

    /// A handle for a thread that may exit the process, which drops nothing.
    pub fn folders(&self) -> HeldFolders {
        self.0.clone()
    }
}

impl Drop for HeldData {
    fn drop(&mut self) {
        self.0.discard();
    }
}

#[derive(Debug)]
struct Folder {
    data: PathBuf,
    temporary: Option<TempDir>,
}

impl Folder {
    fn keep(self) {
        if let Some(path) = self.temporary.map(TempDir::keep) {
            tracing::warn!(path = %path.display(), "the data is kept outside the run directory");
        }
    }

    fn remove(self) {
        if let Err(error) = remove_folder(&self.data) {
            tracing::warn!(%error, path = %self.data.display(), "data folder left behind");
        }
    }
}

/// Removes a folder, even if a process that was just killed is still completing a file in it.
///
/// # Errors
/// If it still exists after several tries.
pub fn remove_folder(path: &Path) -> io::Result<()> {
    let mut tries = 0;
    loop {
        match fs::remove_dir_all(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(_) if tries < REMOVAL_TRIES => std::thread::sleep(REMOVAL_PAUSE),
            done => return done,
        }
        tries += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn released(retention: &Retention, root: &TempDir) -> PathBuf {
        let temporary = TempDir::new_in(root).unwrap();
        let data = temporary.path().join("data");
        fs::create_dir(&data).unwrap();
        retention.release(data.clone(), Some(temporary));
        data
    }

    #[test]
    fn each_run_of_a_process_decides_about_its_own_data() {
        let root = TempDir::new().unwrap();
        let mut runs = [Retention::Remove, Retention::Remove, Retention::Keep];
        let [failed, passed, kept] = runs.each_mut().map(Retention::hold);
        let data = runs.each_ref().map(|run| released(run, &root));
        assert!(data.iter().all(|data| data.exists()));
        assert!(!released(&Retention::Remove, &root).exists());
        drop((passed, kept));
        failed.keep();
        assert_eq!(data.map(|data| data.exists()), [true, false, true]);
        assert!(!released(&runs[1], &root).exists(), "nobody is left to remove it later");
    }

    #[test]
    fn a_signal_removes_data_unless_it_was_kept() {
        let root = TempDir::new().unwrap();
        let mut runs = [Retention::Remove, Retention::Remove];
        let [judged, unjudged] = runs.each_mut().map(Retention::hold);
        let data = runs.each_ref().map(|run| released(run, &root));
        let handles = [judged.folders(), unjudged.folders()];
        judged.keep();
        handles.iter().for_each(HeldFolders::discard);
        assert_eq!(data.map(|data| data.exists()), [true, false]);
    }
}
