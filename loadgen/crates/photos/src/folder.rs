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
    #[error("{}: {reason}; expected a PNG or JPEG file", path.display())]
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
    /// The photos in the folder `path` and its subfolders, by name. What file managers leave there is ignored, and other
    /// files that are neither PNG nor JPEG are skipped with a warning.
    ///
    /// # Errors
    /// If there are no photos, something cannot be read, or a file that is named as a photo is too large or none.
    pub fn from_folder(path: &Path) -> Result<Self, PhotoError> {
        let mut files = files_in(path)?;
        // The order of files in a folder differs between systems.
        files.sort();
        let (mut photos, mut total) = (Vec::new(), 0);
        let mut skipped = Vec::new();
        for file in files {
            let bytes = match read(&file) {
                Err(_)
                    if !matches!(ImageFormat::from_path(&file), Ok(ImageFormat::Png | ImageFormat::Jpeg)) =>
                {
                    skipped.push(file);
                    continue;
                }
                read => read?,
            };
            total += bytes.len() as u64;
            if total > MAX_SET {
                return Err(PhotoError::SetTooLarge { path: path.to_owned() });
            }
            let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
            photos.push(Photo::new(name, bytes));
        }
        if let Some(first) = skipped.first() {
            tracing::warn!(
                "files that are neither PNG nor JPEG are skipped: {}, such as {}",
                skipped.len(),
                first.display()
            );
        }
        if photos.is_empty() {
            return Err(PhotoError::Empty { path: path.to_owned() });
        }
        Ok(Self { photos })
    }
}

/// Everything but folders below a folder. Links to folders are not followed, because they may form a circle.
fn files_in(folder: &Path) -> Result<Vec<PathBuf>, PhotoError> {
    let io = |source| PhotoError::Io { path: folder.to_owned(), source };
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(io)? {
        let entry = entry.map_err(io)?;
        match entry.file_type().map_err(io)?.is_dir() {
            _ if veil_env::files::is_clutter(&entry.file_name()) => {}
            true => files.extend(files_in(&entry.path())?),
            false => files.push(entry.path()),
        }
    }
    Ok(files)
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
