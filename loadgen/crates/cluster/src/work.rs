//! The hidden folder beside a run directory, in which a user's own system has its files, data and assertions during the run.
//! These may have secrets, so they are not in the run directory, and do not outlast the run.

use std::{
    ffi::OsString,
    fs::{self, File, Permissions},
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    io,
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use crate::{relocation, retention::remove_folder};

const SUFFIX: &str = ".veil-work";
/// This file is written once the folder is locked.
const GITIGNORE: &str = ".gitignore";
/// Removes the folder once its input ends, as it does when the run is killed. By then, the nodes may still be ending.
const GUARD: &str = r#"read -r line; for attempt in 1 2 3; do sleep 1; rm -rf -- "$1"; done"#;

/// The work folder of a run directory. It is on the same disk, which the user has chosen, unless containers cannot mount that.
pub fn of(run: &Path) -> PathBuf {
    let name = [".".as_ref(), run.file_name().unwrap_or_default(), SUFFIX.as_ref()];
    if relocation::is_relocated() {
        // Runs in different folders may have the same name.
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(run);
        return Path::new(relocation::SHARED).join(format!("{hash:x}{SUFFIX}"));
    }
    run.with_file_name(OsString::from_iter(name))
}

/// Dropping it removes the folder.
#[derive(Debug)]
pub struct WorkFolder {
    path: PathBuf,
    guard: Child,
    _lock: File,
}

impl WorkFolder {
    /// Creates that of a run directory, and removes those beside it whose guards were killed with their runs.
    ///
    /// # Errors
    /// If it exists, or cannot be created.
    pub fn create(run: &Path) -> io::Result<Self> {
        let path = of(run);
        for entry in fs::read_dir(veil_env::files::folder_of(&path))?.flatten() {
            let is_begun = entry.file_name().to_string_lossy().ends_with(SUFFIX)
                && entry.path().join(GITIGNORE).exists();
            if is_begun && File::open(entry.path()).is_ok_and(|folder| folder.try_lock().is_ok()) {
                // It may be another user's.
                let _ = fs::remove_dir_all(entry.path());
            }
        }
        fs::create_dir(&path)?;
        let _lock = File::open(&path)?;
        // On a file system without locks, no other run removes it either.
        let _ = _lock.try_lock();
        let guard = Command::new("/bin/sh")
            .args(["-c", GUARD, "veil-work-guard"])
            .arg(&path)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Signals for the run's group must not reach it.
            .process_group(0)
            .spawn()?;
        let this = Self { path, guard, _lock };
        // A node may run as another user. Each folder in this one is closed.
        fs::set_permissions(&this.path, Permissions::from_mode(0o711))?;
        fs::write(this.path.join(GITIGNORE), "*\n")?;
        Ok(this)
    }
}

impl Drop for WorkFolder {
    fn drop(&mut self) {
        if let Err(error) = remove_folder(&self.path) {
            tracing::warn!(%error, path = %self.path.display(), "the files of the nodes are left behind");
        }
        // It may have been killed.
        let _ = self.guard.kill().and_then(|()| self.guard.wait());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_run_removes_an_abandoned_folder_but_not_one_in_use() {
        let out = tempfile::tempdir().unwrap();
        let [running, killed, next] = ["a", "b", "c"].map(|name| out.path().join(name));
        let _running = WorkFolder::create(&running).unwrap();
        fs::create_dir(of(&killed)).and_then(|()| fs::write(of(&killed).join(GITIGNORE), "")).unwrap();
        drop(WorkFolder::create(&next).unwrap());
        assert_eq!([running, killed, next].map(|run| of(&run).exists()), [true, false, false]);
    }
}
