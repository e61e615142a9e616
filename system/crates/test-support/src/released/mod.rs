//! What each release offered to scripts, and whether a program still does.
//!
//! The folder `released` has a folder for each release, which the example `record_release` makes. In it, `PROGRAM.txt`
//! lists the surface: a line for each subject, such as a command or a file, and indented lines with what it has. The same
//! code observes a release and today's program, so the list must be a subset of what it sees today.

mod help;
mod runs;
mod sandbox;
mod surface;
mod veil;

use std::{
    fs,
    path::{Path, PathBuf},
};

use self::{sandbox::Sandbox, surface::Surface};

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

/// Fails the test if `veil`, `loadgen` or `evaluation` lacks something that a release offered.
///
/// # Panics
/// If so.
pub fn assert_surface_is_kept(program: impl AsRef<Path>) {
    let released = listed(program.as_ref());
    assert!(!released.is_empty(), "no release has a list for this program");
    let (today, failures) = observe(program.as_ref(), &released);
    let gone = released.filtered(|subject, item| !today.has(subject, item));
    assert!(gone.is_empty(), "released, and no longer offered:\n{gone}\ncommands that failed:\n{failures}");
}

/// The list of a program: what it shows three times out of three, so that nothing in it depends on chance. Prints
/// the commands that failed.
pub fn list(program: &Path) -> String {
    let released = listed(program);
    let (first, failures) = observe(program, &released);
    eprint!("{failures}");
    let seen = (0..2).map(|_| observe(program, &released).0);
    let always = seen.fold(first, |all, one| all.filtered(|subject, item| one.has(subject, item)));
    // A field that has a type is there, and one that has fields of its own is an object.
    let is_implied = |subject: &str, item: &str| {
        let path = item.trim_end_matches(":object").trim_end_matches(":array");
        let follows: &[char] = if path == item { &[':', '.', '['] } else { &['.', '['] };
        let mut rests = always.of(subject).filter_map(|other| other.strip_prefix(path));
        item.starts_with(['.', '[']) && rests.any(|rest| rest.starts_with(follows))
    };
    always.filtered(|subject, item| !is_implied(subject, item)).to_string()
}

/// The lists of all releases together.
fn listed(program: &Path) -> Surface {
    let mut all = Surface::default();
    for release in releases() {
        let text = fs::read_to_string(release.join(name(program)).with_extension("txt")).unwrap_or_default();
        let mut subject = "";
        for line in text.lines() {
            match line.starts_with(' ') {
                true => line.split_whitespace().for_each(|item| all.add(subject, item)),
                false => subject = line,
            }
        }
    }
    all
}

/// What a program offers, and the messages of the commands that failed. The `released` surface names what may be hidden.
fn observe(program: &Path, released: &Surface) -> (Surface, String) {
    let parts: &[fn(&mut Sandbox<'_>)] = match name(program) {
        "veil" => &[help::walk, veil::without_cluster, veil::with_cluster],
        "loadgen" => &[help::walk, runs::loadgen, runs::metrics],
        _ => &[help::walk, runs::evaluation, runs::reports, runs::simulated],
    };
    let observe = |part: fn(&mut Sandbox<'_>)| {
        let mut sandbox = Sandbox::new(program, released);
        part(&mut sandbox);
        (sandbox.seen, sandbox.failures)
    };
    let (mut all, mut failures) = (Surface::default(), String::new());
    std::thread::scope(|scope| {
        let threads: Vec<_> = parts.iter().map(|part| scope.spawn(|| observe(*part))).collect();
        for (seen, failed) in threads.into_iter().map(|thread| thread.join().unwrap()) {
            seen.items().for_each(|(subject, item)| all.add(subject, item));
            failures += &failed;
        }
    });
    (all, failures)
}
