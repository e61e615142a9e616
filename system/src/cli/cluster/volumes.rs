//! Fills a folder whose subfolders may be mounted volumes.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    path::Path,
};

/// Whether a folder is new, or contains nothing but empty folders.
pub(super) fn is_free(folder: &Path) -> bool {
    let is_empty =
        |entry: fs::DirEntry| entry.file_type().is_ok_and(|kind| kind.is_dir()) && is_free(&entry.path());
    fs::read_dir(folder)
        .map_or(!folder.exists(), |mut entries| entries.all(|entry| entry.is_ok_and(is_empty)))
}

/// Moves a file or folder, also to another file system. A folder that exists gets the content.
pub(super) fn move_into(source: &Path, target: &Path) -> io::Result<()> {
    if !target.exists() {
        match fs::rename(source, target) {
            Err(error) if error.kind() == ErrorKind::CrossesDevices => {}
            renamed => return renamed,
        }
        if source.is_file() {
            fs::copy(source, target)?;
            File::open(target)?.sync_all()?;
            return fs::remove_file(source);
        }
        fs::create_dir(target)?;
        fs::set_permissions(target, source.metadata()?.permissions())?;
    }
    let mut entries = fs::read_dir(source)?.collect::<io::Result<Vec<_>>>()?;
    // A node gets its keys after its data, so that it cannot start with a part of that.
    entries.sort_by_key(|entry| entry.path().is_file());
    for entry in entries {
        move_into(&entry.path(), &target.join(entry.file_name()))?;
    }
    File::open(target)?.sync_all()?;
    fs::remove_dir(source)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_folders_on_another_file_system_are_filled_once() {
        let source = tempfile::tempdir_in("/dev/shm").unwrap();
        let target = tempfile::tempdir().unwrap();
        fs::create_dir_all(source.path().join("n1/data/log")).unwrap();
        fs::write(source.path().join("n1/data/log/1"), "entry").unwrap();
        fs::create_dir_all(target.path().join("n1/data")).unwrap();
        assert!(is_free(target.path()));
        move_into(source.path(), target.path()).unwrap();
        assert_eq!(fs::read(target.path().join("n1/data/log/1")).unwrap(), b"entry");
        assert!(!is_free(target.path()) && !source.path().exists());
    }
}
