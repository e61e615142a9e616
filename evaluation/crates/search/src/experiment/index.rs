//! `experiment.json`: every run of an experiment in the order in which they are executed, and which are recorded.

use std::{
    collections::BTreeMap,
    fs,
    path::{Component, Path, PathBuf},
};

use anyhow::Context as _;
use evaluation_report::Folder;
use loadgen_record::{Machine, formats, untrusted};
use loadgen_run::describe_machine;
use loadgen_scenario::{Experiment, Scenario};
use rand::{SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

/// The name of the file.
const FILE: &str = formats::EXPERIMENT.file;
/// The folder of the run directories.
const RUNS: &str = "runs";
/// Maximum size of an index, bytes: a scenario with a thousand faults for each possible run.
const MAX_BYTES: u64 = 256 << 20;
/// The format that is written.
const FORMAT: u32 = formats::EXPERIMENT.written as u32;

/// The runs of an experiment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Index {
    format: u32,
    /// The name of the scenario.
    pub(super) name: String,
    /// The SHA-256 of the program that executes the runs.
    program: String,
    /// Where they are executed.
    machine: Machine,
    /// In the order in which they are executed.
    pub(super) runs: Vec<PlannedRun>,
}

/// A run of an experiment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct PlannedRun {
    /// The number of its combination.
    pub(super) combination: usize,
    /// The keys of the matrix with their values.
    pub(super) settings: BTreeMap<String, String>,
    /// The scenario, as TOML, without its secrets.
    scenario: String,
    /// The same with them, in the process that has planned it. A later one takes them from its environment.
    #[serde(skip)]
    with_secrets: Option<String>,
    /// The name of the run directory, once it is recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    folder: Option<String>,
}

impl Index {
    /// Draws the order of the runs. Every combination is executed once before any is executed again, so that a machine that
    /// becomes slower affects all of them. Each time, the seed is the next one, and the same for all.
    pub(super) fn plan(name: String, program: &Path, experiment: &Experiment) -> anyhow::Result<Self> {
        let seed = experiment.combinations.first().map_or(1, |first| first.scenario.seed);
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut runs = Vec::with_capacity(experiment.runs());
        for repetition in 0..experiment.repeat {
            let mut round: Vec<_> = experiment.combinations.iter().enumerate().collect();
            round.shuffle(&mut random);
            runs.extend(round.into_iter().map(|(combination, one)| {
                let seed = one.scenario.seed.wrapping_add(repetition as u64);
                let scenario = Scenario { seed, ..one.scenario.clone() };
                PlannedRun {
                    combination,
                    settings: one.settings.clone(),
                    scenario: scenario.to_redacted_toml(),
                    with_secrets: (!scenario.secret_variables().is_empty()).then(|| scenario.to_toml()),
                    folder: None,
                }
            }));
        }
        let (program, machine) = (fingerprint(program)?, describe_machine());
        Ok(Self { format: FORMAT, name, program, machine, runs })
    }

    /// Whether a folder has an index.
    pub(super) fn is_in(folder: &Path) -> bool {
        folder.join(FILE).is_file()
    }

    /// Reads the index of an experiment.
    pub(super) fn read(folder: &Path) -> anyhow::Result<Self> {
        let path = folder.join(FILE);
        let text = untrusted::read_text(&path, MAX_BYTES)?;
        formats::EXPERIMENT.check_json(&path, &text)?;
        let index: Self = serde_json::from_str(&text).with_context(|| path.display().to_string())?;
        let most = Experiment::MAX_RUNS;
        anyhow::ensure!(index.runs.len() <= most, "{}: there are more than {most} runs", path.display());
        for name in index.runs.iter().filter_map(|run| run.folder.as_deref()) {
            let mut parts = Path::new(name).components();
            let is_name = matches!((parts.next(), parts.next()), (Some(Component::Normal(_)), None));
            anyhow::ensure!(is_name, "{}: {name:?} is not the name of a folder", path.display());
        }
        Ok(index)
    }

    /// Writes it, and replaces an older one.
    pub(super) fn write(&self, folder: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(self)? + "\n";
        Ok(Folder::open(folder)?.put(FILE, text.as_bytes())?)
    }

    /// Makes sure that the next run is executed by the same program on the same machine as those before.
    pub(super) fn ensure_same(&self, program: &Path) -> anyhow::Result<()> {
        anyhow::ensure!(
            fingerprint(program)? == self.program,
            "the experiment was begun with another build of this program: resume with that build, or start over"
        );
        let Machine { cpu, cores, kernel, .. } = describe_machine();
        let then = &self.machine;
        anyhow::ensure!(
            (&cpu, cores, &kernel) == (&then.cpu, then.cores, &then.kernel),
            "the experiment was begun on another machine: {}, {} cores, kernel {}",
            then.cpu,
            then.cores,
            then.kernel
        );
        Ok(())
    }
}

impl PlannedRun {
    /// Whether the run is not recorded yet.
    pub(super) fn is_missing(&self) -> bool {
        self.folder.is_none()
    }

    /// The scenario of the run.
    pub(super) fn scenario(&self) -> anyhow::Result<Scenario> {
        Ok(Scenario::parse(self.with_secrets.as_ref().unwrap_or(&self.scenario), FILE)?)
    }

    /// Notes where the run is recorded.
    pub(super) fn record(&mut self, run: &Path) -> anyhow::Result<()> {
        let name = run.file_name().and_then(|name| name.to_str());
        self.folder = Some(name.context("the name of a run directory is not UTF-8")?.to_owned());
        Ok(())
    }

    /// The run directory, if it is recorded.
    pub(super) fn path(&self, experiment: &Path) -> Option<PathBuf> {
        self.folder.as_ref().map(|name| runs(experiment).join(name))
    }
}

/// The folder of the run directories of an experiment.
pub(super) fn runs(experiment: &Path) -> PathBuf {
    experiment.join(RUNS)
}

fn fingerprint(program: &Path) -> anyhow::Result<String> {
    let bytes = fs::read(program).with_context(|| program.display().to_string())?;
    Ok(digest(&SHA256, &bytes).as_ref().iter().map(|byte| format!("{byte:02x}")).collect())
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::{scenario, stage};
    use loadgen_scenario::Combination;

    use super::*;

    /// Three combinations, four times.
    fn index(program: &Path) -> Index {
        let combination = |name: &str| Combination {
            settings: BTreeMap::from([("cluster.policy".to_owned(), name.to_owned())]),
            scenario: scenario(vec![stage(1, 10.0, false)], vec![]),
        };
        let combinations = ["random", "health", "round_robin"].map(combination).into();
        Index::plan("tiny".to_owned(), program, &Experiment { combinations, repeat: 4 }).unwrap()
    }

    #[test]
    fn every_combination_runs_once_before_any_runs_again() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("program");
        fs::write(&program, "1").unwrap();
        let index = index(&program);
        let rounds: Vec<Vec<usize>> =
            index.runs.chunks(3).map(|round| round.iter().map(|run| run.combination).collect()).collect();
        assert_eq!(rounds.len(), 4);
        for (number, round) in rounds.iter().enumerate() {
            let mut sorted = round.clone();
            sorted.sort_unstable();
            assert_eq!(sorted, [0, 1, 2], "{rounds:?}");
            let seeds = index.runs[3 * number..3 * number + 3].iter().map(|run| run.scenario().unwrap().seed);
            assert_eq!(seeds.collect::<Vec<_>>(), [42 + number as u64; 3]);
        }
        assert!(rounds.iter().any(|round| *round != rounds[0]), "the order is drawn: {rounds:?}");
    }

    #[test]
    fn an_index_is_read_as_written_and_another_build_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("program");
        fs::write(&program, "1").unwrap();
        let mut index = index(&program);
        index.runs[0].record(&runs(folder.path()).join("tiny-1")).unwrap();
        index.write(folder.path()).unwrap();
        let read = Index::read(folder.path()).unwrap();
        assert_eq!(read, index);
        assert_eq!(read.runs[0].path(folder.path()), Some(folder.path().join("runs/tiny-1")));
        assert_eq!(read.runs.iter().filter(|run| run.is_missing()).count(), 11);
        read.ensure_same(&program).unwrap();
        fs::write(&program, "2").unwrap();
        let refused = read.ensure_same(&program).unwrap_err().to_string();
        assert!(refused.contains("another build"), "{refused}");
    }

    #[test]
    fn a_run_directory_elsewhere_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("program");
        fs::write(&program, "1").unwrap();
        for name in ["../x", "/x", "..", "a/b", ""] {
            let mut index = index(&program);
            index.runs[0].folder = Some(name.to_owned());
            index.write(folder.path()).unwrap();
            assert!(Index::read(folder.path()).is_err(), "{name:?}");
        }
    }
}
