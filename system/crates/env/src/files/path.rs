//! Paths as users write them, and folders as file managers leave them.

use std::{
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

/// What systems and file managers put into folders, besides hidden files.
const CLUTTER: [&str; 9] = [
    "Thumbs.db",
    "ehthumbs.db",
    "desktop.ini",
    "Icon\r",
    "__MACOSX",
    "@eaDir",
    "$RECYCLE.BIN",
    "System Volume Information",
    "lost+found",
];

/// Whether the name of a file or folder shows that no user has put it there.
pub fn is_clutter(name: &OsStr) -> bool {
    name.as_bytes().starts_with(b".")
        || name.as_bytes().ends_with(b":Zone.Identifier")
        || CLUTTER.iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// The path that a user means, if relative ones start at `folder`. `~` and `$HOME` at its start are the home folder, as in
/// a shell.
///
/// # Errors
/// If it starts with the home folder of another account, or of one that has none.
pub fn resolve(folder: &Path, written: &Path) -> io::Result<PathBuf> {
    resolve_with(std::env::home_dir, folder, written)
}

fn resolve_with(home: fn() -> Option<PathBuf>, folder: &Path, written: &Path) -> io::Result<PathBuf> {
    let (literal, mut parts) = (folder.join(written), written.components());
    let first = parts.next().and_then(|first| first.as_os_str().to_str()).unwrap_or_default();
    let is_own = ["~", "$HOME", "${HOME}"].contains(&first);
    let is_home = is_own || (first.starts_with('~') && parts.clone().next().is_some());
    // Releases before 0.1.2 took such a path literally, and may have stored data there.
    if !is_home || literal.exists() || (!is_own && folder.join(first).exists()) {
        return Ok(literal);
    }
    match home().filter(|_| is_own) {
        Some(home) => Ok(home.components().chain(parts).collect()),
        None => {
            let reason = format!("the home folder {first} is not known: write the whole path");
            Err(io::Error::new(io::ErrorKind::InvalidInput, reason))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tilde_is_the_home_folder_unless_something_is_stored_under_it() {
        let folder = tempfile::tempdir().unwrap();
        let at = |written: &str| resolve_with(|| Some("/home/anna".into()), folder.path(), written.as_ref());
        for written in ["~/data", "$HOME/data", "${HOME}/data", "/home/anna/data"] {
            assert_eq!(at(written).unwrap(), Path::new("/home/anna/data"));
        }
        assert_eq!(at("~").unwrap(), Path::new("/home/anna"));
        assert!(at("~ben/data").unwrap_err().to_string().contains("~ben is not known"));
        std::fs::create_dir_all(folder.path().join("~/data")).unwrap();
        for written in ["~/data", "./~/other", "~draft.png", "data"] {
            assert_eq!(at(written).unwrap(), folder.path().join(written));
        }
    }

    #[test]
    fn clutter_is_told_from_files_of_users() {
        let is = |name: &str| is_clutter(name.as_ref());
        assert_eq!([".DS_Store", "._a.png", "thumbs.db", "a.png:Zone.Identifier"].map(is), [true; 4]);
        assert_eq!(["a.png", "Icon.png", "notes.txt"].map(is), [false; 3]);
    }
}
