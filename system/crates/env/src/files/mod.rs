//! Reads and writes users' files. Written ones are either complete or do not exist, however the program ends.

pub mod interrupt;
mod path;
pub mod secret;
mod temporary;
pub mod text;
mod version;

use std::{io, path::Path};

pub use self::{
    path::{is_clutter, resolve},
    temporary::{Existing, Readers, TemporaryFile, folder_of},
    version::check_folder_version,
};
use veil_types::shown;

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
