//! A file that is being received: `NAME.part`, and what is known about it in `NAME.part.info`.
//!
//! Only the pieces are written, in any order. After an interruption, the hashes show which pieces are there.

mod missing;
mod sidecar;

#[cfg(test)]
mod tests;

use std::{
    fs::{self, File, TryLockError},
    io,
    ops::Range,
    os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::{Mutex, RwLock};
use rustix::fs::{CWD, OFlags, RenameFlags, renameat_with};
use tokio::sync::Notify;

use self::missing::Missing;
pub(super) use self::sidecar::Description;
use veil_crypto::{
    identity::PublicKey,
    seal::{SealError, SignedBlock},
};
use veil_env::files::{LockFile, folder_of};
use veil_types::ImageId;
use veil_user::{CopyError, SealedCopy};

use super::{PIECE_LEN, piece_bytes};
use crate::reserve::Room;

/// Why a received file cannot be written.
#[derive(Debug, thiserror::Error)]
pub enum PartialError {
    /// There is a file of this name already. It is never overwritten.
    #[error("there is a file of that name already")]
    Exists,
    /// Another process is receiving the same file.
    #[error("another process is receiving this file")]
    InUse,
    /// The disk is full. What has arrived is kept.
    #[error("no space left for the file; what has arrived is kept")]
    Full,
    /// The file cannot be read or written. What has arrived is kept.
    #[error(transparent)]
    Io(io::Error),
    /// The complete file is the one that the owner has signed, but it is not a sealed image. Nothing is kept.
    #[error("the owner of the image signed a file that is not a sealed image: {0}")]
    NotSealed(CopyError),
}

impl From<io::Error> for PartialError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge => {
                Self::Full
            }
            _ => Self::Io(error),
        }
    }
}

/// Why a piece was not written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The file cannot be written.
    #[error(transparent)]
    File(#[from] PartialError),
    /// The bytes are wrong.
    #[error("wrong bytes in piece {piece}")]
    WrongBytes {
        /// The number of the piece.
        piece: u32,
    },
}

/// What to request from a source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order {
    /// The root of the file, if it is known.
    pub root: Option<[u8; 32]>,
    /// The missing pieces.
    pub pieces: Vec<Range<u32>>,
}

/// The partial file of an image. No other process can open it meanwhile.
#[derive(Debug)]
pub struct PartialFile {
    /// The name that the file gets when it is complete.
    path: PathBuf,
    part: PathBuf,
    info: PathBuf,
    file: Arc<LockFile>,
    /// Who must have signed the manifest. Without one, the complete file is verified against its permission block.
    pub signer: Option<PublicKey>,
    /// Whether pieces may still be written. Late ones must not change a finished file.
    is_open: RwLock<bool>,
    /// Held while the file is compared with a description.
    describing: Mutex<()>,
    state: Mutex<State>,
    room: Mutex<Option<Room>>,
    /// Notified when the last missing piece was written.
    whole: Notify,
}

#[derive(Debug)]
struct State {
    known: Option<Arc<Description>>,
    missing: Missing,
    /// How many bytes each source has delivered.
    delivered: Vec<u64>,
}

impl PartialFile {
    /// Opens or creates the partial file for `path`, and checks which pieces are there.
    ///
    /// # Errors
    /// If there is a file at `path`, or the partial file is in use or cannot be opened.
    pub fn open(
        path: &Path,
        image: ImageId,
        signer: Option<&PublicKey>,
        sources: usize,
    ) -> Result<Self, PartialError> {
        let (part, info) = (beside(path, ".part"), beside(path, ".part.info"));
        check_partial_version(path)?;
        let file = Arc::new(lock(&part)?);
        if fs::symlink_metadata(path).is_ok() {
            // The last process may have ended right after it finished the file.
            sidecar::remove(&part)?;
            sidecar::remove(&info)?;
            return Err(PartialError::Exists);
        }
        let state = State { known: None, missing: Missing::all(0), delivered: vec![0; sources] };
        let partial = Self {
            path: path.to_owned(),
            file,
            signer: signer.copied(),
            is_open: RwLock::new(true),
            describing: Mutex::new(()),
            state: Mutex::new(state),
            room: Mutex::default(),
            whole: Notify::new(),
            part,
            info,
        };
        if let Some(known) = Description::read(&partial.info, image, signer)? {
            partial.compare(known)?;
        }
        Ok(partial)
    }

    /// Claims the disk space that a file of this length still needs.
    pub fn claim_room(&self, length: u64) -> Result<(), PartialError> {
        let missing = length.saturating_sub(self.progress().map_or(0, |(verified, _)| verified));
        let mut room = self.room.lock();
        // The claim for another source must not count twice.
        *room = None;
        *room = Some(Room::claim(folder_of(&self.path), missing).map_err(PartialError::Io)?);
        Ok(())
    }

    /// Uses a source's description of the file. Returns `false` if it describes another file than before.
    pub fn describe(&self, description: Description) -> Result<bool, PartialError> {
        let _describing = self.describing.lock();
        if let Some(known) = self.known() {
            return Ok(known.manifest.unverified() == description.manifest.unverified());
        }
        description.write(&self.info)?;
        self.compare(description)?;
        Ok(true)
    }

    /// Finds out which pieces of the described file are there.
    fn compare(&self, description: Description) -> Result<(), PartialError> {
        let length = description.hashes.length();
        let before = self.file.metadata()?.len();
        self.file.set_len(length)?;
        let mut missing = Missing::all(description.hashes.count());
        if before > 0 {
            // The permission block may be there already. If the front is not yet complete, this changes nothing.
            let _ = SealedCopy::of(self.part.clone(), Arc::clone(&self.file))?.clear_block();
        }
        let mut buffer = vec![0; PIECE_LEN];
        for piece in 0..description.hashes.count() as u32 {
            let at = piece_bytes(piece, length);
            if at.start >= before {
                break;
            }
            let bytes = &mut buffer[..(at.end - at.start) as usize];
            self.file.read_exact_at(bytes, at.start)?;
            if description.hashes.verify(piece, bytes) {
                missing.remove(piece);
            }
        }
        let mut state = self.state.lock();
        state.missing = missing;
        state.known = Some(Arc::new(description));
        Ok(())
    }

    /// Forgets what is known about the file, but keeps its bytes.
    pub fn forget(&self) -> Result<(), PartialError> {
        sidecar::remove(&self.info)?;
        self.state.lock().known = None;
        Ok(())
    }

    fn known(&self) -> Option<Arc<Description>> {
        self.state.lock().known.clone()
    }

    /// What to request from one of several sources. `None` if nothing is missing.
    pub fn order(&self, turn: usize, limit: usize) -> Option<Order> {
        let state = self.state.lock();
        match &state.known {
            None => Some(Order { root: None, pieces: vec![0..u32::MAX] }),
            Some(_) if state.missing.count() == 0 => None,
            Some(known) => {
                let root = Some(known.manifest.unverified().root);
                Some(Order { root, pieces: state.missing.ranges(turn, limit) })
            }
        }
    }

    /// The number of bytes that are there, and of all. `None` if nothing is known about the file yet.
    pub fn progress(&self) -> Option<(u64, u64)> {
        let state = self.state.lock();
        let total = state.known.as_ref()?.hashes.length();
        // The last piece may be shorter.
        let missing = state.missing.count() as u64 * PIECE_LEN as u64;
        Some((total.saturating_sub(missing), total))
    }

    /// How many bytes each source has delivered.
    pub fn delivered(&self) -> Vec<u64> {
        self.state.lock().delivered.clone()
    }

    /// Verifies pieces from a source, and writes them. `bytes` are those of all pieces, one after the other. If some are
    /// wrong, the pieces before them are kept.
    pub fn store(&self, source: usize, pieces: &[u32], mut bytes: &[u8]) -> Result<(), StoreError> {
        let is_open = self.is_open.read();
        let Some(known) = self.known().filter(|_| *is_open) else { return Ok(()) };
        let length = known.hashes.length();
        for run in pieces.chunk_by(|piece, next| piece + 1 == *next) {
            let at = piece_bytes(run[0], length).start..piece_bytes(run[run.len() - 1], length).end;
            let (these, later) = bytes.split_at((at.end - at.start) as usize);
            let each = run.iter().zip(these.chunks(PIECE_LEN));
            let right = each.take_while(|(piece, bytes)| known.hashes.verify(**piece, bytes)).count();
            self.write(source, &run[..right], &these[..these.len().min(right * PIECE_LEN)], at.start)?;
            if let Some(&piece) = run.get(right) {
                return Err(StoreError::WrongBytes { piece });
            }
            bytes = later;
        }
        Ok(())
    }

    /// Writes verified pieces that follow one another in the file, unless all of them are there already.
    fn write(&self, source: usize, pieces: &[u32], bytes: &[u8], at: u64) -> Result<(), PartialError> {
        if !pieces.iter().any(|piece| self.state.lock().missing.contains(*piece)) {
            return Ok(());
        }
        self.file.write_all_at(bytes, at)?;
        let mut state = self.state.lock();
        for (piece, bytes) in pieces.iter().zip(bytes.chunks(PIECE_LEN)) {
            if state.missing.contains(*piece) {
                state.missing.remove(*piece);
                state.delivered[source] += bytes.len() as u64;
                if state.missing.count() == 0 {
                    self.whole.notify_one();
                }
            }
        }
        Ok(())
    }

    /// Waits until the last missing piece is written. For one caller.
    pub async fn whole(&self) {
        self.whole.notified().await;
    }

    /// Puts the permission block into the complete file, writes the manifest to the file `manifest`, and gives the
    /// complete file its name. All is on disk when this returns.
    ///
    /// # Errors
    /// If there is a file of that name by now, or the file is no sealed image.
    pub fn finish(
        &self,
        block: &SignedBlock,
        manifest: Option<&Path>,
    ) -> Result<Arc<Description>, PartialError> {
        let mut is_open = self.is_open.write();
        let known = self.known().ok_or_else(|| io::Error::other("nothing is known about the file"))?;
        *is_open = false;
        let mut copy = SealedCopy::of(self.part.clone(), Arc::clone(&self.file))?;
        let verified = copy.put_first_block(block).and_then(|()| match self.signer {
            Some(_) => Ok(()),
            // Reading compares the body with the hash in the block that it finds.
            None if block.unverified().body.is_some() && copy.present().read()?.block == *block => Ok(()),
            None => Err(SealError::Forged.into()),
        });
        if let Err(error) = verified {
            let error = unusual(error);
            if matches!(error, PartialError::NotSealed(_)) {
                self.discard()?;
            }
            return Err(error);
        }
        if let Some(path) = manifest {
            known.manifest.write(path)?;
        }
        // With the permission block, the whole file was synced.
        rename(&self.part, &self.path)?;
        // Deleted at once, because after a kill, nobody would look for it any more.
        sidecar::remove(&self.info)?;
        File::open(folder_of(&self.path))?.sync_all()?;
        // Others need not wait until this is dropped. Some file systems know no locks.
        let _ = self.file.unlock();
        Ok(known)
    }

    /// Deletes the partial file if it contains nothing of the image. As long as the file is not described, for instance
    /// because its owner has another key now, its bytes may still be right.
    pub fn discard_if_useless(&self) -> Result<(), PartialError> {
        let is_useless = match self.progress() {
            Some((verified, _)) => verified == 0,
            None => self.file.metadata()?.len() == 0,
        };
        if is_useless { self.discard() } else { Ok(()) }
    }

    /// Deletes the partial file.
    fn discard(&self) -> Result<(), PartialError> {
        sidecar::remove(&self.info)?;
        sidecar::remove(&self.part)?;
        Ok(())
    }
}

/// The file that a transfer to `path` would overwrite, if no earlier transfer has left it. Browsers, too, call their incomplete
/// downloads `NAME.part`. This only matters for names that users choose.
pub fn unrelated_part(path: &Path) -> Option<PathBuf> {
    let part = beside(path, ".part");
    let has_content = fs::symlink_metadata(&part).is_ok_and(|found| found.len() > 0);
    (has_content && !beside(path, ".part.info").exists()).then_some(part)
}

/// Refuses the partial file for `path` if a newer program has begun it.
pub(crate) fn check_partial_version(path: &Path) -> io::Result<()> {
    sidecar::check_version(&beside(path, ".part.info"))
}

/// The name of a file that belongs to another one.
fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

fn unusual(error: CopyError) -> PartialError {
    match error {
        CopyError::Io(error) => error.into(),
        error => PartialError::NotSealed(error),
    }
}

/// Opens or creates a partial file that no other process uses.
fn lock(part: &Path) -> Result<LockFile, PartialError> {
    let mut options = File::options();
    options.read(true).write(true).create(true).truncate(false);
    // Do not follow links, which others could use to redirect the data.
    options.custom_flags(OFlags::NOFOLLOW.bits() as i32);
    loop {
        let file = LockFile::from(options.open(part)?);
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::Error(error)) if error.kind() == io::ErrorKind::Unsupported => {}
            Err(TryLockError::Error(error)) => return Err(error.into()),
            Err(TryLockError::WouldBlock) => return Err(PartialError::InUse),
        }
        // It may have been finished or deleted in the meantime.
        let held = file.metadata()?;
        let is_same = |named: fs::Metadata| (named.dev(), named.ino()) == (held.dev(), held.ino());
        if fs::symlink_metadata(part).is_ok_and(is_same) {
            return Ok(file);
        }
    }
}

/// Renames a file, unless there is one of the new name.
fn rename(from: &Path, to: &Path) -> Result<(), PartialError> {
    use rustix::io::Errno;
    match renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
        Ok(()) => Ok(()),
        Err(Errno::EXIST) => Err(PartialError::Exists),
        // Not every file system can do both at once.
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => match fs::symlink_metadata(to) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(fs::rename(from, to)?),
            _ => Err(PartialError::Exists),
        },
        Err(error) => Err(io::Error::from(error).into()),
    }
}
