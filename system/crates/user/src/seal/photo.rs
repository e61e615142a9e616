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
use veil_crypto::seal::{Original, OriginalError, has_location, without_metadata};
use veil_directory::title_of;
use veil_types::Media;

/// How much of a file shows its kind, bytes.
const HEAD_LEN: u64 = 512;

/// A photo as it will be sealed. Clones share its bytes.
#[derive(Debug, Clone)]
pub struct Photo {
    bytes: Bytes,
    digest: [u8; 32],
    media: Media,
    has_location: bool,
    is_stripped: bool,
    /// The hash of the file, if metadata was removed from it.
    file_digest: Option<[u8; 32]>,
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
    /// A location is left in a place that cannot be told from the picture.
    #[error("its location cannot be removed")]
    Location,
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
    /// Checks one of many files, and removes its metadata if asked to. Otherwise, no byte changes.
    ///
    /// # Errors
    /// If it is no photo, is a sealed image, or its metadata cannot be removed.
    pub fn new(file: Bytes, strip_metadata: bool) -> Result<Self, PhotoError> {
        if stego::carrier::is_marked(&file) {
            return Err(PhotoError::Sealed);
        }
        Self::chosen(file, strip_metadata)
    }

    /// Like [`Self::new`], for a file that the user has chosen by itself. It may be a sealed image.
    ///
    /// # Errors
    /// If it is no photo, or its metadata cannot be removed.
    pub fn chosen(mut bytes: Bytes, strip_metadata: bool) -> Result<Self, PhotoError> {
        let media = Original::check(&bytes)?.media;
        let file_digest = strip_metadata.then(|| blake3::hash(&bytes).into());
        if strip_metadata {
            bytes = without_metadata(bytes).map_err(PhotoError::Metadata)?;
        }
        match has_location(&bytes) {
            true if strip_metadata => Err(PhotoError::Location),
            has_location => {
                let digest = blake3::hash(&bytes).into();
                Ok(Self {
                    bytes,
                    digest,
                    media,
                    has_location,
                    is_stripped: strip_metadata,
                    file_digest,
                    queued_ms: None,
                })
            }
        }
    }

    /// Sets the time with which its image's id begins. Photos are sealed in parallel, and only their ids order those
    /// without a name, so a batch gives each a later time than the one before.
    #[doc(hidden)]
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
        let stripped = || Some(blake3::hash(&without_metadata(self.bytes.clone()).ok()?).into());
        self.file_digest.or_else(stripped).filter(|other| *other != self.digest)
    }

    /// Its format.
    pub fn media(&self) -> Media {
        self.media
    }

    /// Whether viewers would learn where it was taken. Its owner has to be told.
    pub fn has_location(&self) -> bool {
        self.has_location
    }

    /// The default title: the name of its file. Without metadata, there is none, because cameras write the time into names.
    pub fn title(&self, file_name: &str) -> String {
        self.title_keeping(file_name, KeptNames::None)
    }

    /// The same, but some names are kept even without metadata.
    #[doc(hidden)]
    pub fn title_keeping(&self, file_name: &str, kept: KeptNames) -> String {
        let is_kept = match kept {
            KeptNames::None => false,
            KeptNames::Undated => !tells_time(file_name),
            KeptNames::All => true,
        };
        if is_kept || !self.is_stripped { title_of(file_name) } else { String::new() }
    }
}

/// Which file names become titles although metadata is removed.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub enum KeptNames {
    None,
    Undated,
    All,
}

/// Whether a name may contain a date or time. There are too many ways to write one, so this counts digits and numbers. A
/// camera's counter has at most five digits.
#[doc(hidden)]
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
            assert_eq!(Photo::new(content.to_vec().into(), false).unwrap_err().is_no_photo(), is_no_photo);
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

    #[test]
    fn a_format_that_the_cluster_does_not_take_yet_is_explained_and_stops_no_batch() {
        let refusal = veil_directory::Directory::default().require_version(2).unwrap_err();
        let error = crate::UserError::Client(refusal.into());
        assert!(error.is_about_photo());
        assert!(
            error.to_string().contains("other than JPEG and PNG: convert the photo, or ask the operator")
        );
    }

    fn test_photo() -> Vec<u8> {
        let mut file = io::Cursor::new(Vec::new());
        image::RgbImage::new(30, 20).write_to(&mut file, image::ImageFormat::Jpeg).unwrap();
        file.into_inner()
    }

    #[test]
    fn without_metadata_there_is_no_location_and_no_title() {
        let file = Bytes::from([&test_photo()[..], b"exif:GPSLatitude='52,30.9N'"].concat());
        let exact = Photo::new(file.clone(), false).unwrap();
        assert_eq!((exact.bytes(), exact.has_location(), &*exact.title("a.jpg")), (&file, true, "a.jpg"));
        let stripped = Photo::new(file, true).unwrap();
        assert_eq!((stripped.has_location(), &*stripped.title("a.jpg")), (false, ""));
    }
}
