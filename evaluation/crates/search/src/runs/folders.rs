//! Finds and reads recorded runs.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use evaluation_analysis::assessment::assess;
use loadgen_record::{
    Manifest, file,
    read::{RunDirectory, RunDirectoryError},
    untrusted,
};
use loadgen_scenario::Scenario;

use super::{
    Run,
    facts::{Facts, facts},
};

/// Maximum number of runs in a folder. Nobody compares more.
const MAX_RUNS: usize = 1000;
/// Maximum size of a scenario, bytes. It is a page of text.
const MAX_SCENARIO: u64 = 2 * loadgen_scenario::ScenarioText::MAX_BYTES;

impl Run {
    /// Reads and assesses a run.
    pub(crate) fn read(path: &Path) -> Result<Self, SetError> {
        let run = RunDirectory::open_lean(path)?;
        Ok(Self::of(path, &run, &assess(&run)))
    }
}

/// Runs that cannot be compared.
#[derive(Debug, thiserror::Error)]
pub enum SetError {
    /// A folder cannot be listed.
    #[error("{path}: {source}")]
    List {
        /// The folder with the runs.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// There is nothing to compare.
    #[error("{0} is not a run directory, and contains none")]
    Empty(PathBuf),
    /// The folder has too many runs.
    #[error("{path} has more than {MAX_RUNS} runs")]
    TooMany {
        /// The folder with the runs.
        path: PathBuf,
    },
    /// A run cannot be read.
    #[error(transparent)]
    Run(#[from] RunDirectoryError),
}

/// The run directories at a path: the path itself, or those in it.
pub(crate) fn run_folders(path: &Path) -> Result<Vec<PathBuf>, SetError> {
    let is_run = |path: &Path| path.join(file::MANIFEST).is_file();
    if is_run(path) {
        return Ok(vec![path.to_owned()]);
    }
    let error = |source| SetError::List { path: path.to_owned(), source };
    let mut found = Vec::new();
    for entry in fs::read_dir(path).map_err(error)? {
        let entry = entry.map_err(error)?.path();
        if is_run(&entry) {
            found.push(entry);
        }
    }
    found.sort();
    if found.is_empty() { Err(SetError::Empty(path.to_owned())) } else { Ok(found) }
}

/// The folders at a path that a run began and did not finish, and that [`run_folders`] therefore leaves out.
pub(crate) fn unfinished(path: &Path) -> Vec<PathBuf> {
    let folders = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_begun = |run: &Path| [file::SCENARIO, file::HISTORY].iter().any(|name| run.join(name).is_file());
    let mut found: Vec<PathBuf> =
        folders.filter(|run| is_begun(run) && !run.join(file::MANIFEST).is_file()).collect();
    found.sort();
    found
}

/// The facts about a run, without its recordings. This is fast, however long the run was.
pub(crate) fn identify(path: &Path) -> Result<(Manifest, Facts), SetError> {
    let manifest = Manifest::read(&path.join(file::MANIFEST)).map_err(RunDirectoryError::from)?;
    let scenario = path.join(file::SCENARIO);
    let text = untrusted::read_text(&scenario, MAX_SCENARIO).map_err(RunDirectoryError::from)?;
    let scenario = Scenario::parse(&text, &scenario.display().to_string());
    let scenario = scenario.map_err(|error| RunDirectoryError::Scenario(error.to_string()))?;
    let facts = facts(&scenario, &manifest);
    Ok((manifest, facts))
}

/// Reads all runs that a path stands for.
pub(crate) fn read_set(path: &Path) -> Result<Vec<Run>, SetError> {
    let folders = run_folders(path)?;
    if folders.len() > MAX_RUNS {
        return Err(SetError::TooMany { path: path.to_owned() });
    }
    folders.iter().map(|run| Run::read(run)).collect()
}
