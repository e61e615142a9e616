//! Files that contain secrets, or belong to them.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Write},
    os::unix::fs::{MetadataExt as _, fchown},
    path::Path,
};

use super::{Existing, FileError, Readers, TemporaryFile, text};

/// Maximum size of a file, bytes.
const LIMIT: u64 = 64 << 10;

/// The mode of a file that only its owner can read.
pub const PRIVATE: u32 = 0o600;
/// The mode of a file that everybody can read.
pub const PUBLIC: u32 = 0o644;

/// Creates a file that only its owner can read, and writes it to disk. Returns `None` and changes nothing if
/// it exists.
pub fn create(path: &Path, text: &str) -> Result<Option<File>, FileError> {
    create_with(path, text, PRIVATE)
}

/// Creates a file with this mode, in the same way.
pub fn create_with(path: &Path, text: &str, mode: u32) -> Result<Option<File>, FileError> {
    let make = || match beside(path, text, mode)?.persist(Existing::Kept) {
        Ok(file) => Ok(Some(file)),
        Err(taken) if taken.kind() == ErrorKind::AlreadyExists => Ok(None),
        Err(failed) => Err(failed),
    };
    make().map_err(FileError::at(path))
}

/// Atomically creates or replaces a file, and writes it to disk.
pub fn replace(path: &Path, text: &str, mode: u32) -> Result<(), FileError> {
    let make = || beside(path, text, mode)?.persist(Existing::Replaced).map(drop);
    make().map_err(FileError::at(path))
}

/// Like [`replace`], for a file that its user may have arranged: it keeps its owner, group and permissions, and a symbolic
/// link to it stays one. `mode` is that of a new file.
pub fn update(path: &Path, text: &str, mode: u32) -> Result<(), FileError> {
    let target = match fs::canonicalize(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return replace(path, text, mode),
        target => target,
    };
    let make = |target: std::path::PathBuf| {
        let mut new = beside(&target, text, PRIVATE)?;
        copy_access(&target, &mut new)?;
        new.persist(Existing::Replaced).map(drop)
    };
    target.and_then(make).map_err(FileError::at(path))
}

/// Lets those read a new file who can read the old one.
fn copy_access(path: &Path, new: &mut TemporaryFile) -> io::Result<()> {
    let old = fs::metadata(path)?;
    let (owner, group) = (old.uid(), old.gid());
    let group_matters = old.mode() & 0o070 != (old.mode() & 0o007) << 3;
    let kept = fchown(&*new.file(), Some(owner), Some(group));
    if let Err(error) = kept
        && (group_matters || new.file().metadata()?.uid() != owner)
    {
        let reason =
            format!("it belongs to user {owner} and group {group}: run this as that user, or as root");
        return Err(io::Error::new(error.kind(), reason));
    }
    new.set_mode(old.mode() & 0o777)?;
    #[cfg(target_os = "linux")]
    {
        const ACL: &str = "system.posix_acl_access";
        let mut acl = [0_u8; 4096];
        if let Ok(len) = rustix::fs::getxattr(path, ACL, &mut acl) {
            rustix::fs::fsetxattr(&*new.file(), ACL, &acl[..len], rustix::fs::XattrFlags::empty())?;
        }
    }
    Ok(())
}

/// Reads a file, if it exists.
pub fn read_if_there(path: &Path) -> Result<Option<String>, FileError> {
    match File::open(path) {
        Ok(file) => read(&file, path).map(Some),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).map_err(FileError::at(path)),
    }
}

/// Creates the temporary file. It has the right mode from the beginning, and an interruption never leaves an
/// incomplete key.
fn beside(path: &Path, text: &str, mode: u32) -> io::Result<TemporaryFile> {
    let mut beside = TemporaryFile::new(path, Readers::Owner)?;
    writeln!(beside.file(), "{text}")?;
    if mode != PRIVATE {
        beside.set_mode(mode)?;
    }
    Ok(beside)
}

/// Reads a file that [`create`] has written. Damaged bytes become U+FFFD, so that the caller can name the damage or do without
/// the file.
pub fn read(file: &File, path: &Path) -> Result<String, FileError> {
    Ok(veil_types::text::decode_lossy(&text::take(file, LIMIT).map_err(FileError::at(path))?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_for_its_owner_alone_and_never_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("cluster.key");
        assert!(create(&path, "first").unwrap().is_some());
        assert_eq!(test_support::mode(&path), 0o600);
        assert!(create(&path, "second").unwrap().is_none());
        assert_eq!(fs::read_to_string(&path).unwrap(), "first\n");
        // No temporary file remains after the refusal.
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn an_updated_file_keeps_its_link_its_mode_and_its_owner() {
        let folder = tempfile::tempdir().unwrap();
        let [link, file] = ["link", "file"].map(|name| folder.path().join(name));
        update(&file, "first", 0o640).unwrap();
        std::os::unix::fs::symlink("file", &link).unwrap();
        // Only root can give a file away.
        let _ = std::os::unix::fs::chown(&file, Some(65534), Some(65533));
        let access =
            || fs::metadata(&file).map(|file| (file.uid(), file.gid(), file.mode() & 0o777)).unwrap();
        let before = access();
        update(&link, "second", PRIVATE).unwrap();
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(&file).unwrap(), "second\n");
        assert_eq!((access(), before.2), (before, 0o640));
    }

    #[test]
    fn a_folder_that_is_missing_is_named() {
        let error = create(Path::new("/nonexistent/cluster.key"), "first").unwrap_err();
        assert_eq!(error.to_string(), "/nonexistent/cluster.key");
    }
}
