//! The thumbnails in a library that were fetched from others. The user's own ones are stored separately, because nobody
//! could send them again.

use std::{
    fs::{self, DirBuilder},
    io::{self, ErrorKind},
    os::unix::fs::DirBuilderExt as _,
    path::PathBuf,
};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_NOW, utimensat};
use veil_crypto::seal::MAX_THUMBNAIL_BYTES;
use veil_directory::Listing;
use veil_env::FileError;
use veil_types::ImageId;

use super::{Library, thumbnails::write};
use crate::reserve::Room;

/// The folder for them, in the hidden folder.
const FOLDER: &str = "fetched-thumbnails";
/// Their maximum total size, bytes. Otherwise, strangers who grant many images could fill the disk.
const MAX_BYTES: usize = 128 << 20;

/// The thumbnails that were fetched from others. Several programs may use them at the same time.
#[derive(Debug)]
pub struct FetchedThumbnails {
    folder: PathBuf,
    /// How many there are at most. Counting them also limits the number of files.
    limit: usize,
}

impl Library {
    /// The thumbnails that were fetched from others.
    pub fn fetched_thumbnails(&self) -> FetchedThumbnails {
        FetchedThumbnails { folder: self.hidden().join(FOLDER), limit: MAX_BYTES / MAX_THUMBNAIL_BYTES }
    }
}

impl FetchedThumbnails {
    fn file(&self, image: ImageId) -> PathBuf {
        self.folder.join(format!("{image}.jpg"))
    }

    /// The file with the thumbnail of an image, if it is here.
    pub fn find(&self, image: ImageId) -> Option<PathBuf> {
        Some(self.file(image)).filter(|path| path.is_file())
    }

    /// Keeps the thumbnail of an image. If there are too many, the least recently used ones are deleted.
    ///
    /// # Errors
    /// If a file cannot be written or deleted.
    pub fn keep(&self, image: ImageId, picture: &[u8]) -> Result<(), FileError> {
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&self.folder);
        made.map_err(FileError::at(&self.folder))?;
        let _space = Room::claim(&self.folder, picture.len() as u64).map_err(FileError::at(&self.folder))?;
        write(&self.file(image), picture)?;
        self.make_room()
    }

    /// Deletes the thumbnails of all images that the user may not view any more.
    pub(crate) fn keep_only(&self, is_viewable: impl Fn(ImageId) -> bool) {
        for path in fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
            let image = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok());
            if image.is_some_and(|image| !is_viewable(image)) {
                // If this fails, it is tried again the next time.
                let _ = fs::remove_file(path);
            }
        }
    }

    fn make_room(&self) -> Result<(), FileError> {
        let files = || -> io::Result<Vec<PathBuf>> {
            fs::read_dir(&self.folder)?.map(|entry| entry.map(|entry| entry.path())).collect()
        };
        let mut files = files().map_err(FileError::at(&self.folder))?;
        let surplus = files.len().saturating_sub(self.limit);
        if surplus > 0 {
            // Files that another program has just deleted have no time. They come first, and count as deleted here.
            files.sort_by_cached_key(|path| fs::metadata(path).and_then(|found| found.modified()).ok());
        }
        for path in files.iter().take(surplus) {
            match fs::remove_file(path) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(FileError::at(path)(error)),
                _ => {}
            }
        }
        Ok(())
    }

    /// The images of others in a list that the user may view now, and whose thumbnails are not here. The thumbnails that
    /// are here count as used.
    ///
    /// If there is no room for the thumbnails of all these images, the last ones are left out. Otherwise, they would
    /// displace each other, and some would be missing each time.
    pub fn missing<'a>(&self, lines: &'a [Listing]) -> Vec<&'a Listing> {
        let viewable = lines.iter().filter(|line| line.views_left.is_some_and(|left| left > 0));
        viewable.take(self.limit).filter(|line| !self.note_use(line.image)).collect()
    }

    /// Returns whether the thumbnail is here.
    fn note_use(&self, image: ImageId) -> bool {
        let Some(path) = self.find(image) else { return false };
        let now = Timespec { tv_sec: 0, tv_nsec: UTIME_NOW };
        let times = Timestamps { last_access: now, last_modification: now };
        // If this fails, the thumbnail is deleted earlier than it should be.
        let _ = utimensat(CWD, &path, &times, AtFlags::empty());
        true
    }
}

#[cfg(test)]
mod tests {
    use std::{
        fs::File,
        time::{Duration, SystemTime},
    };

    use super::*;

    fn listing(image: u128, views_left: Option<u32>) -> Listing {
        let owner = "anna".parse().unwrap();
        Listing { image: ImageId(image), owner, length: 1, views_left, title: String::new() }
    }

    #[test]
    fn those_that_were_not_used_for_longest_make_room_and_own_ones_stay() {
        let folder = tempfile::tempdir().unwrap();
        let library = Library::at(folder.path());
        let own = library.keep_thumbnail(ImageId(1), b"own").unwrap();
        let thumbnails = FetchedThumbnails { limit: 2, ..library.fetched_thumbnails() };
        // Keeps a thumbnail that was fetched `at` seconds after 1970.
        let keep = |image: u128, at: u64| {
            thumbnails.keep(ImageId(image), b"fetched").unwrap();
            let file = File::options().write(true).open(thumbnails.file(ImageId(image))).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(at)).unwrap();
        };
        let here = || [2, 3, 4, 5].map(|image| library.thumbnail(ImageId(image)).is_some());
        keep(2, 10);
        keep(3, 20);
        assert_eq!(here(), [true, true, false, false]);
        // The older one is used.
        assert!(thumbnails.missing(&[listing(2, Some(1))]).is_empty());
        keep(4, 30);
        assert_eq!(here(), [true, false, true, false]);
        keep(5, 40);
        assert_eq!(here(), [true, false, false, true]);
        assert_eq!(library.thumbnail(ImageId(1)), Some(own));
    }

    #[test]
    fn no_more_are_missing_than_there_is_room_for() {
        let folder = tempfile::tempdir().unwrap();
        let thumbnails = FetchedThumbnails { limit: 2, ..Library::at(folder.path()).fetched_thumbnails() };
        // An own image, one without views left, and three that the user may view.
        let lines = [(1, None), (2, Some(0)), (3, Some(1)), (4, Some(1)), (5, Some(1))];
        let lines = lines.map(|(image, views_left)| listing(image, views_left));
        let missing = || thumbnails.missing(&lines).iter().map(|line| line.image).collect::<Vec<_>>();
        assert_eq!(missing(), [ImageId(3), ImageId(4)]);
        thumbnails.keep(ImageId(3), b"fetched").unwrap();
        assert_eq!(missing(), [ImageId(4)]);
    }
}
