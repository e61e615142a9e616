//! Decides whether a file is a photo to be sealed, and what its viewers would learn from it.

use std::{
    ffi::OsStr,
    fs::File,
    io::{self, Read as _},
    os::unix::ffi::OsStrExt as _,
    path::Path,
};

use bytes::Bytes;
use stego::FormatError;
use veil_crypto::seal::{
    LocationError, Original, OriginalError, has_location, without_location, without_metadata,
};
use veil_directory::title_of;
use veil_types::Media;

/// How much of a file shows its kind, bytes.
const HEAD_LEN: u64 = 512;

/// What is removed from a photo before it is sealed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Removal {
    /// Nothing: viewers learn where it was taken.
    Nothing,
    /// Its [location](without_location), if it has one.
    #[default]
    Location,
    /// All its metadata.
    Metadata,
}

/// A photo as it will be sealed. Clones share its bytes.
#[derive(Debug, Clone)]
pub struct Photo {
    bytes: Bytes,
    digest: [u8; 32],
    media: Media,
    has_location: bool,
    removal: Removal,
    /// The owner's file, if something was removed from it.
    file: Option<Bytes>,
    pub(super) queued_ms: Option<u64>,
}

/// Why a file is not sealed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PhotoError {
    /// It has no supported format, is damaged, or is too large.
    #[error(transparent)]
    Original(#[from] OriginalError),
    /// It is a sealed image, or the cover that is left of one.
    #[error("it is a sealed image")]
    Sealed,
    /// Its metadata was to be removed.
    #[error("its metadata cannot be removed: {0}")]
    Metadata(OriginalError),
    /// Its viewers would learn where it was taken.
    #[error(transparent)]
    Location(#[from] LocationError),
}

impl PhotoError {
    /// Whether it is another kind of file, such as a video. A batch skips those. The others are photos that have failed.
    pub fn is_no_photo(&self) -> bool {
        let is_other = |error: &FormatError| !matches!(error, FormatError::CutOff { .. });
        matches!(self, Self::Original(OriginalError::Format(error)) if is_other(error))
            || matches!(self, Self::Sealed)
    }

    /// Like [`Self::is_no_photo`], but a file with the name of a photo is a damaged one, whatever it contains.
    pub fn is_skipped(&self, name: &Path) -> bool {
        const ENDINGS: [&str; 10] =
            ["jpg", "jpeg", "png", "heic", "heif", "avif", "webp", "gif", "tif", "tiff"];
        let has_ending =
            |ending: &&str| name.extension().is_some_and(|found| found.eq_ignore_ascii_case(ending));
        matches!(self, Self::Sealed) || (self.is_no_photo() && !ENDINGS.iter().any(has_ending))
    }
}

impl Photo {
    /// Checks one of many files, and removes from it what `removal` says.
    ///
    /// # Errors
    /// If it is no photo, is a sealed image, or the removal fails.
    pub fn new(file: Bytes, removal: Removal) -> Result<Self, PhotoError> {
        if stego::carrier::is_marked(&file) {
            return Err(PhotoError::Sealed);
        }
        Self::chosen(file, removal)
    }

    /// Like [`Self::new`], for a file that the user has chosen by itself. It may be a sealed image.
    ///
    /// # Errors
    /// If it is no photo, or the removal fails.
    pub fn chosen(file: Bytes, removal: Removal) -> Result<Self, PhotoError> {
        let media = Original::check(&file)?.media;
        let bytes = match removal {
            Removal::Nothing => file.clone(),
            Removal::Location => without_location(file.clone())?,
            Removal::Metadata => {
                without_location(without_metadata(file.clone()).map_err(PhotoError::Metadata)?)?
            }
        };
        Ok(Self {
            digest: blake3::hash(&bytes).into(),
            media,
            has_location: removal == Removal::Nothing && has_location(&bytes),
            removal,
            file: (file != bytes).then_some(file),
            bytes,
            queued_ms: None,
        })
    }

    /// The owner's file, if it was changed only because it has a location.
    pub fn located_file(&self) -> Option<&Bytes> {
        self.file.as_ref().filter(|_| self.removal == Removal::Location)
    }

    /// The photo of that file.
    pub fn with_location(&self) -> Option<Self> {
        let bytes = self.located_file()?.clone();
        let digest = blake3::hash(&bytes).into();
        Some(Self { bytes, digest, has_location: true, removal: Removal::Nothing, file: None, ..*self })
    }

    /// Sets the time with which its image's id begins. Photos are sealed in parallel, and only their ids order those
    /// without a name, so a batch gives each a later time than the one before.
    #[must_use]
    pub fn queued_at(self, queued_ms: Option<u64>) -> Self {
        Self { queued_ms, ..self }
    }

    /// Why a regular file is no photo, if its beginning shows that. Videos and sealed images need not be read then.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn rule_out(path: &Path) -> io::Result<Option<PhotoError>> {
        let mut head = Vec::new();
        File::open(path)?.take(HEAD_LEN).read_to_end(&mut head)?;
        if stego::carrier::is_marked(&head) {
            return Ok(Some(PhotoError::Sealed));
        }
        Ok(Original::check(&head).err().map(PhotoError::from).filter(PhotoError::is_no_photo))
    }

    /// What viewers get.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    pub(crate) fn digest(&self) -> [u8; 32] {
        self.digest
    }

    /// The hash that it would have with the opposite choice about metadata, if that differs.
    pub(crate) fn other_digest(&self) -> Option<[u8; 32]> {
        let other = self.file.clone().or_else(|| without_metadata(self.bytes.clone()).ok())?;
        (other != self.bytes).then(|| blake3::hash(&other).into())
    }

    /// Its format.
    pub fn media(&self) -> Media {
        self.media
    }

    /// Whether viewers would learn where it was taken.
    pub fn has_location(&self) -> bool {
        self.has_location
    }

    /// The default title: the name of its file. Without metadata, there is none, because cameras write the time into names.
    pub fn title(&self, file_name: &str) -> String {
        self.title_keeping(file_name, KeptNames::None)
    }

    /// The same, but some names are kept even without metadata.
    pub fn title_keeping(&self, file_name: &str, kept: KeptNames) -> String {
        let is_kept = match kept {
            KeptNames::None => false,
            KeptNames::Undated => !tells_time(file_name),
            KeptNames::All => true,
        };
        if is_kept || self.removal != Removal::Metadata { title_of(file_name) } else { String::new() }
    }
}

/// Which file names become titles although metadata is removed.
#[derive(Debug, Clone, Copy)]
pub enum KeptNames {
    /// No name.
    None,
    /// Names that cannot contain a date or time.
    Undated,
    /// Every name.
    All,
}

/// Whether a name may contain a date or time. There are too many ways to write one, so this counts digits and numbers. A
/// camera's counter has at most five digits.
pub fn tells_time(name: &str) -> bool {
    const MONTHS: &str =
        "january february march april may june july august september october november december";
    let is_month = |word: &str| word.len() >= 3 && MONTHS.split(' ').any(|month| month.starts_with(word));
    let has_month = name.to_lowercase().split(|c: char| !c.is_alphabetic()).any(is_month);
    let numbers: Vec<usize> = name
        .split(|c: char| !c.is_numeric())
        .map(|number| number.chars().count())
        .filter(|len| *len > 0)
        .collect();
    // Such as `9.15` and `4 May 2026`, but not `IMG_1234 (2)`.
    numbers.iter().sum::<usize>() > 5
        || matches!(numbers[..], [1 | 2, 1 | 2 | 4] | [_, _, _, ..])
        || (has_month && !numbers.is_empty())
}

/// Whether files and folders of this name are left out without a word: hidden ones, such as `._IMG_1.JPG`, the previews
/// and deleted files that a NAS keeps, and others' photos as `veil view` saves them.
pub fn is_ignored_name(name: &OsStr) -> bool {
    const DELETED: [&str; 6] =
        ["#recycle", "#snapshot", "@Recycle", "@Recently-Snapshot", "RECYCLER", "Network Trash Folder"];
    let is_opened = Path::new(name).file_stem().is_some_and(|stem| stem.as_bytes().ends_with(b".opened"));
    veil_env::files::is_clutter(name)
        || is_opened
        || DELETED.iter().any(|known| name.eq_ignore_ascii_case(known))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sealed_copy::fixtures;

    #[test]
    fn other_files_are_told_from_damaged_photos_by_their_beginning() {
        let folder = tempfile::tempdir().unwrap();
        let jpeg = test_photo();
        for (content, is_no_photo) in [
            (&b"\0\0\0\x14ftypqt  \0\0\0\0qt  "[..], true),
            (&[0; 4_096], true),
            (&fixtures::sealed(), true),
            (&jpeg[..jpeg.len() - 9], false),
            (b"GIF89a", false),
        ] {
            let path = folder.path().join("file");
            std::fs::write(&path, content).unwrap();
            assert_eq!(
                Photo::new(content.to_vec().into(), Removal::Location).unwrap_err().is_no_photo(),
                is_no_photo
            );
            assert_eq!(Photo::rule_out(&path).unwrap().is_some(), is_no_photo);
        }
    }

    #[test]
    fn dates_and_times_are_told_from_counters() {
        for name in [
            "PXL_20261224_231502123.jpg",
            "IMG-20261224-WA0001.jpg",
            "Screenshot 2026-12-24 at 23.15.02.png",
            "1798154102.jpg",
            "1.5.26.jpg",
            "Dec 24.jpg",
            "4.5.jpg",
            "4 May 2026.jpg",
            "party 23h15.jpg",
            "٢٠٢٦١٢٢٤.jpg",
        ] {
            assert!(tells_time(name), "{name}");
        }
        for name in ["lake.jpg", "lake 10.png", "DSC01234.JPG", "IMG_1234 (2).HEIC"] {
            assert!(!tells_time(name), "{name}");
        }
    }

    fn test_photo() -> Vec<u8> {
        let mut file = io::Cursor::new(Vec::new());
        image::RgbImage::new(30, 20).write_to(&mut file, image::ImageFormat::Jpeg).unwrap();
        file.into_inner()
    }

    #[test]
    fn without_metadata_there_is_no_location_and_no_title() {
        let file = Bytes::from([&test_photo()[..], b"exif:GPSLatitude='52,30.9N'"].concat());
        let exact = Photo::new(file.clone(), Removal::Nothing).unwrap();
        assert_eq!((exact.bytes(), exact.has_location(), &*exact.title("a.jpg")), (&file, true, "a.jpg"));
        let usual = Photo::new(file.clone(), Removal::default()).unwrap();
        assert_eq!((has_location(usual.bytes()), &*usual.title("a.jpg")), (false, "a.jpg"));
        let stripped = Photo::new(file, Removal::Metadata).unwrap();
        assert_eq!((stripped.has_location(), &*stripped.title("a.jpg")), (false, ""));
    }
}
