//! Writes a file under a temporary name in the same folder, and renames it when it is complete.

use std::{
    fs::{self, File, Permissions},
    io::{self, Write as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown},
    path::{Path, PathBuf},
};

use super::interrupt::Unfinished;

/// Who can read the new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers {
    /// Only its owner.
    Owner,
    /// According to the user's umask.
    Usual,
}

/// What happens to an existing file with the same name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Existing {
    /// It is kept, and the new file is refused.
    Kept,
    /// It is replaced. If it is a symbolic link, the link is replaced, not its target.
    Replaced,
}

/// The temporary file. It is deleted if this is dropped.
#[derive(Debug)]
pub struct TemporaryFile {
    place: PathBuf,
    file: File,
    name: tempfile::TempPath,
    unfinished: Unfinished,
}

impl TemporaryFile {
    /// Creates an empty temporary file for `place`. Errors name `place` and not the temporary file.
    pub fn new(place: &Path, readers: Readers) -> io::Result<Self> {
        let mode = match readers {
            Readers::Owner => 0o600,
            Readers::Usual => 0o666,
        };
        let mut options = File::options();
        options.read(true).write(true).create_new(true).mode(mode);
        let mut unfinished = None;
        let made = tempfile::Builder::new().prefix(".veil-").make_in(folder_of(place), |name| {
            let (listed, file) = Unfinished::make(name, |name| options.open(name))?;
            unfinished = Some(listed);
            Ok(file)
        });
        let named = made?;
        let (file, name) = named.into_parts();
        let unfinished = unfinished.ok_or_else(|| io::Error::other("not on the list"))?;
        Ok(Self { place: place.to_owned(), file, name, unfinished })
    }

    /// The open file.
    pub fn file(&mut self) -> &mut File {
        &mut self.file
    }

    /// Sets its permissions.
    pub fn set_mode(&self, mode: u32) -> io::Result<()> {
        self.file.set_permissions(Permissions::from_mode(mode))
    }

    /// Syncs the file and gives it its final name.
    pub fn persist(self, existing: Existing) -> io::Result<File> {
        let Self { place, file, name, unfinished } = self;
        file.sync_all()?;
        unfinished.finish(|| {
            let named = match existing {
                Existing::Replaced => name.persist(&place),
                Existing::Kept => name.persist_noclobber(&place).or_else(|failed| {
                    // Not every file system supports an atomic rename without replacing.
                    let free = fs::symlink_metadata(&place)
                        .is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
                    if free { failed.path.persist(&place) } else { Err(failed) }
                }),
            };
            named.map_err(|failed| failed.error)
        })?;
        File::open(folder_of(&place))?.sync_all()?;
        Ok(file)
    }
}

/// Writes a user's file whole, or not at all. A file that it replaces keeps its mode, its owner and the links to it.
pub fn write_whole(path: &Path, content: &[u8], existing: Existing) -> io::Result<()> {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mut new = TemporaryFile::new(&path, Readers::Usual)?;
    if let Ok(old) = path.metadata() {
        new.set_mode(old.mode() & 0o777)?;
        // Only root can, and only root would take the file from its owner.
        let _ = fchown(&new.file, Some(old.uid()), Some(old.gid()));
    }
    new.file.write_all(content)?;
    new.persist(existing).map(drop)
}

/// The folder of a file.
pub fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_file_keeps_its_mode_and_links_and_is_never_written_in_place() {
        let folder = tempfile::tempdir().unwrap();
        let [file, link] = ["file", "link"].map(|name| folder.path().join(name));
        fs::write(&file, "old")
            .and_then(|()| fs::set_permissions(&file, Permissions::from_mode(0o600)))
            .unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        let old = File::open(&file).unwrap();
        write_whole(&link, b"new", Existing::Replaced).unwrap();
        assert_eq!([io::read_to_string(old).unwrap(), fs::read_to_string(&file).unwrap()], ["old", "new"]);
        assert!(link.is_symlink() && file.metadata().unwrap().mode() & 0o777 == 0o600);
    }

    #[test]
    fn a_file_takes_its_name_at_the_end_and_leaves_nothing_before() {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().join("photo");
        let names = || fs::read_dir(folder.path()).unwrap().count();
        let begun = TemporaryFile::new(&place, Readers::Owner).unwrap();
        assert_eq!((names(), place.exists()), (1, false));
        drop(begun);
        assert_eq!(names(), 0);

        let mut begun = TemporaryFile::new(&place, Readers::Owner).unwrap();
        begun.file().write_all(b"first").unwrap();
        begun.persist(Existing::Kept).unwrap();
        assert_eq!((names(), fs::read(&place).unwrap()), (1, b"first".to_vec()));
        assert_eq!(fs::metadata(&place).unwrap().permissions().mode() & 0o7777, 0o600);

        let refused =
            TemporaryFile::new(&place, Readers::Owner).unwrap().persist(Existing::Kept).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::AlreadyExists);
        TemporaryFile::new(&place, Readers::Usual).unwrap().persist(Existing::Replaced).unwrap();
        assert_eq!((names(), fs::read(&place).unwrap()), (1, Vec::new()));
    }

    #[test]
    fn the_name_for_now_is_not_spoken_of() {
        let error = TemporaryFile::new(Path::new("/nonexistent/photo"), Readers::Usual).unwrap_err();
        assert_eq!(error.raw_os_error(), Some(2));
        assert!(!error.to_string().contains(".veil-"), "{error}");
    }

    #[test]
    fn the_longest_name_has_room_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().join("n".repeat(255));
        TemporaryFile::new(&place, Readers::Usual).unwrap().persist(Existing::Kept).unwrap();
        assert!(place.exists());
    }
}
