//! The library: a folder with a user's sealed images, their own and those of others.
//!
//! Only the files count. They can be added, renamed or deleted at any time, even while the peer runs. Everything else
//! that the peer knows is in the hidden folder `.veil`.

mod bell;
pub(super) mod database;
mod fetched_thumbnails;
pub(super) mod files;
mod index;
mod originals;
mod own_trash;
mod records;
mod scan;
pub(super) mod store;
mod thumbnails;
pub(super) mod trash;
pub(super) mod verify;

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    fs::{self, DirBuilder, File, TryLockError},
    io::{self, Write as _},
    os::unix::{ffi::OsStrExt as _, fs::DirBuilderExt as _},
    path::{Path, PathBuf},
};

pub(crate) use self::{
    bell::{Bell, ring},
    index::Index,
    scan::{Changes, Scan},
};
pub use self::{
    scan::{Item, Stamp},
    thumbnails::Audience,
};
use veil_env::{
    FileError,
    files::{Existing, LockFile, Readers, TemporaryFile, check_folder_version},
};
use veil_types::{ImageId, UserName};
use veil_user::{CopyError, Home, UserError};

use crate::{
    LIBRARY_FORMAT,
    transfer::{check_partial_version, file_name, image_in},
};

/// The hidden folder for what belongs to the peer.
const HIDDEN: &str = ".veil";
/// The extension of a file while it is being fetched.
const PARTIAL: &str = "part";
/// The folder for manifests of images that were fetched, each in a file that is named after its image. It is in the hidden
/// folder.
const MANIFESTS: &str = "manifests";

/// A user's library. It may not exist yet.
#[derive(Debug, Clone)]
pub struct Library {
    folder: PathBuf,
    /// Whether it was set up outside of the home folder, where a drive may be missing.
    is_elsewhere: bool,
}

/// Held by the peer that keeps a library.
#[derive(Debug)]
pub struct Kept {
    _lock: LockFile,
}

/// Locks a file until the result is dropped, and creates it if it is missing. `None` if another program has locked it.
pub(crate) fn lock(path: &Path) -> Result<Option<Kept>, FileError> {
    // The file is never deleted, because a lock on a deleted file would not keep others away.
    let opened = File::options().write(true).create(true).truncate(false).open(path);
    let file = LockFile::from(opened.map_err(FileError::at(path))?);
    match file.try_lock() {
        Ok(()) => Ok(Some(Kept { _lock: file })),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(FileError::at(path)(error)),
    }
}

/// Why a library cannot be kept.
#[derive(Debug, thiserror::Error)]
pub enum KeepError {
    /// Another peer keeps it.
    #[error("another peer of {user} is running already, with the library {}", veil_types::shown(folder))]
    Taken {
        /// Whose library it is.
        user: UserName,
        /// Its folder.
        folder: PathBuf,
    },
    /// A file cannot be used.
    #[error("{0}")]
    File(#[source] FileError),
}

impl From<FileError> for KeepError {
    fn from(error: FileError) -> Self {
        Self::File(error)
    }
}

impl Library {
    /// The library of a user on this device.
    ///
    /// # Errors
    /// If the file that names the folder cannot be read, a newer program has written the library, or it was set up on a drive
    /// that is not there now.
    pub fn of(home: &Home, user: &UserName) -> Result<Self, UserError> {
        let library = Self::location(home, user)?;
        library.check_present()?;
        Ok(library)
    }

    /// Like [`Self::of`], for callers that can do without a library that is not there now.
    ///
    /// # Errors
    /// If the file that names the folder cannot be read, or a newer program has written the library.
    pub fn location(home: &Home, user: &UserName) -> Result<Self, UserError> {
        let folder = home.library(user)?;
        let libraries = home.folder().join("library");
        let is_linked = [&folder, &libraries].iter().any(|path| path.is_symlink() && !path.exists());
        let library = Self { is_elsewhere: is_linked || !folder.starts_with(libraries), folder };
        library.check_version()?;
        Ok(library)
    }

    fn check_version(&self) -> Result<(), FileError> {
        check_folder_version(&self.hidden(), LIBRARY_FORMAT)
    }

    /// Fails if the library was set up elsewhere, and nothing of it is there. What was written to its mount point would be
    /// hidden by the drive.
    pub(crate) fn check_present(&self) -> Result<(), FileError> {
        let is_sealed = |entry: fs::DirEntry| entry.file_name().to_str().and_then(image_in).is_some();
        let has_images = || fs::read_dir(&self.folder).into_iter().flatten().flatten().any(is_sealed);
        if !self.is_elsewhere || self.exists() || has_images() {
            return Ok(());
        }
        let advice = "your library is not there: mount its drive. If it is lost, create the folder, and run `veil restore`";
        Err(FileError::at(&self.folder)(io::Error::other(advice)))
    }

    /// The library in this folder.
    pub fn at(folder: impl Into<PathBuf>) -> Self {
        Self { folder: folder.into(), is_elsewhere: false }
    }

    /// The folder with the sealed files. It may not exist yet.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Whether a peer has ever kept it.
    pub fn exists(&self) -> bool {
        self.lock_file().is_file()
    }

    pub(crate) fn lock_file(&self) -> PathBuf {
        self.hidden().join("lock")
    }

    /// The folder for what belongs to the peer.
    pub(crate) fn hidden(&self) -> PathBuf {
        self.folder.join(HIDDEN)
    }

    /// Creates the library if it does not exist, and keeps other peers away until the result is dropped.
    ///
    /// # Errors
    /// If another peer of `user` keeps it, or a file cannot be used.
    pub fn keep(&self, user: &UserName) -> Result<Kept, KeepError> {
        self.check_version()?;
        let hidden = self.hidden();
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&hidden);
        made.map_err(FileError::at(&hidden))?;
        let taken = || KeepError::Taken { user: user.clone(), folder: self.folder.clone() };
        lock(&self.lock_file())?.ok_or_else(taken)
    }

    /// The path under which an image is kept. The name follows from its id and title alone.
    pub fn path_for(&self, image: ImageId, title: &str) -> PathBuf {
        self.folder.join(file_name(image, title))
    }

    /// Puts a sealed file into the library, and tells the peer, if one is running. An image that is there already is
    /// replaced.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn put(&self, image: ImageId, title: &str, sealed: &[u8]) -> Result<PathBuf, FileError> {
        self.check_version()?;
        self.check_present()?;
        let path = self.path_for(image, title);
        let write = || -> io::Result<()> {
            let mut file = TemporaryFile::new(&path, Readers::Usual)?;
            file.file().write_all(sealed)?;
            file.persist(Existing::Replaced).map(drop)
        };
        write().map_err(FileError::at(&path))?;
        self.ring();
        Ok(path)
    }

    /// Tells the peer, if one is running, that there is something new.
    pub(crate) fn ring(&self) {
        ring(&self.hidden());
    }

    /// The file for the manifest of an image that is fetched. With it, the image can be passed on.
    pub fn manifest_file(&self, image: ImageId) -> PathBuf {
        self.hidden().join(MANIFESTS).join(image.to_string())
    }

    /// All images that were ever fetched completely. Some may not be here any more.
    pub(crate) fn ever_fetched(&self) -> BTreeSet<ImageId> {
        // Without the folder, nothing was fetched.
        let names = fs::read_dir(self.hidden().join(MANIFESTS)).into_iter().flatten().flatten();
        names.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
    }

    /// The names of files that were not fetched completely.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn partial(&self) -> Result<Vec<OsString>, FileError> {
        let in_folder = FileError::at(&self.folder);
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.folder).map_err(&in_folder)? {
            let name = entry.map_err(&in_folder)?.file_name();
            let path = Path::new(&name);
            if path.extension().is_some_and(|ending| ending.as_bytes() == PARTIAL.as_bytes()) {
                names.extend(path.file_stem().map(OsString::from));
            }
        }
        names.sort();
        Ok(names)
    }

    /// The files in which earlier attempts have begun to store images. An image may have had another title then.
    pub(crate) fn all_begun(&self) -> BTreeMap<ImageId, PathBuf> {
        // If the folder cannot be read, nothing can be fetched into it either.
        let names = self.partial().unwrap_or_default().into_iter().rev();
        names.filter_map(|name| Some((image_in(name.to_str()?)?, self.folder.join(name)))).collect()
    }

    pub(crate) fn begun(&self, image: ImageId) -> Option<PathBuf> {
        self.all_begun().remove(&image)
    }

    /// Deletes what earlier attempts have fetched of an image that is not complete.
    ///
    /// # Errors
    /// If a file cannot be deleted.
    pub(crate) fn discard_begun(&self, image: ImageId) -> Result<(), FileError> {
        let Some(begun) = self.begun(image) else { return Ok(()) };
        check_partial_version(&begun).map_err(FileError::at(&begun))?;
        // The file that names the others goes last.
        for ending in ["part.info", PARTIAL] {
            let path = begun.with_added_extension(ending);
            match fs::remove_file(&path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(FileError::at(&path)(error));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// The images with this id or title, as far as the names of the files tell. No file is read.
    pub fn named(&self, named: &str) -> Vec<ImageId> {
        let id = named.parse().ok();
        // Without the folder, there are none.
        let names = fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.file_name());
        let names = names.filter_map(|name| name.into_string().ok());
        let files: Vec<_> = names.filter_map(|name| Some((image_in(&name)?, name))).collect();
        let meant = |form: fn(&str) -> String| -> Vec<ImageId> {
            let is_meant = |image, name| id == Some(image) || form(&file_name(image, named)) == form(name);
            files.iter().filter(|(image, name)| is_meant(*image, name)).map(|(image, _)| *image).collect()
        };
        Some(meant(str::to_owned))
            .filter(|exact| !exact.is_empty())
            .unwrap_or_else(|| meant(veil_types::text::folded))
    }

    /// The images that were not fetched completely, with the sizes of their files, bytes.
    pub(crate) fn partial_images(&self) -> Result<BTreeMap<ImageId, u64>, FileError> {
        let size = |name: OsString| {
            let image = image_in(name.to_str()?)?;
            let file = self.folder.join(name).with_added_extension(PARTIAL);
            Some((image, fs::metadata(file).ok()?.len()))
        };
        Ok(self.partial()?.into_iter().filter_map(size).collect())
    }

    /// Reads which images are there, in the order of their ids.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn items(&self) -> Result<Vec<Item>, UserError> {
        let mut scan = Scan::default();
        self.update(&mut scan)?;
        let mut items: Vec<_> = scan.items().cloned().collect();
        items.sort_by_key(|item| item.image);
        Ok(items)
    }

    /// The public key of the cluster to which the images belong, if the peer has ever learned it.
    pub(crate) fn cluster_file(&self) -> PathBuf {
        self.hidden().join("cluster")
    }

    pub(crate) fn bell(&self) -> io::Result<Bell> {
        Bell::hang(&self.hidden())
    }

    /// Looks at all files.
    pub(crate) fn update(&self, scan: &mut Scan) -> Result<Changes, UserError> {
        scan.update(&self.folder, |image| self.manifest_file(image))
    }

    /// What a file contains; `None` if that is no sealed image.
    pub(crate) fn read_item(&self, path: &Path) -> Result<Option<Item>, CopyError> {
        scan::read_item(path, Stamp::of(&fs::metadata(path)?), |image| self.manifest_file(image))
    }

    pub(crate) fn index(&self) -> Index {
        Index::open(&self.hidden())
    }
}

#[cfg(test)]
mod tests;
