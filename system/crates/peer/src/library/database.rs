//! Opens the databases in the hidden folder of a library.

use std::{
    fs,
    io::{self, ErrorKind},
    path::Path,
};

use redb::{Database, DatabaseError, ReadableDatabase, StorageError, TableHandle as _};
use veil_types::{StoredFormat, shown};

/// Memory for the pages of a database, bytes.
const CACHE: usize = 1 << 20;
/// redb reports a later version of its own file format as damage, with these words.
const NEWER_REDB: &str = "Expected file format version <=";

/// Opens a database, or creates it. A damaged one gets another name, and a new one is created. A newer one is refused.
pub fn open(path: &Path, format: StoredFormat) -> Result<Database, DatabaseError> {
    let create = || {
        // Opening it for writing changes the file. That is only needed first if it was not closed.
        match Database::builder().set_cache_size(CACHE).open_read_only(path) {
            Ok(database) => check_version(&database, format)?,
            Err(DatabaseError::Storage(StorageError::Corrupted(reason)))
                if reason.starts_with(NEWER_REDB) =>
            {
                let reason = format!("a newer database has written it ({reason}): upgrade the program");
                return Err(io::Error::new(ErrorKind::Unsupported, reason).into());
            }
            Err(_) => {}
        }
        let database = Database::builder().set_cache_size(CACHE).create(path)?;
        check_version(&database, format).map(|()| database)
    };
    create().or_else(|error| {
        if !is_damage(&error) {
            return Err(error);
        }
        let aside = path.with_added_extension("damaged");
        tracing::warn!("{} is damaged and now called {}: {error}", shown(path), shown(&aside));
        fs::rename(path, aside)?;
        create()
    })
}

/// Checks the versions with which the names of the tables end.
fn check_version(database: &impl ReadableDatabase, format: StoredFormat) -> Result<(), DatabaseError> {
    let read = database.begin_read().map_err(io::Error::other)?;
    let versions = read.list_tables()?.filter_map(|table| table.name().rsplit(' ').next()?.parse().ok());
    Ok(format.refuse_newer(versions.max().unwrap_or_default()).map_err(io::Error::from)?)
}

/// Whether the content of the file is wrong. Otherwise, the same file may be opened later.
fn is_damage(error: &DatabaseError) -> bool {
    match error {
        DatabaseError::Storage(StorageError::Corrupted(_)) => true,
        DatabaseError::Storage(StorageError::Io(error)) => {
            matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::INDEX_FORMAT;

    #[test]
    fn only_what_is_damaged_is_begun_anew() {
        let folder = tempfile::tempdir().unwrap();
        let (path, aside) = (folder.path().join("a.redb"), folder.path().join("a.redb.damaged"));
        for damaged in [vec![7; 10_000], vec![7; 10]] {
            fs::write(&path, &damaged).unwrap();
            drop(open(&path, INDEX_FORMAT).unwrap());
            assert_eq!(fs::read(&aside).unwrap(), damaged);
            fs::remove_file(&aside).unwrap();
        }
        // Another program has it open.
        let first = open(&path, INDEX_FORMAT).unwrap();
        assert!(matches!(open(&path, INDEX_FORMAT), Err(DatabaseError::DatabaseAlreadyOpen)));
        drop(first);
        // A folder, as an example of something that the system refuses to open.
        let folder = folder.path().join("b.redb");
        fs::create_dir(&folder).unwrap();
        assert!(matches!(open(&folder, INDEX_FORMAT), Err(DatabaseError::Storage(StorageError::Io(_)))));
        assert!(folder.exists() && !aside.exists());
    }

    #[test]
    fn a_newer_database_is_refused_and_left_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.redb");
        let database = open(&path, INDEX_FORMAT).unwrap();
        let write = database.begin_write().unwrap();
        write.open_table(redb::TableDefinition::<u8, u8>::new("files 2")).unwrap();
        write.commit().unwrap();
        drop(database);
        let newer_tables = fs::read(&path).unwrap();
        // The version of redb's own format is the first byte of both commit slots.
        let mut newer_file = newer_tables.clone();
        (newer_file[64], newer_file[192]) = (9, 9);
        for (bytes, words) in [(newer_tables, "version is 2, this program reads 1"), (newer_file, "found 9")]
        {
            fs::write(&path, &bytes).unwrap();
            let error = open(&path, INDEX_FORMAT).unwrap_err().to_string();
            assert!(error.contains(words) && error.ends_with("upgrade the program"), "{error}");
            assert!(fs::read(&path).unwrap() == bytes);
            assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
        }
    }
}
