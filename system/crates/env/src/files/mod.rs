//! Reads and writes users' files. Written ones are either complete or do not exist, however the program ends.

pub mod interrupt;
mod lock;
mod path;
pub mod secret;
mod temporary;
pub mod text;

use std::{
    io::{self, ErrorKind},
    path::Path,
};

use veil_types::{StoredFormat, shown};

pub use self::{
    lock::LockFile,
    path::{is_clutter, resolve},
    temporary::{Existing, Readers, TemporaryFile, folder_of, write_whole},
};

/// A file that cannot be read or written.
#[derive(Debug, thiserror::Error)]
#[error("{name}")]
pub struct FileError {
    /// The name of the file.
    name: String,
    /// The system's error.
    #[source]
    reason: io::Error,
}

impl FileError {
    /// Turns an I/O error into this one, for use with `map_err`.
    pub fn at(path: &Path) -> impl Fn(io::Error) -> Self {
        move |reason| Self { name: shown(path), reason }
    }
}

/// The file with the version, as a decimal number. A folder without it has version 1.
const NAME: &str = "format-version";
/// Maximum number of bytes that are read of it.
const LIMIT: u64 = 64;

/// Checks that this program reads the files of a folder. The folder need not exist.
///
/// # Errors
/// If it has another version, or the version cannot be read.
pub fn check_folder_version(folder: &Path, format: StoredFormat) -> Result<(), FileError> {
    let path = folder.join(NAME);
    let found = match text::read_lines(&path, LIMIT) {
        // What is wrong with the folder itself shows when it is used.
        Err(_) if !path.exists() => Ok(1),
        Err(error) => Err(error),
        Ok(text) => {
            text.trim().parse().map_err(|_| io::Error::new(ErrorKind::InvalidData, "expected a number"))
        }
    };
    found.and_then(|found| Ok(format.check(found)?)).map_err(FileError::at(&path))
}
