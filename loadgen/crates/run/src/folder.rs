//! The folder of a run, and of other results.

use std::{
    fs::{self, File},
    io::Write as _,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, lchown},
    path::{Path, PathBuf},
    time::SystemTime,
};

use loadgen_record::file;
use parking_lot::Mutex;
use veil_env::files::LockFile;

use crate::RunError;

const GITIGNORE: &str = ".gitignore";

/// The folders that belong to the user of `sudo` when this process ends.
static RESULTS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// The IDs of the user and the group that have started this process with `sudo`. In Veil's image, those of the mounted folder.
fn sudo_user() -> Option<(u32, u32)> {
    let id = |name| std::env::var(name).ok()?.parse().ok();
    let of_folder = || {
        std::env::var_os("VEIL_IMAGE")
            .and_then(|_| fs::metadata(".").ok())
            .map(|found| (found.uid(), found.gid()))
    };
    id("SUDO_UID").zip(id("SUDO_GID")).or_else(of_folder).filter(|_| rustix::process::geteuid().is_root())
}

fn give_to_user(path: &Path) {
    // Not every file system has owners.
    let _ = sudo_user().map(|(user, group)| lchown(path, Some(user), Some(group)));
}

/// Notes a folder of results to which this process adds files. See [`hand_over`].
pub fn note_results(folder: &Path) {
    if sudo_user().is_some_and(|(user, _)| folder.metadata().is_ok_and(|found| found.uid() == user)) {
        RESULTS.lock().push(folder.to_owned());
    }
}

/// After `sudo`, gives the user all files in those folders of results that are the user's.
pub fn hand_over() {
    let mut paths = std::mem::take(&mut *RESULTS.lock());
    while let Some(path) = paths.pop() {
        give_to_user(&path);
        if path.symlink_metadata().is_ok_and(|found| found.is_dir()) {
            paths.extend(fs::read_dir(&path).into_iter().flatten().flatten().map(|entry| entry.path()));
        }
    }
}

/// Creates the folder for run directories, if it is missing.
///
/// # Errors
/// If it cannot be created.
pub fn make_output(out: &Path) -> std::io::Result<()> {
    let missing = Vec::from_iter(out.ancestors().take_while(|path| !path.exists()));
    fs::create_dir_all(out)?;
    missing.into_iter().for_each(give_to_user);
    Ok(())
}

/// Creates a folder of results that only the user can open, and that git ignores.
///
/// # Errors
/// If it exists, or cannot be created.
pub fn make_private(folder: &Path) -> std::io::Result<()> {
    fs::DirBuilder::new().mode(0o700).create(folder)?;
    give_to_user(folder);
    note_results(folder);
    fs::write(folder.join(GITIGNORE), "*\n")
}

/// Creates a new [private](make_private) folder `<name>-<UTC time>` in `out`. Also creates `out` if it is missing.
///
/// # Errors
/// If one of them cannot be created.
pub fn make(out: &Path, name: &str, began: SystemTime) -> Result<PathBuf, RunError> {
    make_output(out).map_err(error(out))?;
    // Absolute, because nodes get paths inside it.
    let out = out.canonicalize().map_err(error(out))?;
    let stamp: String = humantime::format_rfc3339_seconds(began)
        .to_string()
        .chars()
        .filter(|c| c.is_ascii_digit() || *c == 'T')
        .collect();
    let mut number = 1;
    loop {
        let suffix = if number == 1 { String::new() } else { format!("-{number}") };
        let folder = out.join(format!("{name}-{stamp}{suffix}"));
        match make_private(&folder) {
            Ok(()) => return Ok(folder),
            Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists => number += 1,
            Err(e) => return Err(error(&folder)(e)),
        }
    }
}

/// Creates a private folder for a run that is not recorded.
///
/// # Errors
/// If it cannot be created.
pub fn temporary(prefix: &str) -> std::io::Result<tempfile::TempDir> {
    let folder =
        tempfile::Builder::new().prefix(prefix).permissions(fs::Permissions::from_mode(0o700)).tempdir()?;
    give_to_user(folder.path());
    note_results(folder.path());
    Ok(folder)
}

/// Writes the scenario to the folder. The returned lock shows others that the run is in progress.
pub(crate) fn begin(run: &Path, scenario: &str) -> Result<RunLock, RunError> {
    let path = run.join(file::SCENARIO);
    let write = || {
        let mut file = File::options().write(true).create_new(true).open(&path)?;
        file.write_all(scenario.as_bytes())?;
        let file = LockFile::from(file);
        // Without support for locks, a run in progress looks like one that was killed.
        let _ = file.try_lock();
        Ok(RunLock { _scenario: file })
    };
    write().map_err(error(&path))
}

/// Keeps room on the disk of a run for its last tables and its report, until the result is dropped.
pub(crate) fn reserve_room(run: &Path) -> Option<File> {
    const BYTES: u64 = 4 << 20;
    let file = tempfile::tempfile_in(run).ok()?;
    rustix::fs::fallocate(&file, rustix::fs::FallocateFlags::empty(), 0, BYTES).ok().map(|()| file)
}

/// Replaces the scenario of a run in progress. The file has the run's lock, so it is overwritten, once there is room.
pub(crate) fn update_scenario(run: &Path, scenario: &str) -> std::io::Result<()> {
    let mut file = File::options().write(true).create(true).truncate(false).open(run.join(file::SCENARIO))?;
    let length = scenario.len() as u64;
    match rustix::fs::fallocate(&file, rustix::fs::FallocateFlags::KEEP_SIZE, 0, length) {
        Ok(()) | Err(rustix::io::Errno::OPNOTSUPP) => file.write_all(scenario.as_bytes())?,
        Err(error) => return Err(error.into()),
    }
    file.set_len(length)
}

/// Held during a run. The kernel releases it when the process ends.
#[derive(Debug)]
pub(crate) struct RunLock {
    _scenario: LockFile,
}

/// Removes the folder of a run that could not begin. If it contains more than the scenario, it is kept, because the
/// logs of nodes may explain the reason.
pub(crate) fn discard(run: &Path) {
    let more = |entries: fs::ReadDir| {
        entries
            .flatten()
            .any(|entry| ![file::SCENARIO, GITIGNORE].iter().any(|name| entry.file_name() == *name))
    };
    if fs::read_dir(run).is_ok_and(|entries| !more(entries)) {
        // A remaining folder does no harm.
        let _ = fs::remove_dir_all(run);
    }
}

/// Removes the folder of a run that was cancelled before anything was recorded.
pub(crate) fn remove(run: &Path) {
    // A remaining folder does no harm.
    let _ = fs::remove_dir_all(run);
}

/// Creates the folder in which a generator records.
pub(crate) fn make_part(run: &Path, generator: &str) -> Result<PathBuf, RunError> {
    let folder = run.join(file::PARTS).join(generator);
    fs::create_dir_all(&folder).map_err(error(&folder))?;
    Ok(folder)
}

/// Removes the merged recordings.
pub(crate) fn remove_parts(run: &Path) -> Result<(), RunError> {
    let parts = run.join(file::PARTS);
    fs::remove_dir_all(&parts).map_err(error(&parts))
}

fn error(path: &Path) -> impl Fn(std::io::Error) -> RunError {
    let path = path.to_owned();
    move |source| RunError::Folder { path: path.clone(), source }
}

#[cfg(test)]
mod tests {
    use loadgen_record::is_running;

    use super::*;

    #[test]
    fn a_run_is_running_as_long_as_somebody_carries_it_out() {
        let run = tempfile::tempdir().unwrap();
        assert!(!is_running(run.path()), "there is nothing");
        let running = begin(run.path(), "version = 1").unwrap();
        assert!(is_running(run.path()));
        drop(running);
        assert!(!is_running(run.path()));
        assert!(begin(run.path(), "version = 2").is_err(), "nothing is written over");
    }
}
