//! The origin of a version.

use std::path::{Path, PathBuf};

use anyhow::Context as _;

use super::build;
use crate::gate::run_folders;

/// Both programs record a run when they are called with `run SCENARIO --out DIR`. Only the second one can simulate a
/// cluster.
const PROGRAMS: [&str; 2] = ["loadgen", "evaluation"];

/// A version, as given on the command line.
#[derive(Debug)]
pub(super) enum Source {
    /// A folder of executables.
    Programs(PathBuf),
    /// A folder of recorded runs.
    Runs(PathBuf),
    /// A commit, still to be built.
    Commit(String),
}

impl Source {
    /// Determines whether the name is a folder or a commit.
    pub(super) fn find(named: &str) -> anyhow::Result<Self> {
        let folder = Path::new(named);
        if !folder.is_dir() {
            // A branch may have the name of a file.
            return match build::commit(named) {
                Err(_) if folder.is_file() => {
                    anyhow::bail!("{named} is a file: name the folder that has the executable")
                }
                commit => Ok(Self::Commit(commit?)),
            };
        }
        if PROGRAMS.iter().any(|name| folder.join(name).is_file()) {
            return Ok(Self::Programs(folder.canonicalize()?));
        }
        anyhow::ensure!(
            run_folders(folder).is_ok(),
            "{named} has neither an executable `loadgen` or `evaluation` nor recorded runs"
        );
        Ok(Self::Runs(folder.to_owned()))
    }

    /// The executable that carries out runs, built if necessary. If `simulated`, one that can simulate a cluster.
    pub(super) fn program(&self, simulated: bool) -> anyhow::Result<PathBuf> {
        let able: &[&str] = if simulated { &PROGRAMS[1..] } else { &PROGRAMS };
        match self {
            Self::Programs(folder) => {
                let found = able.iter().map(|name| folder.join(name)).find(|file| file.is_file());
                found.with_context(|| {
                    let missing = able.join("` or `");
                    format!("{} has no executable `{missing}`, which this comparison needs", folder.display())
                })
            }
            Self::Commit(commit) => build::build(commit, able[0]),
            Self::Runs(folder) => anyhow::bail!("{} has recorded runs, and no executable", folder.display()),
        }
    }
}
