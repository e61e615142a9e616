//! The runs and scenarios that each release has stored. The example `record_release` makes a release's folder in `released`.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// The folder with a folder for each release.
pub fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released")
}

/// The folder of each release.
pub fn releases() -> Vec<PathBuf> {
    entries(&folder()).into_iter().filter(|path| path.is_dir()).collect()
}

/// What is in a folder, sorted; nothing if there is no such folder.
pub fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut all: Vec<_> =
        fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path()).collect();
    all.sort();
    all
}

/// Copies a folder, with the files and folders whose names are `wanted`.
pub fn copy(from: &Path, to: &Path, wanted: fn(&str) -> bool) {
    fs::create_dir_all(to).unwrap();
    for path in entries(from).iter().filter(|path| wanted(name(path))) {
        match path.is_dir() {
            true => copy(path, &to.join(name(path)), wanted),
            false => drop(fs::copy(path, to.join(name(path))).unwrap()),
        }
    }
}

/// The last part of a path.
pub fn name(path: &Path) -> &str {
    path.file_name().unwrap().to_str().unwrap()
}
