//! Finds out which files of a folder are new and complete.

use std::{
    collections::{HashMap, HashSet},
    fs::{self, Metadata},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use tokio::time::Instant;
use veil_user::is_ignored_name;

use super::ledger::{Entries, Entry, Fate, FolderId};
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
    /// The earlier of when it was written and when it was put here, nanoseconds since the Unix epoch.
    pub since_ns: i128,
}

/// Which folder is at a path now.
pub fn folder_id(folder: &Path) -> io::Result<FolderId> {
    let found = fs::metadata(folder)?;
    // Not the device: its number may change with each boot.
    let created = found.created().ok().and_then(|created| created.duration_since(UNIX_EPOCH).ok());
    Ok((found.ino(), created.unwrap_or_default().as_nanos()))
}

/// Lists a folder, sorted by name. Hidden files are left out: many programs use such names for unfinished files.
///
/// # Errors
/// If the folder cannot be read.
pub fn list(folder: &Path) -> io::Result<Vec<Found>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if is_ignored_name(&entry.file_name()) {
            continue;
        }
        let metadata = match entry.metadata() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            metadata => metadata?,
        };
        let stamp = Stamp::of(&metadata);
        let put_here_ns = i128::from(metadata.ctime()) * 1_000_000_000 + i128::from(metadata.ctime_nsec());
        let since_ns = stamp.changed_ns().min(put_here_ns);
        found.push(Found { path: entry.path(), kind: kind(&metadata), stamp, since_ns });
    }
    found.sort_unstable_by(|a, b| a.path.as_os_str().cmp(b.path.as_os_str()));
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
        let at = first.binary_search_by(|earlier| earlier.path.as_os_str().cmp(found.path.as_os_str()));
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
    /// Known files that were not found, and since when. Editors remove a file for a moment when they save it.
    vanishing: HashMap<PathBuf, Instant>,
    /// Known files that stayed away. Their names are free for new photos.
    gone: HashSet<PathBuf>,
}

/// The result of a look at a folder.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Look {
    /// Files to examine, and other entries that the user does not know about yet.
    pub ready: Vec<Found>,
    /// Files that only have another name now, or are back, and what is known about them.
    pub renamed: Vec<(PathBuf, Entry)>,
    /// Whether some files are still being written.
    pub settling: bool,
}

impl Memory {
    /// Continues with what was remembered.
    pub fn new(known: Entries, gone: HashSet<PathBuf>) -> Self {
        Self { known, settling: HashMap::new(), vanishing: HashMap::new(), gone }
    }

    /// What became of a file the last time, unless it has been gone since.
    pub fn last(&self, path: &Path) -> Option<Entry> {
        self.known.get(path).filter(|_| !self.gone.contains(path)).copied()
    }

    /// Remembers what became of a file.
    pub fn note(&mut self, path: PathBuf, entry: Entry) {
        self.settling.remove(&path);
        self.gone.remove(&path);
        self.known.insert(path, entry);
    }

    /// The files that were there before, in a folder that has taken the place of the watched one: those that are unknown, and
    /// older than `since_ns`.
    pub fn before(&self, found: &[Found], since_ns: i128) -> Entries {
        let is_known =
            |found: &Found| self.known.get(&found.path).is_some_and(|entry| entry.stamp == found.stamp);
        let old = found
            .iter()
            .filter(|found| found.kind == Kind::File && found.since_ns < since_ns && !is_known(found));
        old.map(|found| (found.path.clone(), Entry { stamp: found.stamp, fate: Fate::Before })).collect()
    }

    /// The known files that have now been away for [`QUIET`], and whether others have been away for less.
    pub fn vanished(&mut self, found: &[Found], now: Instant) -> (Vec<PathBuf>, bool) {
        let present: HashSet<_> = found.iter().map(|found| found.path.as_os_str()).collect();
        let absent = self
            .known
            .keys()
            .filter(|path| !present.contains(path.as_os_str()) && !self.gone.contains(*path));
        let absent = absent.map(|path| (path.clone(), self.vanishing.get(path).copied().unwrap_or(now)));
        let (gone, vanishing): (HashMap<_, _>, _) = absent.partition(|(_, since)| now - *since >= QUIET);
        self.vanishing = vanishing;
        self.gone.extend(gone.keys().cloned());
        (gone.into_keys().collect(), !self.vanishing.is_empty())
    }

    /// Compares the folder with what is known.
    pub fn look(&mut self, found: Vec<Found>, now: Instant) -> Look {
        let mut look = Look::default();
        let mut settling = HashMap::new();
        // Files that were left out are examined again if their name changes, because they may now be of another type.
        let kept = self.known.values().filter(|entry| entry.fate != Fate::LeftOut);
        let by_stamp: HashMap<_, _> = kept.map(|entry| (entry.stamp, *entry)).collect();
        for found in found {
            let last = self.last(&found.path);
            // Some drives number their files anew each time that they are mounted.
            let is_same = |entry: &&Entry| {
                entry.stamp == found.stamp
                    || (entry.fate == Fate::Before && entry.stamp.is_like(&found.stamp))
            };
            match (last, self.known.get(&found.path).filter(is_same)) {
                (Some(_), Some(_)) => continue,
                // Ignore the changes of a folder, because it changes with each file in it.
                (Some(_), None) if found.kind != Kind::File => continue,
                (Some(_), None) => {}
                (None, back) => {
                    let renamed = by_stamp.get(&found.stamp).filter(|_| found.kind == Kind::File);
                    if let Some(entry) = back.or(renamed) {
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
        Found { path: name.into(), kind: Kind::File, stamp, since_ns: 5 }
    }

    fn note(memory: &mut Memory, found: &Found, fate: Fate) {
        memory.note(found.path.clone(), Entry { stamp: found.stamp, fate });
    }

    #[test]
    fn a_file_is_examined_when_it_has_stopped_changing_and_only_once() {
        let (mut memory, now) = (Memory::new(Entries::new(), HashSet::new()), Instant::now());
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
        let mut memory = Memory::new(before(&first, &second), HashSet::new());
        let now = Instant::now();
        let names = |look: Look| look.ready.into_iter().map(|found| found.path).collect::<Vec<_>>();
        memory.look(second.to_vec(), now);
        assert_eq!(
            names(memory.look(second.to_vec(), now + QUIET)),
            [Path::new("growing"), Path::new("new")]
        );
        // Its drive was mounted again.
        assert_eq!(memory.look(vec![file("old", 9)], now), Look::default());
        let entry = Entry { stamp: file("old", 1).stamp, fate: Fate::Before };
        let renamed = Look { renamed: vec![("other".into(), entry)], ..Look::default() };
        assert_eq!(memory.look(vec![file("other", 1)], now), renamed);
    }

    #[test]
    fn a_name_is_free_once_its_file_has_stayed_away() {
        let (old, now) = ([file("a", 1)], Instant::now());
        let mut memory = Memory::new(before(&old, &old), HashSet::new());
        // An editor saves it.
        assert_eq!(memory.vanished(&[], now), (vec![], true));
        assert_eq!(memory.vanished(&old, now + QUIET), (vec![], false));
        assert_eq!(memory.vanished(&[], now + QUIET), (vec![], true));
        assert!(memory.last(Path::new("a")).is_some());
        assert_eq!(memory.vanished(&[], now + 2 * QUIET), (vec!["a".into()], false));
        assert_eq!(memory.last(Path::new("a")), None);
        // The same file is still not new.
        assert_eq!(memory.look(old.to_vec(), now).renamed[0].1.fate, Fate::Before);
    }

    #[test]
    fn a_folder_is_mentioned_once_whatever_happens_in_it() {
        let (mut memory, now) = (Memory::new(Entries::new(), HashSet::new()), Instant::now());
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
