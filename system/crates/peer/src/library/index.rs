//! Remembers the content of a library's files, so that a starting peer need not read all of them. If the index is lost
//! or damaged, a new one is made from the files.

use std::{
    ffi::OsStr,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition};
use serde::{Deserialize, Serialize};
use veil_types::{ImageId, UserName, codec, shown};

use super::{Item, Stamp, database};
use crate::{INDEX_FORMAT, transfer::SignedManifest};

const NAME: &str = "index.redb";
/// The files by path. The name ends with the version.
const FILES: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("files 1");

/// What is remembered of a file.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Entry {
    stamp: Stamp,
    image: ImageId,
    owner: UserName,
    manifest: Option<SignedManifest>,
}

/// The index. Without a database, nothing is remembered.
pub struct Index {
    path: PathBuf,
    database: Option<Database>,
}

impl Index {
    /// Opens the index in this folder. Instead of a damaged one, there is an empty one.
    pub fn open(folder: &Path) -> Self {
        let path = folder.join(NAME);
        let database = database::open(&path, INDEX_FORMAT);
        let database = database.map_err(|error| tracing::warn!("{}: no index: {error}", shown(&path)));
        Self { path, database: database.ok() }
    }

    /// What was remembered. Entries that cannot be read are left out.
    pub fn items(&self) -> Vec<Item> {
        self.read().unwrap_or_else(|error| {
            tracing::warn!("{}: the index cannot be read: {error}", shown(&self.path));
            Vec::new()
        })
    }

    fn read(&self) -> Result<Vec<Item>, redb::Error> {
        let Some(database) = &self.database else { return Ok(Vec::new()) };
        let read = database.begin_read()?;
        let files = match read.open_table(FILES) {
            Err(redb::TableError::TableDoesNotExist(_)) => return Ok(Vec::new()),
            files => files?,
        };
        let mut items = Vec::new();
        for file in files.iter()? {
            let (path, entry) = file?;
            if let Ok(Entry { stamp, image, owner, manifest }) = codec::decode(entry.value()) {
                let path = PathBuf::from(OsStr::from_bytes(path.value()));
                items.push(Item { path, stamp, image, owner, manifest });
            }
        }
        Ok(items)
    }

    /// Remembers these items, and forgets the files at the paths in `gone`.
    pub fn write(&self, new: &[Item], gone: &[PathBuf]) {
        if let Err(error) = self.try_write(new, gone) {
            tracing::warn!("{}: the index cannot be written: {error}", shown(&self.path));
        }
    }

    fn try_write(&self, new: &[Item], gone: &[PathBuf]) -> Result<(), redb::Error> {
        let Some(database) = &self.database else { return Ok(()) };
        let write = database.begin_write()?;
        {
            let mut files = write.open_table(FILES)?;
            for path in gone {
                files.remove(path.as_os_str().as_bytes())?;
            }
            for Item { path, stamp, image, owner, manifest } in new {
                let (stamp, image, owner, manifest) = (*stamp, *image, owner.clone(), *manifest);
                let entry = codec::encode(&Entry { stamp, image, owner, manifest });
                if let Ok(entry) = entry {
                    files.insert(path.as_os_str().as_bytes(), entry.as_slice())?;
                }
            }
        }
        Ok(write.commit()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_index_of_a_release_is_read() {
        for release in ["facbc0a", "23ee089", "1bb21084", "23d34971", "ac55e338", "4e641b35"] {
            let folder = tempfile::tempdir().unwrap();
            test_support::stored::unpack(release, folder.path());
            let image = std::fs::read_to_string(folder.path().join("fetched.id")).unwrap().parse().unwrap();
            let items =
                |home: &str| Index::open(&folder.path().join(home).join("library/anna/.veil")).items();
            let mut item = items("home").into_iter().find(|item| item.image == image).unwrap();
            // A manifest is signed when an image is served. In this archive, only the index of another home has one.
            if ["ac55e338", "4e641b35"].contains(&release) {
                assert_eq!(item.owner.as_str(), "anna");
                item = items("home-of-trash").remove(0);
            }
            assert_eq!(
                (item.owner.as_str(), item.manifest.unwrap().unverified().image),
                ("anna", item.image)
            );
        }
    }
}
