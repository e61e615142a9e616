//! Finds out which files of a folder are new and complete.

use std::{
    collections::HashMap,
    fs::{self, Metadata},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::time::Instant;

use super::ledger::{Entries, Entry, Fate};
use crate::library::Stamp;

/// How long a file has to stay unchanged until it counts as complete.
pub const QUIET: Duration = Duration::from_secs(1);

/// What an entry of a folder is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A regular file.
    File,
    /// A folder.
    Folder,
    /// A symbolic link.
    Link,
    /// A pipe, a socket or a device.
    Other,
}

/// An entry of a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// Its path.
    pub path: PathBuf,
    /// What it is.
    pub kind: Kind,
    /// Changes when the file is modified or replaced.
    pub stamp: Stamp,
}

/// Lists a folder, sorted by name. Hidden files are left out: many programs use such names for unfinished files.
///
/// # Errors
/// If the folder cannot be read.
pub fn list(folder: &Path) -> io::Result<Vec<Found>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if veil_env::files::is_clutter(&entry.file_name()) {
            continue;
        }
        // It may be gone already.
        let Ok(metadata) = entry.metadata() else { continue };
        found.push(Found { path: entry.path(), kind: kind(&metadata), stamp: Stamp::of(&metadata) });
    }
    found.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(found)
}

fn kind(metadata: &Metadata) -> Kind {
    match metadata.file_type() {
        kind if kind.is_file() => Kind::File,
        kind if kind.is_dir() => Kind::Folder,
        kind if kind.is_symlink() => Kind::Link,
        _ => Kind::Other,
    }
}

/// The files that were there before, if a folder was [listed](list) twice, [`QUIET`] apart. Those that were being written
/// meanwhile are new.
pub fn before(first: &[Found], second: &[Found]) -> Entries {
    let there = |found: &&Found| {
        let at = first.binary_search_by(|earlier| earlier.path.cmp(&found.path));
        found.kind == Kind::File && at.is_ok_and(|at| first[at] == **found)
    };
    let entry = |found: &Found| (found.path.clone(), Entry { stamp: found.stamp, fate: Fate::Before });
    second.iter().filter(there).map(entry).collect()
}

/// What is known about the files of a folder.
#[derive(Debug)]
pub struct Memory {
    known: Entries,
    /// New files, and since when they have been unchanged.
    settling: HashMap<PathBuf, (Stamp, Instant)>,
}

/// The result of a look at a folder.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Look {
    /// Files to examine, and other entries that the user does not know about yet.
    pub ready: Vec<Found>,
    /// Files that only have another name now, and what is known about them.
    pub renamed: Vec<(PathBuf, Entry)>,
    /// Whether some files are still being written.
    pub settling: bool,
}

impl Memory {
    /// Continues with what was remembered.
    pub fn new(known: Entries) -> Self {
        Self { known, settling: HashMap::new() }
    }

    /// What became of a file the last time.
    pub fn fate(&self, path: &Path) -> Option<Fate> {
        self.known.get(path).map(|entry| entry.fate)
    }

    /// Remembers what became of a file.
    pub fn note(&mut self, path: PathBuf, entry: Entry) {
        self.settling.remove(&path);
        self.known.insert(path, entry);
    }

    /// Compares the folder with what is known.
    pub fn look(&mut self, found: Vec<Found>, now: Instant) -> Look {
        let mut look = Look::default();
        let mut settling = HashMap::new();
        // Files that were left out are examined again if their name changes, because they may now be of another type.
        let kept = self.known.values().filter(|entry| entry.fate != Fate::LeftOut);
        let by_stamp: HashMap<_, _> = kept.map(|entry| (entry.stamp, *entry)).collect();
        for found in found {
            match self.known.get(&found.path) {
                Some(Entry { fate: Fate::Before, .. }) => continue,
                Some(entry) if entry.stamp == found.stamp => continue,
                // Ignore the changes of a folder, because it changes with each file in it.
                Some(_) if found.kind != Kind::File => continue,
                Some(_) => {}
                None => {
                    if let Some(entry) = by_stamp.get(&found.stamp).filter(|_| found.kind == Kind::File) {
                        look.renamed.push((found.path, *entry));
                        continue;
                    }
                }
            }
            let since = match self.settling.get(&found.path) {
                Some((stamp, since)) if *stamp == found.stamp => *since,
                _ => now,
            };
            settling.insert(found.path.clone(), (found.stamp, since));
            if found.kind != Kind::File || now.duration_since(since) >= QUIET {
                look.ready.push(found);
            } else {
                look.settling = true;
            }
        }
        self.settling = settling;
        look
    }
}

#[cfg(test)]
mod tests {
    use veil_types::codec;

    use super::*;

    fn file(name: &str, stamp: u8) -> Found {
        let stamp = codec::decode(&[stamp, 2, 4]).unwrap();
        Found { path: name.into(), kind: Kind::File, stamp }
    }

    fn note(memory: &mut Memory, found: &Found, fate: Fate) {
        memory.note(found.path.clone(), Entry { stamp: found.stamp, fate });
    }

    #[test]
    fn a_file_is_examined_when_it_has_stopped_changing_and_only_once() {
        let (mut memory, now) = (Memory::new(Entries::new()), Instant::now());
        let settling = Look { settling: true, ..Look::default() };
        assert_eq!(memory.look(vec![file("a", 1)], now), settling);
        assert_eq!(memory.look(vec![file("a", 2)], now + QUIET), settling);
        assert_eq!(memory.look(vec![file("a", 2)], now + QUIET * 3 / 2), settling);
        let ready = Look { ready: vec![file("a", 2)], ..Look::default() };
        assert_eq!(memory.look(vec![file("a", 2)], now + 2 * QUIET), ready);
        // The file could not be sealed yet.
        assert_eq!(memory.look(vec![file("a", 2)], now + 2 * QUIET), ready);
        note(&mut memory, &file("a", 2), Fate::Sealed);
        assert_eq!(memory.look(vec![file("a", 2)], now + 9 * QUIET), Look::default());
        // The file has to be read to determine whether its photo has changed.
        assert_eq!(memory.look(vec![file("a", 3)], now + 9 * QUIET), settling);
    }

    #[test]
    fn what_was_there_before_is_left_alone_under_any_name() {
        let first = [file("growing", 2), file("old", 1)];
        let second = [file("growing", 3), file("new", 4), file("old", 1)];
        let mut memory = Memory::new(before(&first, &second));
        let now = Instant::now();
        let names = |look: Look| look.ready.into_iter().map(|found| found.path).collect::<Vec<_>>();
        memory.look(second.to_vec(), now);
        assert_eq!(
            names(memory.look(second.to_vec(), now + QUIET)),
            [Path::new("growing"), Path::new("new")]
        );
        // Another program has edited it.
        assert_eq!(memory.look(vec![file("old", 9)], now), Look::default());
        let entry = Entry { stamp: file("old", 1).stamp, fate: Fate::Before };
        let renamed = Look { renamed: vec![("other".into(), entry)], ..Look::default() };
        assert_eq!(memory.look(vec![file("other", 1)], now), renamed);
    }

    #[test]
    fn a_folder_is_mentioned_once_whatever_happens_in_it() {
        let (mut memory, now) = (Memory::new(Entries::new()), Instant::now());
        let folder = |stamp| Found { kind: Kind::Folder, ..file("more", stamp) };
        assert_eq!(memory.look(vec![folder(1)], now).ready, [folder(1)]);
        note(&mut memory, &folder(1), Fate::LeftOut);
        assert_eq!(memory.look(vec![folder(2)], now), Look::default());
        // A file can replace the folder.
        assert!(memory.look(vec![file("more", 3)], now).settling);
    }

    #[test]
    fn entries_of_all_kinds_are_listed_but_for_hidden_ones() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        fs::write(at("b.jpg"), "photo").unwrap();
        fs::write(at(".b.jpg.part"), "photo").unwrap();
        fs::create_dir(at("c")).unwrap();
        std::os::unix::fs::symlink(at("b.jpg"), at("a")).unwrap();
        let found = list(folder.path()).unwrap();
        let found: Vec<_> = found.into_iter().map(|found| (found.path, found.kind)).collect();
        assert_eq!(found, [(at("a"), Kind::Link), (at("b.jpg"), Kind::File), (at("c"), Kind::Folder)]);
    }
}
