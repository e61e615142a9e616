//! What `--base` and `--head` name, and what that means for a scenario.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use loadgen_scenario::{Scenario, node, secrets::Secrets};

use super::{build, git::Repository, plan::RepeatedScenario, same};
use crate::runs::run_folders;

/// Both programs record a run when they are called with `run SCENARIO --output DIR`. Only the second one can simulate a
/// cluster.
const PROGRAMS: [&str; 2] = ["loadgen", "evaluation"];
/// The length of an abbreviated commit hash.
const SHORT_HASH: usize = 12;

/// A version, as given on the command line.
#[derive(Debug, PartialEq)]
pub(super) enum Source {
    /// A folder with the user's sources, or with Veil's executables.
    Folder(PathBuf),
    /// A commit, still to be built.
    Commit(Repository, String),
    /// A value for a key of the scenario.
    Setting { key: String, value: String },
}

impl Source {
    /// Determines what a name stands for. `folder` is that of the user's system, if the scenario has one.
    fn find(named: &str, folder: Option<&Path>) -> anyhow::Result<Self> {
        let path = Path::new(named);
        let commit =
            repository(folder).and_then(|found| Ok(Self::Commit(found.clone(), found.commit(named)?)));
        // A branch may have the name of a folder, which is then written `./NAME`.
        if commit.is_ok() && !has_programs(path) {
            return commit;
        }
        if path.is_dir() {
            return Ok(Self::Folder(path.canonicalize()?));
        }
        if let Some((key, value)) = named.split_once('=') {
            let key = varied_key(key).map_err(anyhow::Error::msg)?;
            return Ok(Self::Setting { key, value: value.trim().to_owned() });
        }
        anyhow::ensure!(!path.is_file(), "{named} is a file: name the folder that has it");
        commit.map_err(|error| match repository(folder) {
            Ok(_) => error,
            Err(_) => error.context(format!("{named} is not a folder")),
        })
    }

    /// The executable of Veil that carries out runs, built if necessary. If `simulated`, one that can simulate a cluster.
    pub(super) fn program(&self, simulated: bool) -> anyhow::Result<PathBuf> {
        let able: &[&str] = if simulated { &PROGRAMS[1..] } else { &PROGRAMS };
        match self {
            Self::Folder(folder) => {
                let found = able.iter().map(|name| folder.join(name)).find(|file| file.is_file());
                found.with_context(|| {
                    let missing = able.join("` or `");
                    format!(
                        "{} has no recorded runs, and no executable `{missing}`, which a scenario without [node] needs",
                        folder.display()
                    )
                })
            }
            Self::Commit(repository, commit) => build::build(repository, commit, able[0]),
            Self::Setting { key, .. } => anyhow::bail!("{key}: only a scenario with [node] has such a key"),
        }
    }
}

/// Whether a name is that of recorded runs.
pub(super) fn is_recorded(named: &str) -> bool {
    !has_programs(Path::new(named)) && run_folders(Path::new(named)).is_ok()
}

fn has_programs(folder: &Path) -> bool {
    PROGRAMS.iter().any(|name| folder.join(name).is_file())
}

/// Reads a key in which two versions may differ. All others describe the load, which must be the same.
pub(super) fn varied_key(key: &str) -> Result<String, String> {
    let key = key.trim();
    match key.starts_with("vars.") || key.starts_with("node.") {
        true => Ok(key.to_owned()),
        false => Err(format!("{key}: versions can differ in a key of [vars] or [node], such as vars.tag")),
    }
}

/// The repository of the current directory, unless the user's system is outside of it.
fn repository(folder: Option<&Path>) -> anyhow::Result<Repository> {
    let current = Repository::around(Path::new("."));
    let Some(folder) = folder else { return current };
    current.ok().filter(|current| folder.starts_with(&current.root)).map(Ok).unwrap_or_else(|| {
        Repository::around(folder).with_context(|| {
            format!(
                "the scenario's folder, {}, is in no git repository; if your system is elsewhere, set node.folder",
                folder.display()
            )
        })
    })
}

/// The base and the head of one scenario.
#[derive(Debug)]
pub(super) struct Versions {
    pub(super) sources: [Source; 2],
    /// Their names in reports, without secrets.
    pub(super) labels: [String; 2],
    /// The scenario of each, if they are versions of the user's system and not of Veil. That of a commit still has its
    /// folder in the working tree.
    pub(super) scenarios: Option<[Scenario; 2]>,
    /// Whether they may be the same.
    pub(super) allow_same: bool,
}

impl Versions {
    /// Resolves both names. Nothing is checked out or built yet.
    pub(super) fn find(names: [&str; 2], plan: &RepeatedScenario, allow_same: bool) -> anyhow::Result<Self> {
        let folder = plan.folder()?;
        let sources =
            [Source::find(names[0], folder.as_deref())?, Source::find(names[1], folder.as_deref())?];
        let is_veil = |source: &Source| matches!(source, Source::Folder(folder) if has_programs(folder));
        let own = folder.filter(|_| !sources.iter().all(is_veil));
        let scenarios = match own {
            Some(folder) => {
                let [base, head] = sources.each_ref().map(|source| scenario(plan, source, &folder, &sources));
                Some([base?, head?])
            }
            None => None,
        };
        let label =
            |side: usize| label(names[side], &sources[side], scenarios.as_ref().map(|both| &both[side]));
        let labels = [label(0), label(1)];
        let versions = Self { sources, labels, scenarios, allow_same };
        if let Some(why) = versions.why_same().filter(|_| !allow_same) {
            anyhow::bail!("{why}; {}", same::ADVICE);
        }
        Ok(versions)
    }

    fn why_same(&self) -> Option<String> {
        // Without a build, nothing of a checkout gets into a running service or an image.
        let is_fixed = |scenario: &Scenario| {
            scenario.cluster.user_system().is_some_and(|system| {
                (system.node.is_running() || matches!(system.node.source, node::Source::Image(_)))
                    && matches!(system.preparation(), Ok((None, _)))
            })
        };
        match (&self.sources, &self.scenarios) {
            ([base @ Source::Commit(repository, commit), head], own) if base == head => {
                let advice = match own.is_some() && repository.has_changes_to(commit) {
                    true => "; to test uncommitted changes, use --head .",
                    false => "",
                };
                Some(format!("--base and --head are the same commit, {commit}{advice}"))
            }
            ([base, head], Some(_)) if base == head => Some("--base and --head are the same".to_owned()),
            (_, Some([base, _])) if is_fixed(base) && self.varied().is_empty() => Some(
                "both sides would load the same image or running service: build each with node.prepare, or give two \
                 values, as in --base node.image=shop:1.4"
                    .to_owned(),
            ),
            _ => None,
        }
    }

    /// The keys of the scenario in which they differ.
    pub(super) fn varied(&self) -> Vec<String> {
        let key = |source: &Source| match source {
            Source::Setting { key, .. } => Some(key.clone()),
            _ => None,
        };
        self.sources.iter().filter_map(key).collect()
    }
}

/// The scenario of one side. `folder` is the one that it has as it is written.
fn scenario(
    plan: &RepeatedScenario,
    source: &Source,
    folder: &Path,
    both: &[Source; 2],
) -> anyhow::Result<Scenario> {
    let mut scenario = match source {
        Source::Setting { key, value } => return plan.with(Some((key, value))),
        _ => plan.with(None)?,
    };
    if let Some(own) = scenario.cluster.folder_mut() {
        *own = match source {
            Source::Folder(side) => counterpart(folder, side, both)?,
            _ => folder.to_owned(),
        };
    }
    Ok(scenario)
}

/// The folder in `side` that corresponds to the scenario's `folder`.
fn counterpart(folder: &Path, side: &Path, both: &[Source; 2]) -> anyhow::Result<PathBuf> {
    let within = |source: &Source| match source {
        Source::Folder(side) => folder.strip_prefix(side).ok(),
        _ => None,
    };
    let found = match both.iter().filter_map(within).min_by_key(|relative| relative.components().count()) {
        Some(relative) => side.join(relative),
        // The side may be another checkout of the scenario's repository.
        None => Repository::around(folder)
            .ok()
            .and_then(|repository| Some(side.join(folder.strip_prefix(repository.root).ok()?)))
            .filter(|found| found.is_dir())
            .unwrap_or_else(|| side.to_owned()),
    };
    anyhow::ensure!(
        found.is_dir(),
        "{} does not exist, and the scenario's commands run there",
        found.display()
    );
    Ok(found.components().collect())
}

fn label(named: &str, source: &Source, scenario: Option<&Scenario>) -> String {
    match source {
        Source::Folder(folder) => folder.display().to_string(),
        Source::Commit(_, commit) if commit.starts_with(named) => commit[..SHORT_HASH].to_owned(),
        Source::Commit(_, commit) => format!("{named} ({})", &commit[..SHORT_HASH]),
        Source::Setting { key, value } => {
            let moved = scenario.map(Scenario::secret_variables).unwrap_or_default();
            let is_secret = Secrets::default().is_in_setting(key, value)
                || moved.values().any(|secret| value.contains(secret.as_str()));
            format!("{key}={}", if is_secret { "…" } else { value })
        }
    }
}
