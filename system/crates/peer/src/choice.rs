//! Decides which files are meant when a user names files and folders, on the command line or on the page.

use std::{
    collections::BTreeSet,
    fs, io,
    ops::Bound,
    path::{Path, PathBuf},
};

use veil_user::is_ignored_name;

use crate::Library;

/// Where the files are.
pub enum Tree {
    /// On this machine.
    Disk,
    /// A browser has listed these files.
    Listed(BTreeSet<PathBuf>),
}

/// Why a path gives no file.
#[derive(Debug, thiserror::Error)]
pub enum NotChosen {
    /// It was named among others, as by `*`.
    #[error(
        "it is hidden, belongs to the system, or is an image that you have opened; name it alone to share it"
    )]
    Ignored,
    /// It cannot be read.
    #[error(transparent)]
    Unreadable(io::Error),
}

/// A path, and whether it is taken.
pub type Choice = (PathBuf, Result<(), NotChosen>);

impl Tree {
    /// The named files, and those in the named folders and their subfolders, by name. Within a folder,
    /// [ignored names](is_ignored_name), libraries and links to folders are left out.
    pub fn choose(&self, named: &[impl AsRef<Path>]) -> Vec<Choice> {
        let mut chosen = Vec::new();
        for path in named.iter().map(AsRef::as_ref) {
            let name = path.file_name().unwrap_or_default();
            let is_folder = self.is_folder(path);
            // `*` matches no hidden folder, so it was named on purpose.
            let is_meant = named.len() == 1 || (is_folder && name.as_encoded_bytes().starts_with(b"."));
            if !is_meant && is_ignored_name(name) && (is_folder || self.is_file(path)) {
                chosen.push((path.to_owned(), Err(NotChosen::Ignored)));
            } else if is_folder {
                self.walk(path, &mut chosen);
            } else {
                chosen.push((path.to_owned(), Ok(())));
            }
        }
        chosen
    }

    fn walk(&self, folder: &Path, chosen: &mut Vec<Choice>) {
        let entries = match self.entries(folder) {
            Ok(entries) => entries,
            Err(error) => return chosen.push((folder.to_owned(), Err(NotChosen::Unreadable(error)))),
        };
        for path in entries.into_iter().filter(|path| !path.file_name().is_some_and(is_ignored_name)) {
            if self.is_file(&path) {
                chosen.push((path, Ok(())));
            } else if self.is_folder(&path)
                && !(matches!(self, Self::Disk) && path.is_symlink())
                && !self.is_file(&Library::at(&path).lock_file())
            {
                self.walk(&path, chosen);
            }
        }
    }

    /// What is directly in a folder.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn entries(&self, folder: &Path) -> io::Result<BTreeSet<PathBuf>> {
        match self {
            Self::Disk => fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect(),
            Self::Listed(files) => {
                Ok(below(files, folder).filter_map(|rest| Some(folder.join(rest.iter().next()?))).collect())
            }
        }
    }

    fn is_file(&self, path: &Path) -> bool {
        match self {
            Self::Disk => path.is_file(),
            Self::Listed(files) => files.contains(path),
        }
    }

    fn is_folder(&self, path: &Path) -> bool {
        match self {
            Self::Disk => path.is_dir(),
            Self::Listed(files) => below(files, path).next().is_some(),
        }
    }
}

/// The files in a folder and its subfolders, relative to it.
fn below<'a>(files: &'a BTreeSet<PathBuf>, folder: &'a Path) -> impl Iterator<Item = &'a Path> {
    let after = files.range::<Path, _>((Bound::Excluded(folder), Bound::Unbounded));
    after.map_while(move |file| file.strip_prefix(folder).ok())
}
