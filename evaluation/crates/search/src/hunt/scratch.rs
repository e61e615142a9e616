//! The hidden folder of a run, which must not outlast its hunt.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use tempfile::TempDir;

const PREFIX: &str = ".hunt";
/// The hunt holds a lock on this file, and so does each of its runs. A folder without it is there to stay.
const LOCK: &str = "hunt.lock";

/// Dropping it removes the folder.
pub(crate) struct Scratch {
    folder: TempDir,
    _lock: File,
}

impl Scratch {
    pub(crate) fn new(out: &Path) -> io::Result<Self> {
        let folder = TempDir::with_prefix_in(PREFIX, out)?;
        fs::write(folder.path().join(".gitignore"), "*\n")?;
        // It only gets its name once it is locked, and some file systems have no locks.
        let file = tempfile::NamedTempFile::new_in(&folder)?;
        let lock = match file.as_file().lock_shared() {
            Ok(()) => file.persist(folder.path().join(LOCK))?,
            Err(_) => file.into_file(),
        };
        Ok(Self { folder, _lock: lock })
    }

    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Leaves the folder to the user.
    pub(crate) fn keep(self) -> PathBuf {
        // At worst, the next hunt removes it.
        let _ = fs::remove_file(self.path().join(LOCK));
        self.folder.keep()
    }
}

/// Keeps other processes from removing a folder, for as long as the result exists.
pub(crate) fn hold(folder: &Path) -> Option<File> {
    File::open(folder.join(LOCK)).ok().filter(|file| file.lock_shared().is_ok())
}

/// Removes the folders that killed hunts have left in `out`, as far as that is possible.
pub(crate) fn remove_abandoned(out: &Path) {
    let entries = fs::read_dir(out).into_iter().flatten().flatten();
    for folder in entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX)) {
        if File::open(folder.path().join(LOCK)).is_ok_and(|file| file.try_lock().is_ok()) {
            let _ = fs::remove_dir_all(folder.path());
        }
    }
}
