//! Reads photos from a folder that the user chooses.

use std::{
    fs::{self, File},
    io::{self, Cursor, Read as _},
    path::{Path, PathBuf},
};

use image::{ImageFormat, ImageReader};

use crate::{Photo, Photos};

/// Maximum size of a file, bytes.
const MAX_FILE: u64 = 16 << 20;
/// Maximum size of the set, bytes. It is held in memory.
const MAX_SET: u64 = 1 << 30;

/// Why a folder cannot be used as a set of photos.
#[derive(Debug, thiserror::Error)]
pub enum PhotoError {
    /// The folder or a file of it cannot be read.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or folder that cannot be read.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// The folder contains something other than a photo.
    #[error("{}: {reason}; a folder of photos holds PNG and JPEG files and nothing else", path.display())]
    NotAPhoto {
        /// The path of the invalid file.
        path: PathBuf,
        /// Why it is invalid.
        reason: String,
    },
    /// A file is too large.
    #[error("{}: {bytes} bytes; a photo has at most {MAX_FILE}", path.display())]
    TooLarge {
        /// The file that is too large.
        path: PathBuf,
        /// How large it is.
        bytes: u64,
    },
    /// All files together are too large.
    #[error("{}: more than {MAX_SET} bytes of photos; they are held in memory during a run", path.display())]
    SetTooLarge {
        /// The folder of the photos.
        path: PathBuf,
    },
    /// There is nothing to seal.
    #[error("{}: no photos in it", path.display())]
    Empty {
        /// The folder without photos.
        path: PathBuf,
    },
}

impl Photos {
    /// The photos in the folder `path`, by name. Nothing is skipped: whatever is not a PNG or JPEG
    /// file of at most 16 MiB is an error.
    ///
    /// # Errors
    /// If the folder is empty or cannot be read, or a file cannot be read, is too large, or is not a photo.
    pub fn from_folder(path: &Path) -> Result<Self, PhotoError> {
        let io = |source| PhotoError::Io { path: path.to_owned(), source };
        let entries = fs::read_dir(path).map_err(io)?.map(|entry| Ok(entry?.path()));
        let mut files = entries.collect::<Result<Vec<_>, _>>().map_err(io)?;
        // The order of files in a folder differs between systems.
        files.sort();
        let (mut photos, mut total) = (Vec::new(), 0);
        for file in files {
            let bytes = read(&file)?;
            total += bytes.len() as u64;
            if total > MAX_SET {
                return Err(PhotoError::SetTooLarge { path: path.to_owned() });
            }
            let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
            photos.push(Photo::new(name, bytes));
        }
        if photos.is_empty() {
            return Err(PhotoError::Empty { path: path.to_owned() });
        }
        Ok(Self { photos })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, PhotoError> {
    let io = |source| PhotoError::Io { path: path.to_owned(), source };
    let not_a_photo =
        |reason: &str| PhotoError::NotAPhoto { path: path.to_owned(), reason: reason.to_owned() };
    // Checked before opening, because opening a pipe would block.
    let kind = fs::metadata(path).map_err(io)?;
    if !kind.is_file() {
        let reason = if kind.is_dir() { "a folder" } else { "not a plain file" };
        return Err(not_a_photo(reason));
    }
    if kind.len() > MAX_FILE {
        return Err(PhotoError::TooLarge { path: path.to_owned(), bytes: kind.len() });
    }
    let mut bytes = Vec::new();
    (File::open(path).map_err(io)?.take(MAX_FILE).read_to_end(&mut bytes)).map_err(io)?;
    match image::guess_format(&bytes) {
        Ok(format @ (ImageFormat::Png | ImageFormat::Jpeg)) => {
            (ImageReader::with_format(Cursor::new(&bytes), format).into_dimensions())
                .map_err(|e| not_a_photo(&format!("its header is damaged: {e}")))?;
        }
        Ok(other) => return Err(not_a_photo(&format!("a {} file", other.extensions_str()[0]))),
        Err(_) => return Err(not_a_photo("not a picture")),
    }
    Ok(bytes)
}
