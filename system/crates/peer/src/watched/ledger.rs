//! Remembers which photos of a watched folder were sealed. This is recorded nowhere else, so the ledger is written
//! before and after each one.
//!
//! If it is lost or damaged, everything in the folder counts as having been there before. So a photo may be missed, but
//! never sealed twice.

use std::{
    collections::{HashMap, HashSet},
    ffi::OsStr,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition, TableError};
use serde::{Deserialize, Serialize};
use veil_types::{RequestId, codec};

use crate::{
    LEDGER_FORMAT,
    library::{Stamp, database},
};

pub const NAME: &str = "watched.redb";
/// The folders that were ever watched. The names end with the version, here and below.
const FOLDERS: TableDefinition<'_, &[u8], ()> = TableDefinition::new("folders 1");
/// The result for each file, by path.
const FILES: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("files 1");
/// Photos by their BLAKE3 hash: the request that seals them, and whether it is done.
const PHOTOS: TableDefinition<'_, &[u8], (u128, bool)> = TableDefinition::new("photos 1");

/// The paths of files that were moved away or deleted. Another file there is a new one.
const GONE: TableDefinition<'_, &[u8], ()> = TableDefinition::new("gone 1");
/// The [`Root`] of each folder.
const ROOTS: TableDefinition<'_, &[u8], (u64, u128, i128)> = TableDefinition::new("roots 1");

/// Tells a folder from another one under the same path, such as a mount point from its drive: inode and time of creation.
pub type FolderId = (u64, u128);

/// A watched path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Root {
    /// The folder that was there at the last look.
    pub folder: FolderId,
    /// When it was first watched, nanoseconds since the Unix epoch.
    pub since_ns: i128,
}

/// The hash of a photo.
pub type PhotoHash = [u8; 32];

/// The result for a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// It existed before the folder was watched. It is not sealed, even if it changes.
    Before,
    /// Its photo was sealed.
    Sealed,
    /// It contains nothing that can be sealed, and the user was informed.
    LeftOut,
}

/// What is remembered of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its state at that time.
    pub stamp: Stamp,
    /// What became of it.
    pub fate: Fate,
}

/// The files of a folder that are remembered, by path.
pub type Entries = HashMap<PathBuf, Entry>;

/// A photo whose sealing was begun.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Begun {
    /// The id under which it is sealed, also in later attempts.
    pub request: RequestId,
    /// Whether its file is in the library.
    pub done: bool,
}

/// Remembers which photos were sealed, so that none is sealed twice after a restart.
pub struct Ledger {
    database: Database,
}

impl Ledger {
    /// Opens the ledger in this folder. A damaged one is renamed.
    pub fn open(folder: &Path) -> Result<Self, redb::Error> {
        Ok(Self { database: database::open(&folder.join(NAME), LEDGER_FORMAT)? })
    }

    /// What is remembered of the files of a folder. `None` if it was never watched.
    pub fn entries(&self, folder: &Path) -> Result<Option<Entries>, redb::Error> {
        let read = self.database.begin_read()?;
        let folders = match read.open_table(FOLDERS) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(None),
            folders => folders?,
        };
        if folders.get(folder.as_os_str().as_bytes())?.is_none() {
            return Ok(None);
        }
        let mut entries = Entries::new();
        for file in read.open_table(FILES)?.iter()? {
            let (path, entry) = file?;
            let path = Path::new(OsStr::from_bytes(path.value()));
            if path.parent() == Some(folder) {
                let entry = codec::decode(entry.value()).map_err(damaged)?;
                entries.insert(path.to_owned(), entry);
            }
        }
        Ok(Some(entries))
    }

    /// The root of a folder, unless an earlier release has watched it, and the paths in it whose files are gone.
    pub fn root(&self, folder: &Path) -> Result<(Option<Root>, HashSet<PathBuf>), redb::Error> {
        // Opening the tables for writing creates them.
        let write = self.database.begin_write()?;
        let root = write.open_table(ROOTS)?.get(folder.as_os_str().as_bytes())?.map(|root| root.value());
        let mut gone = HashSet::new();
        for path in write.open_table(GONE)?.iter()? {
            gone.insert(PathBuf::from(OsStr::from_bytes(path?.0.value())));
        }
        Ok((root.map(|(inode, created, since_ns)| Root { folder: (inode, created), since_ns }), gone))
    }

    /// Remembers that files are gone.
    pub fn note_gone(&self, paths: &[PathBuf]) -> Result<(), redb::Error> {
        let write = self.database.begin_write()?;
        for path in paths {
            write.open_table(GONE)?.insert(path.as_os_str().as_bytes(), ())?;
        }
        Ok(write.commit()?)
    }

    /// Remembers a folder that is seen for the first time, with the files that were there before.
    pub fn add_folder(&self, folder: &Path, root: Root, before: &Entries) -> Result<(), redb::Error> {
        let write = self.database.begin_write()?;
        {
            write.open_table(FOLDERS)?.insert(folder.as_os_str().as_bytes(), ())?;
            let Root { folder: (inode, created), since_ns } = root;
            write.open_table(ROOTS)?.insert(folder.as_os_str().as_bytes(), (inode, created, since_ns))?;
            let (mut files, mut gone) = (write.open_table(FILES)?, write.open_table(GONE)?);
            for (path, entry) in before {
                gone.remove(path.as_os_str().as_bytes())?;
                files
                    .insert(path.as_os_str().as_bytes(), codec::encode(entry).map_err(damaged)?.as_slice())?;
            }
        }
        Ok(write.commit()?)
    }

    /// Remembers what became of files.
    pub fn note_files(&self, noted: &[(PathBuf, Entry)]) -> Result<(), redb::Error> {
        let write = self.database.begin_write()?;
        for (path, entry) in noted {
            let (path, entry) = (path.as_os_str().as_bytes(), codec::encode(entry).map_err(damaged)?);
            write.open_table(FILES)?.insert(path, entry.as_slice())?;
            write.open_table(GONE)?.remove(path)?;
        }
        Ok(write.commit()?)
    }

    /// The request that seals a photo, if there ever was one.
    pub fn photo(&self, hash: &PhotoHash) -> Result<Option<Begun>, redb::Error> {
        let read = self.database.begin_read()?;
        let photos = match read.open_table(PHOTOS) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(None),
            photos => photos?,
        };
        let begun = photos.get(hash.as_slice())?.map(|begun| begun.value());
        Ok(begun.map(|(request, done)| Begun { request: RequestId(request), done }))
    }

    /// Remembers a request that seals a photo, before it is made or when its file is in the library.
    pub fn note_photo(&self, hash: &PhotoHash, begun: Begun) -> Result<(), redb::Error> {
        let write = self.database.begin_write()?;
        write.open_table(PHOTOS)?.insert(hash.as_slice(), (begun.request.0, begun.done))?;
        Ok(write.commit()?)
    }
}

fn damaged(error: codec::CodecError) -> redb::Error {
    redb::Error::Corrupted(error.to_string())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn entry(fate: Fate) -> Entry {
        Entry { stamp: codec::decode(&[1, 2, 4]).unwrap(), fate }
    }

    #[test]
    fn what_was_sealed_is_known_after_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let (photos, file) = (Path::new("/photos"), Path::new("/photos/lake.jpg"));
        let begun = Begun { request: RequestId(7), done: false };
        let ledger = Ledger::open(folder.path()).unwrap();
        assert_eq!((ledger.entries(photos).unwrap(), ledger.photo(&[1; 32]).unwrap()), (None, None));
        let before = Entries::from([("/photos/old.jpg".into(), entry(Fate::Before))]);
        let root = Root { folder: (1, 2), since_ns: 3 };
        ledger.add_folder(photos, root, &before).unwrap();
        ledger.note_gone(&[file.into(), "/photos/old.jpg".into()]).unwrap();
        ledger.note_photo(&[1; 32], begun).unwrap();
        ledger.note_files(&[(file.into(), entry(Fate::Sealed))]).unwrap();
        ledger.note_files(&[("/photos/other/lake.jpg".into(), entry(Fate::Sealed))]).unwrap();
        drop(ledger);
        let ledger = Ledger::open(folder.path()).unwrap();
        assert_eq!(ledger.root(photos).unwrap(), (Some(root), ["/photos/old.jpg".into()].into()));
        let mut expected = before;
        expected.insert(file.to_owned(), entry(Fate::Sealed));
        assert_eq!(ledger.entries(photos).unwrap(), Some(expected));
        assert_eq!(ledger.entries(Path::new("/photos/other")).unwrap(), None);
        assert_eq!(ledger.photo(&[1; 32]).unwrap(), Some(begun));
        ledger.note_photo(&[1; 32], Begun { done: true, ..begun }).unwrap();
        assert!(ledger.photo(&[1; 32]).unwrap().unwrap().done);
    }

    #[test]
    fn a_damaged_ledger_is_put_aside() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(NAME), vec![7; 10_000]).unwrap();
        assert_eq!(Ledger::open(folder.path()).unwrap().entries(Path::new("/photos")).unwrap(), None);
        assert!(folder.path().join("watched.redb.damaged").exists());
    }

    #[test]
    fn the_ledger_of_a_release_is_read() {
        for release in ["facbc0a", "23ee089", "1bb21084", "23d34971", "ac55e338", "4e641b35"] {
            let folder = tempfile::tempdir().unwrap();
            test_support::stored::unpack(release, folder.path());
            let read = |name: &str| fs::read(folder.path().join(name)).unwrap();
            let ledger = Ledger::open(&folder.path().join("home/library/anna/.veil")).unwrap();
            let watched = Path::new("/tmp/veil-fixture/watched");
            let entries = ledger.entries(watched).unwrap().unwrap();
            let (root, gone) = ledger.root(watched).unwrap();
            assert_eq!((root.is_some(), gone), (release != "facbc0a", HashSet::new()));
            let fates = ["before.png", "party.png"].map(|name| entries[&watched.join(name)].fate);
            assert_eq!(fates, [Fate::Before, Fate::Sealed]);
            let begun = ledger.photo(blake3::hash(&read("party.png")).as_bytes()).unwrap().unwrap();
            assert_eq!((begun.request.to_string().into_bytes(), begun.done), (read("fetched.id"), true));
        }
    }

    #[test]
    fn entries_keep_their_bytes() {
        let bytes = codec::encode(&entry(Fate::LeftOut)).unwrap();
        assert_eq!(bytes, [1, 2, 4, 2]);
        assert_eq!(codec::decode::<Entry>(&bytes).unwrap(), entry(Fate::LeftOut));
    }
}
