//! What a data folder needs from a file system. This can be that of the operating system, or one that loses power in a
//! simulation.

use std::{
    ffi::OsString,
    fmt,
    fs::{self, DirBuilder, File, OpenOptions, TryLockError},
    io,
    os::unix::fs::{DirBuilderExt, FileExt},
    path::Path,
    sync::Arc,
};

use rustix::{fs::FallocateFlags, io::Errno};

use super::SegmentFile;
use crate::files::LockFile;

/// If the file system cannot allocate space, zeros are written in pieces of this size, bytes.
const PIECE: u64 = 256 << 10;

/// A file system. Changes are only permanent once they are synced.
pub trait FileSystem: fmt::Debug + Send + Sync {
    /// Creates a folder that others cannot read, and the folders above it. An existing one stays as it is.
    ///
    /// # Errors
    /// If a file is in the way, or the folder may not be created.
    fn create_folder(&self, path: &Path) -> io::Result<()>;

    /// Locks a file, which is created if necessary, until the result is dropped.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if another process has locked it. Otherwise, if the system reports an error.
    fn lock(&self, path: &Path) -> io::Result<Lock>;

    /// The names of everything in a folder.
    ///
    /// # Errors
    /// If the folder is missing or cannot be read.
    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>>;

    /// Opens an existing file.
    ///
    /// # Errors
    /// If the file is missing, or may not be read and written.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn StoredFile>>;

    /// Creates a file, or empties it.
    ///
    /// # Errors
    /// If its folder is missing, or the disk is full.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn StoredFile>>;

    /// Renames a file, and replaces what had the new name.
    ///
    /// # Errors
    /// If the file is missing, or the disk fails.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Deletes a file. It stays readable where it is open.
    ///
    /// # Errors
    /// If the file is missing, or the disk fails.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes changes in a folder permanent: created, renamed and deleted files.
    ///
    /// # Errors
    /// If the disk fails. It is then unknown which changes are permanent.
    fn sync_folder(&self, path: &Path) -> io::Result<()>;
}

/// Keeps a file locked.
#[derive(Debug)]
pub struct Lock(#[expect(dead_code, reason = "dropping it releases the lock")] Option<LockFile>);

impl Lock {
    /// The lock of a file system that no other process can use.
    pub(super) const UNSHARED: Self = Self(None);
}

/// An open file of a [`FileSystem`]. Writing beyond its end extends it.
pub trait StoredFile: SegmentFile {
    /// Extends the file to this length with allocated zeros.
    ///
    /// # Errors
    /// If there is no space, or the system reports an error.
    fn reserve(&self, length: u64) -> io::Result<()>;

    /// Syncs everything that was written, and what else the system knows about the file.
    ///
    /// # Errors
    /// If the disk fails or is full.
    fn sync_all(&self) -> io::Result<()>;
}

/// The file system of the operating system.
#[derive(Debug, Clone, Copy)]
pub(super) struct SystemFiles;

impl FileSystem for SystemFiles {
    fn create_folder(&self, path: &Path) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Lock> {
        let file = LockFile::from(OpenOptions::new().write(true).create(true).truncate(false).open(path)?);
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => io::ErrorKind::WouldBlock.into(),
            TryLockError::Error(error) => error,
        })?;
        Ok(Lock(Some(file)))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>> {
        fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect()
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn StoredFile>> {
        Ok(Arc::new(OpenOptions::new().read(true).write(true).open(path)?))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn StoredFile>> {
        Ok(Arc::new(OpenOptions::new().read(true).write(true).create(true).truncate(true).open(path)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_folder(&self, path: &Path) -> io::Result<()> {
        File::open(path)?.sync_all()
    }
}

impl SegmentFile for File {
    fn length(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.read_exact_at(bytes, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_data()
    }
}

impl StoredFile for File {
    fn reserve(&self, length: u64) -> io::Result<()> {
        match rustix::fs::fallocate(self, FallocateFlags::empty(), 0, length) {
            Ok(()) => return Ok(()),
            // Not every file system supports this. Then write zeros.
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => {}
            Err(error) => return Err(error.into()),
        }
        let zeros = [0; PIECE as usize];
        let mut end = self.length()?;
        while end < length {
            let piece = (length - end).min(PIECE);
            self.write_all_at(&zeros[..piece as usize], end)?;
            end += piece;
        }
        Ok(())
    }

    fn sync_all(&self) -> io::Result<()> {
        File::sync_all(self)
    }
}
