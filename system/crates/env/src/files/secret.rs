//! Files that contain secrets, or belong to them.

use std::{
    fs::File,
    io::{ErrorKind, Read, Write},
    path::Path,
};

use super::{Existing, FileError, Readers, TemporaryFile};

/// Maximum number of bytes that are read: a key of 64 digits, and some line breaks.
const LIMIT: u64 = 1024;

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
fn beside(path: &Path, text: &str, mode: u32) -> std::io::Result<TemporaryFile> {
    let mut beside = TemporaryFile::new(path, Readers::Owner)?;
    writeln!(beside.file(), "{text}")?;
    if mode != PRIVATE {
        beside.set_mode(mode)?;
    }
    Ok(beside)
}

/// Reads a file that [`create`] has written.
pub fn read(file: &File, path: &Path) -> Result<String, FileError> {
    let mut text = String::new();
    file.take(LIMIT).read_to_string(&mut text).map_err(FileError::at(path))?;
    Ok(text)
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
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "first\n");
        // No temporary file remains after the refusal.
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_folder_that_is_missing_is_named() {
        let error = create(Path::new("/nonexistent/cluster.key"), "first").unwrap_err();
        assert_eq!(error.to_string(), "/nonexistent/cluster.key");
    }
}
