//! Opens the databases in the hidden folder of a library.

use std::{fs, io::ErrorKind, path::Path};

use redb::{Database, DatabaseError, StorageError};
use veil_types::shown;

/// Memory for the pages of a database, bytes.
const CACHE: usize = 1 << 20;

/// Opens a database, or creates it. A damaged one gets another name, and a new one is created.
pub fn open(path: &Path) -> Result<Database, DatabaseError> {
    let create = || Database::builder().set_cache_size(CACHE).create(path);
    create().or_else(|error| {
        if !is_damage(&error) {
            return Err(error);
        }
        let aside = path.with_added_extension("damaged");
        veil_env::warn!("{} is damaged and now called {}: {error}", shown(path), shown(&aside));
        fs::rename(path, aside)?;
        create()
    })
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

    #[test]
    fn only_what_is_damaged_is_begun_anew() {
        let folder = tempfile::tempdir().unwrap();
        let (path, aside) = (folder.path().join("a.redb"), folder.path().join("a.redb.damaged"));
        for damaged in [vec![7; 10_000], vec![7; 10]] {
            fs::write(&path, &damaged).unwrap();
            drop(open(&path).unwrap());
            assert_eq!(fs::read(&aside).unwrap(), damaged);
            fs::remove_file(&aside).unwrap();
        }
        // Another program has it open.
        let first = open(&path).unwrap();
        assert!(matches!(open(&path), Err(DatabaseError::DatabaseAlreadyOpen)));
        drop(first);
        // A folder, as an example of something that the system refuses to open.
        let folder = folder.path().join("b.redb");
        fs::create_dir(&folder).unwrap();
        assert!(matches!(open(&folder), Err(DatabaseError::Storage(StorageError::Io(_)))));
        assert!(folder.exists() && !aside.exists());
    }
}
