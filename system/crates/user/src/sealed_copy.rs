//! Reads and replaces the permission block of a sealed image on disk without rewriting the rest.

mod blank;
pub mod fixtures;

use std::{
    fs::{self, File, OpenOptions, TryLockError},
    io::{self, Write as _},
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use stego::{
    StegoError,
    carrier::{self, Front},
    layout::{Kind, START_LEN, TAIL_LEN},
};
use veil_crypto::seal::{SealError, SealedFile, SignedBlock, check_replacement};
use veil_env::files::LockFile;

pub use self::blank::BlankCopy;

/// Maximum size of a sealed file, bytes.
pub const MAX_FILE_BYTES: u64 = 128 << 20;

/// Time between attempts to lock a file.
const PAUSE: Duration = Duration::from_millis(5);

/// Why a copy cannot be read or changed.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The file cannot be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file is not a sealed image, or the permission block belongs to another one.
    #[error(transparent)]
    Seal(#[from] SealError),
    /// The file is too large for a sealed image.
    #[error("{bytes} bytes long, the limit is {MAX_FILE_BYTES}")]
    TooLarge {
        /// Its size, bytes.
        bytes: u64,
    },
    /// Another program is using the file.
    #[error("another program has kept the file locked for {timeout:?}")]
    Locked {
        /// How long this program waited.
        timeout: Duration,
    },
}

impl From<StegoError> for CopyError {
    fn from(error: StegoError) -> Self {
        Self::Seal(error.into())
    }
}

/// A sealed image that is opened for reading. It does not change meanwhile.
#[derive(Debug)]
pub struct Reading {
    /// The path of the file itself, with links resolved.
    path: PathBuf,
    file: Arc<LockFile>,
    len: u64,
}

/// A sealed image that is opened for changes. No other program reads or changes it meanwhile.
#[derive(Debug)]
pub struct SealedCopy(Reading);

/// The parts of the file that contain the permission block and the checksum.
#[derive(Debug)]
struct Ends {
    front: Vec<u8>,
    tail: Vec<u8>,
}

impl Reading {
    /// Opens a file for reading. Waits for up to `timeout` while another process changes it.
    ///
    /// # Errors
    /// If the file cannot be opened, is too large, or stays locked.
    pub fn open(path: &Path, timeout: Duration) -> Result<Self, CopyError> {
        Self::locked(path, OpenOptions::new().read(true), File::try_lock_shared, timeout)
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "it waits for other processes, which a simulated run does not have"
    )]
    fn locked(
        path: &Path,
        options: &OpenOptions,
        try_lock: fn(&File) -> Result<(), TryLockError>,
        timeout: Duration,
    ) -> Result<Self, CopyError> {
        let deadline = Instant::now() + timeout;
        loop {
            let file = Arc::new(LockFile::from(options.open(path)?));
            match try_lock(&file) {
                Ok(()) => {}
                // The file system may not support locks.
                Err(TryLockError::Error(error)) if is_unsupported(&error) => {}
                Err(TryLockError::Error(error)) => return Err(error.into()),
                Err(TryLockError::WouldBlock) if Instant::now() < deadline => {
                    std::thread::sleep(PAUSE);
                    continue;
                }
                Err(TryLockError::WouldBlock) => return Err(CopyError::Locked { timeout }),
            }
            let path = fs::canonicalize(path)?;
            let (held, named) = (file.metadata()?, fs::metadata(&path)?);
            // Another process may have replaced the file in the meantime.
            if (held.dev(), held.ino()) != (named.dev(), named.ino()) {
                continue;
            }
            return match held.len() {
                bytes if bytes > MAX_FILE_BYTES => Err(CopyError::TooLarge { bytes }),
                len => Ok(Self { path, file, len }),
            };
        }
    }

    /// Reads the whole file and verifies all checksums.
    ///
    /// # Errors
    /// If the file cannot be read, or is not an intact sealed image.
    pub fn read(&self) -> Result<SealedFile, CopyError> {
        Ok(SealedFile::read(&self.bytes()?)?)
    }

    /// The content of the file.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn bytes(&self) -> Result<Vec<u8>, CopyError> {
        // The length was checked against the limit.
        let mut bytes = vec![0; self.len as usize];
        self.file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    /// Reads the permission block. If the file is in the form that Veil writes, this only reads the rows that
    /// contain the block.
    ///
    /// # Errors
    /// If the file cannot be read, or contains no intact block.
    pub fn block(&self) -> Result<SignedBlock, CopyError> {
        match self.ends()? {
            Some(Ends { front, tail }) => Ok(SignedBlock::decode(Front::read(&front, &tail)?.block())?),
            None => Ok(self.read()?.block),
        }
    }

    /// Reads the relevant parts of a file in the form that Veil writes. `None` for any other PNG.
    fn ends(&self) -> Result<Option<Ends>, CopyError> {
        let mut front = vec![0; START_LEN.min(self.len as usize)];
        self.file.read_exact_at(&mut front, 0)?;
        let Some(len) = Front::len_of(&front)? else { return Ok(None) };
        if self.len < (len + TAIL_LEN) as u64 {
            return Err(StegoError::CutOff { bytes: self.len as usize }.into());
        }
        // These are only a few rows, and the width was checked against its limit.
        front.resize(len, 0);
        self.file.read_exact_at(&mut front[START_LEN..], START_LEN as u64)?;
        let mut tail = vec![0; TAIL_LEN];
        self.file.read_exact_at(&mut tail, self.len - TAIL_LEN as u64)?;
        Ok(Some(Ends { front, tail }))
    }
}

impl SealedCopy {
    /// Opens a file for changes. Waits for up to `timeout` while another process uses it.
    ///
    /// # Errors
    /// If the file cannot be opened, is too large, or stays locked.
    pub fn open(path: &Path, timeout: Duration) -> Result<Self, CopyError> {
        let options = OpenOptions::new().read(true).write(true).clone();
        Reading::locked(path, &options, File::try_lock, timeout).map(Self)
    }

    /// The current content.
    pub fn present(&self) -> &Reading {
        &self.0
    }

    /// Replaces the permission block in place: the rows that contain it, and the checksum at the end. The
    /// change is on disk when this returns. If it is interrupted, the old or the new block is intact, and
    /// [`Self::repair`] completes or undoes the change.
    ///
    /// A file that another program has saved again is rewritten completely and replaced.
    ///
    /// # Errors
    /// If the file cannot be changed, or the new block does not belong to this image or is older.
    pub fn replace_block(&mut self, block: &SignedBlock) -> Result<(), CopyError> {
        let Some(Ends { front, tail }) = self.0.ends()? else {
            let bytes = self.0.bytes()?;
            check_replacement(SealedFile::read(&bytes)?.block.unverified(), block)?;
            return self.put(&carrier::rewrite(&bytes, block.as_bytes())?);
        };
        let present = Front::read(&front, &tail)?;
        check_replacement(SignedBlock::decode(present.block())?.unverified(), block)?;
        self.patch(&present, &front, block.as_bytes())
    }

    /// Completes or undoes an interrupted change. Returns `false` if the file was intact.
    ///
    /// # Errors
    /// If no permission block is intact, or the file cannot be changed.
    pub fn repair(&mut self) -> Result<bool, CopyError> {
        let Some(Ends { front, tail }) = self.0.ends()? else {
            return readable(&self.0.bytes()?).map(|()| false);
        };
        match Front::read(&front, &tail) {
            Err(StegoError::Interrupted) => {
                let whole = Front::recover(&front, &tail)?;
                // Only change the file if it will be intact afterwards.
                readable(&carrier::rewrite(&self.0.bytes()?, whole.block())?)?;
                self.patch(&whole, &front, whole.block())?;
                Ok(true)
            }
            front => {
                front?;
                readable(&self.0.bytes()?)?;
                Ok(false)
            }
        }
    }

    fn patch(&mut self, present: &Front, front: &[u8], block: &[u8]) -> Result<(), CopyError> {
        for patch in present.replace(front, self.0.len, block)? {
            self.0.file.write_all_at(&patch.bytes, patch.at)?;
        }
        self.0.file.sync_data()?;
        let not_verified = || StegoError::NotVerified("the new permission block".to_owned());
        let Ends { front, tail } = self.0.ends()?.ok_or_else(not_verified)?;
        if Front::read(&front, &tail)?.block() != block {
            return Err(not_verified().into());
        }
        Ok(())
    }

    /// Replaces the file with a new one.
    fn put(&mut self, bytes: &[u8]) -> Result<(), CopyError> {
        // The path has links resolved, so a link to the file keeps working.
        let path = &self.0.path;
        let folder = path.parent().unwrap_or(Path::new("/"));
        // The name of the temporary file should not appear in error messages.
        let made = tempfile::Builder::new().prefix(".veil-").tempfile_in(folder);
        let mut beside = made.map_err(|error| io::Error::from(error.kind()))?;
        beside.as_file().lock()?;
        keep_attributes(&self.0.file, beside.as_file())?;
        beside.as_file_mut().write_all(bytes)?;
        beside.as_file().sync_all()?;
        let file = beside.persist(path).map_err(|failed| failed.error)?;
        File::open(folder)?.sync_all()?;
        self.0.file = Arc::new(file.into());
        self.0.len = bytes.len() as u64;
        Ok(())
    }
}

/// Copies owner, permissions and extended attributes to a new file that replaces an old one. (Other hard
/// links continue to refer to the old file.)
fn keep_attributes(from: &File, to: &File) -> io::Result<()> {
    let (old, new) = (from.metadata()?, to.metadata()?);
    if (old.uid(), old.gid()) != (new.uid(), new.gid()) {
        // This may not be permitted. The new file then belongs to the current user.
        let _ = std::os::unix::fs::fchown(to, Some(old.uid()), Some(old.gid()));
    }
    // After the owner, because changing the owner removes some permissions.
    to.set_permissions(old.permissions())?;
    #[cfg(target_os = "linux")]
    keep_extended(from, to);
    Ok(())
}

/// Copies extended attributes as far as possible. Some belong to the system.
#[cfg(target_os = "linux")]
fn keep_extended(from: &File, to: &File) {
    use rustix::fs::{XattrFlags, fgetxattr, flistxattr, fsetxattr};
    // Linux does not allow longer names or values.
    let (mut names, mut value) = (vec![0; 64 << 10], vec![0; 64 << 10]);
    let Ok(len) = flistxattr(from, names.as_mut_slice()) else { return };
    for name in names[..len].split(|byte| *byte == 0).filter(|name| !name.is_empty()) {
        if let Ok(len) = fgetxattr(from, name, value.as_mut_slice()) {
            let _ = fsetxattr(to, name, &value[..len], XattrFlags::empty());
        }
    }
}

fn is_unsupported(error: &io::Error) -> bool {
    let code = error.raw_os_error().map(rustix::io::Errno::from_raw_os_error);
    matches!(code, Some(rustix::io::Errno::NOTSUP | rustix::io::Errno::NOLCK | rustix::io::Errno::NOSYS))
        || error.kind() == io::ErrorKind::Unsupported
}

/// Checks that a file is intact, whatever it contains. The body of a sealed image must match its permission
/// block.
fn readable(file: &[u8]) -> Result<(), CopyError> {
    match carrier::read(file)?.header.kind {
        Kind::SealedImage if SealedFile::read(file)?.block.is_consistent() => {}
        Kind::SealedImage => return Err(SealError::Forged.into()),
        Kind::Passphrase => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests;
