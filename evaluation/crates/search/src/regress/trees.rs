//! The source trees of base and head: how they differ, and to which of them a file belongs.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, BufReader, Read as _},
    path::{Path, PathBuf},
    time::SystemTime,
};

use super::{evidence::Reads, git, watch::Watch};

/// Only this many folders of a tree are watched, from the top down. All of a user's programs share a limit on watches.
const MAX_FOLDERS: usize = 10_000;
/// Python reads a module's bytecode from here, and then does not open its source.
const BYTECODE: &str = "__pycache__";

/// Two trees. The names of their files are relative to their roots.
pub(super) struct Trees {
    /// Those of the base and the head, and that of the working tree, which may be one of them.
    roots: [PathBuf; 3],
    /// The files of each side before its build.
    sources: [BTreeSet<PathBuf>; 2],
    /// Those in which the sides differ.
    pub(super) changed: BTreeSet<PathBuf>,
    /// The files that describe or make the load. Reading them says nothing about the system.
    harness: BTreeSet<PathBuf>,
}

impl Trees {
    /// `folders` are the scenario's folder in the base, the head and the working tree, and `tops` contain the first two.
    /// `load` and `compose` are the files of the load and of Compose in the working tree.
    pub(super) fn new(
        folders: [&Path; 3],
        tops: &[PathBuf],
        load: &BTreeSet<PathBuf>,
        compose: &BTreeSet<PathBuf>,
    ) -> Self {
        let inner = folders.iter().zip(tops).filter_map(|(folder, top)| folder.strip_prefix(top).ok());
        let common = inner.filter(|inner| folders[..2].iter().all(|folder| folder.ends_with(inner)));
        let depth = common.map(|inner| inner.components().count()).max().unwrap_or(0);
        let roots = folders.map(|folder| folder.ancestors().nth(depth).unwrap_or(folder).to_owned());
        let sources = [sources(&roots[0]), sources(&roots[1])];
        let names = |files: &BTreeSet<PathBuf>| -> BTreeSet<PathBuf> {
            files.iter().filter_map(|file| name_in(&roots[2], &file.canonicalize().ok()?)).collect()
        };
        let mut harness = names(load);
        let mut changed = &(&sources[0] | &sources[1]) - &harness;
        changed.retain(|name| !is_equal(&roots[0].join(name), &roots[1].join(name)));
        // A Compose file that has changed may name other images.
        harness.extend(&names(compose) - &changed);
        Self { roots, sources, changed, harness }
    }

    /// Makes the changed files of a side newer than any build. In a shared build folder, make and cargo would otherwise
    /// keep what they have built for the other side.
    pub(super) fn touch(&self, side: usize) -> io::Result<()> {
        let now = SystemTime::now();
        let files = self.changed.intersection(&self.sources[side]).map(|name| self.roots[side].join(name));
        // A link may lead out of the checkout.
        files
            .filter(|file| file.canonicalize().is_ok_and(|real| real == *file))
            .try_for_each(|file| File::open(file)?.set_modified(now))
    }

    /// Watches the folders of a side, and their counterparts in the other trees.
    pub(super) fn watch(&self, side: usize) -> io::Result<Watch> {
        let own = &self.roots[side];
        let names: Vec<_> = folders(own).iter().filter_map(|folder| name_in(own, folder)).collect();
        let all = [own]
            .into_iter()
            .chain(&self.roots)
            .flat_map(|root| names.iter().map(move |name| root.join(name)));
        Watch::start(all.flat_map(|folder| [folder.join(BYTECODE), folder]).chain([own.join(".git")]))
    }

    /// Classifies the files that were read while a side was built or run.
    pub(super) fn classify(&self, side: usize, files: BTreeSet<PathBuf>) -> Reads {
        let files: BTreeSet<_> = files.into_iter().map(|file| source_of(&file).unwrap_or(file)).collect();
        let is_checkout = self.roots[side].join(".git").exists();
        let mut reads = Reads::default();
        for file in &files {
            // One tree may be inside another.
            let names = self.roots.iter().filter_map(|root| name_in(root, file));
            let Some(name) = names.min_by_key(|name| name.components().count()) else { continue };
            let [own, other] = [side, 1 - side].map(|side| self.roots[side].join(&name));
            // Tools may read both versions, as git does with two folders of one repository. But in a checkout, reading
            // a source does not show that it runs.
            let is_excused = files.contains(&own) && !(is_checkout && self.sources[side].contains(&name));
            if name.starts_with(".git") || name.ends_with(".gitignore") || name.ends_with(".gitattributes") {
                reads.has_git = true;
            } else if self.harness.contains(&name) {
                continue;
            } else if *file == own {
                reads.has_own = true;
                reads.has_built |= !self.sources[side].contains(&name);
                reads.has_distinct = reads.has_distinct || (other.is_file() && !is_equal(&own, &other));
                reads.changed.extend(self.changed.get(&name).cloned());
            } else if own.is_file() && !is_excused && !is_equal(&own, file) {
                reads.has_other_side |= *file == other;
                reads.foreign.insert(file.clone());
            }
        }
        reads
    }
}

fn name_in(root: &Path, file: &Path) -> Option<PathBuf> {
    file.strip_prefix(root).ok().map(Path::to_owned)
}

/// `shop/cart.py` for `shop/__pycache__/cart.cpython-313.pyc`.
fn source_of(bytecode: &Path) -> Option<PathBuf> {
    let cache = bytecode.parent().filter(|folder| folder.ends_with(BYTECODE))?;
    let (module, _) = bytecode.file_name()?.to_str()?.split_once('.')?;
    Some(cache.with_file_name(format!("{module}.py")))
}

fn entries(folder: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten();
    all.filter(|entry| entry.file_name() != ".git" && entry.file_name() != BYTECODE)
}

/// A folder and those below it, breadth first.
fn folders(root: &Path) -> Vec<PathBuf> {
    let mut found = vec![root.to_owned()];
    let mut next = 0;
    while next < found.len() && found.len() < MAX_FOLDERS {
        let inner = entries(&found[next]).filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        found.extend(inner.map(|entry| entry.path()));
        next += 1;
    }
    found
}

/// The files that git does not ignore; all of them in a submodule, or in a folder of which git knows nothing.
fn sources(root: &Path) -> BTreeSet<PathBuf> {
    let mut listed = git::unignored(root, Path::new("."));
    if listed.is_empty() {
        listed.push(root.to_owned());
    }
    let inner =
        listed.iter().filter(|path| path.is_dir() && !path.is_symlink()).flat_map(|path| folders(path));
    let inner = inner.flat_map(|folder| entries(&folder)).map(|entry| entry.path());
    let files =
        inner.chain(listed.iter().cloned()).filter(|path| path.is_file() && source_of(path).is_none());
    files.filter_map(|file| name_in(root, &file)).collect()
}

/// Whether both are regular files with the same content.
fn is_equal(one: &Path, other: &Path) -> bool {
    let length = |path: &Path| path.metadata().ok().filter(fs::Metadata::is_file).map(|file| file.len());
    let bytes =
        |path: &Path| File::open(path).ok().map(|file| BufReader::new(file).bytes().map_while(Result::ok));
    length(one).is_some_and(|own| Some(own) == length(other))
        && bytes(one).zip(bytes(other)).is_some_and(|(one, other)| one.eq(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_version_of_a_file_of_the_system_is_foreign() {
        let scratch = tempfile::tempdir().unwrap();
        let tops = ["base", "head"].map(|name| scratch.path().canonicalize().unwrap().join(name));
        for (top, version) in tops.iter().zip(["1", "2"]) {
            fs::create_dir_all(top.join(BYTECODE)).unwrap();
            for (name, text) in
                [("app.py", version), ("rows.csv", version), ("same.py", ""), ("compose.yaml", "")]
            {
                fs::write(top.join(name), text).unwrap();
            }
        }
        let [base, head] = [tops[0].as_path(), tops[1].as_path()];
        let trees = Trees::new(
            [base, head, head],
            &tops,
            &[head.join("rows.csv")].into(),
            &[head.join("compose.yaml")].into(),
        );
        assert_eq!(trees.changed, BTreeSet::from(["app.py".into()]));
        let of_base = |file: PathBuf| trees.classify(0, [file].into());
        for file in [
            head.join("rows.csv"),
            head.join("same.py"),
            head.join(".venv/python"),
            base.join("compose.yaml"),
        ] {
            assert_eq!(of_base(file), Reads::default());
        }
        assert_eq!(
            of_base(head.join("__pycache__/app.cpython-313.pyc")).foreign,
            BTreeSet::from([head.join("app.py")])
        );
        assert_eq!(of_base(base.join("app.py")).changed, trees.changed);
    }
}
