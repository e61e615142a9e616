//! The copies that a keeper still holds after their owners have deleted the images. They are served to nobody.
//!
//! Each is a file in `.veil/deleted`, named `TIME ID OWNER` with the time at which the keeper learned of the deletion.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
    fs,
    path::PathBuf,
};

use veil_env::{FileError, files::folder_of};
use veil_types::{ImageId, UserName};
use veil_user::{RETENTION_MS, removed};

use super::{Item, Library, Stamp};
use crate::reserve::Room;

const FOLDER: &str = "deleted";

/// A file in the trash.
#[derive(Debug, Clone)]
pub struct Trashed {
    pub owner: UserName,
    pub until_ms: u64,
    pub bytes: u64,
    pub path: PathBuf,
}

/// The trash of a library, as it was when it was read.
pub struct Trash {
    library: Library,
    /// That of its folder, before it was read.
    stamp: Option<Stamp>,
    pub files: BTreeMap<ImageId, Trashed>,
}

impl Trash {
    pub fn of(library: &Library) -> Self {
        let read = |entry: fs::DirEntry| {
            let name = entry.file_name();
            let mut words = name.to_str()?.split(' ');
            let until_ms = words.next()?.parse::<u64>().ok()?.checked_add(RETENTION_MS)?;
            let (image, owner) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
            Some((
                image,
                Trashed { owner, until_ms, bytes: entry.metadata().ok()?.len(), path: entry.path() },
            ))
        };
        let stamp = Self::stamp(library);
        let entries = fs::read_dir(library.hidden().join(FOLDER)).into_iter().flatten().flatten();
        Self { library: library.clone(), stamp, files: entries.filter_map(read).collect() }
    }

    fn stamp(library: &Library) -> Option<Stamp> {
        fs::metadata(library.hidden().join(FOLDER)).ok().map(|found| Stamp::of(&found))
    }

    /// Reads it again if its folder has changed, and returns whether it has.
    pub fn reload(&mut self) -> bool {
        let has_changed = self.stamp != Self::stamp(&self.library);
        if has_changed {
            *self = Self::of(&self.library);
        }
        has_changed
    }

    /// Moves a file of the library here, unless there is one of its image already.
    pub fn put(&mut self, item: &Item, now_ms: u64) -> Result<(), FileError> {
        let Item { image, owner, .. } = item.clone();
        if self.files.contains_key(&image) {
            return Ok(());
        }
        let path = self.library.hidden().join(FOLDER).join(format!("{now_ms} {image} {owner}"));
        fs::create_dir_all(folder_of(&path)).map_err(FileError::at(&path))?;
        fs::rename(&item.path, &path).map_err(FileError::at(&item.path))?;
        self.files
            .insert(image, Trashed { owner, until_ms: now_ms + RETENTION_MS, bytes: item.bytes(), path });
        Ok(())
    }

    /// Moves the file of an image back into the library, if it is here, and returns its path.
    pub fn take_out(&mut self, image: ImageId) -> Result<Option<PathBuf>, FileError> {
        let Some(file) = self.files.remove(&image) else { return Ok(None) };
        let path = self.library.path_for(image, "");
        fs::rename(&file.path, &path).map_err(FileError::at(&file.path))?;
        Ok(Some(path))
    }

    /// Erases the chosen files with their records, and returns how many.
    pub fn erase(&mut self, is_chosen: impl Fn(ImageId, &Trashed) -> bool) -> Result<usize, FileError> {
        let before = self.files.len();
        for (image, file) in self.files.extract_if(.., |image, file| is_chosen(*image, file)) {
            for path in [self.library.record_file(image), self.library.manifest_file(image), file.path] {
                removed(&path, |path| fs::remove_file(path))?;
            }
        }
        Ok(before - self.files.len())
    }

    /// Erases the earliest deletions until those of `owner`, or else all, take at most so many bytes.
    pub fn shrink(&mut self, owner: Option<&UserName>, limit: u64) -> Result<(), FileError> {
        let mut bytes = self.bytes(owner);
        if bytes <= limit {
            return Ok(());
        }
        let mut by_age = BinaryHeap::from_iter(
            self.of_owner(owner).map(|(image, file)| (Reverse(file.until_ms), *image, file.bytes)),
        );
        let mut chosen = BTreeSet::new();
        while let Some((_, image, freed)) = by_age.pop().filter(|_| bytes > limit) {
            tracing::info!("the deleted image {image} is erased early, to make room");
            bytes -= freed;
            chosen.insert(image);
        }
        self.erase(|image, _| chosen.contains(&image)).map(drop)
    }

    /// The same until the disk has room for so many bytes. Erases nothing if that would not be enough.
    pub fn make_room(&mut self, owner: Option<&UserName>, bytes: u64) -> Result<(), FileError> {
        match Room::lacking(self.library.folder(), bytes) {
            0 => Ok(()),
            lacking => self.bytes(owner).checked_sub(lacking).map_or(Ok(()), |left| self.shrink(owner, left)),
        }
    }

    fn bytes(&self, owner: Option<&UserName>) -> u64 {
        self.of_owner(owner).map(|(_, file)| file.bytes).sum()
    }

    fn of_owner(&self, owner: Option<&UserName>) -> impl Iterator<Item = (&ImageId, &Trashed)> {
        self.files.iter().filter(move |(_, file)| owner.is_none_or(|owner| file.owner == *owner))
    }
}

#[cfg(test)]
mod tests {
    use stego::Cover;
    use veil_user::sealed_copy::fixtures::seal;

    use super::*;

    #[test]
    fn a_photo_comes_back_from_the_trash_of_a_release() {
        for release in ["ac55e338", "4e641b35"] {
            let folder = tempfile::tempdir().unwrap();
            test_support::stored::unpack(release, folder.path());
            let image = fs::read_to_string(folder.path().join("trash/deleted.id")).unwrap().parse().unwrap();
            let library = Library::at(folder.path().join("home-of-trash/library/carl"));
            let mut trash = Trash::of(&library);
            assert_eq!(
                Vec::from_iter(trash.files.iter().map(|(image, file)| (*image, file.owner.as_str()))),
                [(image, "anna")]
            );
            let item = library.read_item(&trash.take_out(image).unwrap().unwrap()).unwrap().unwrap();
            assert_eq!((item.image, item.owner.as_str()), (image, "anna"));
        }
    }

    #[test]
    fn the_earliest_deletions_of_an_owner_make_room_and_the_others_come_back_whole() {
        let folder = tempfile::tempdir().unwrap();
        let (library, sealed) = (Library::at(folder.path()), seal(b"original", &Cover::standard()).0);
        for (image, owner, at_ms) in [(1, "anna", 30), (2, "anna", 20), (3, "ben", 10)] {
            let item =
                library.read_item(&library.put(ImageId(image), "", &sealed).unwrap()).unwrap().unwrap();
            let item = Item { image: ImageId(image), owner: owner.parse().unwrap(), ..item };
            Trash::of(&library).put(&item, at_ms).unwrap();
        }
        assert!(folder.path().join(".veil/deleted/10 00000000000000000000000000000003 ben").exists());
        Trash::of(&library).shrink(Some(&"anna".parse().unwrap()), sealed.len() as u64).unwrap();
        let mut trash = Trash::of(&library);
        let left = trash.files.iter().map(|(image, file)| (image.0, file.until_ms - RETENTION_MS));
        assert_eq!(Vec::from_iter(left), [(1, 30), (3, 10)]);
        assert_eq!(fs::read(trash.take_out(ImageId(1)).unwrap().unwrap()).unwrap(), sealed);
    }
}
