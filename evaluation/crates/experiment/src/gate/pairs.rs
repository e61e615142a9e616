//! Recorded runs, as pairs.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use evaluation_analysis::{assessment::assess, verdict::Verdict};
use evaluation_run::{RunDirectory, RunDirectoryError};
use loadgen_record::{Manifest, file, untrusted};
use loadgen_scenario::Scenario;

use super::{
    Metric, Numbers,
    alike::{facts, unlike, without_seed},
    metric::Profile,
    numbers::{MIN_ANSWERS, as_released},
};
use crate::overlay::Facts;

/// Maximum number of runs in a folder. Nobody compares more.
const MAX_RUNS: usize = 1000;
/// Maximum size of a scenario, bytes. It is a page of text.
const MAX_SCENARIO: u64 = 2 * loadgen_scenario::ScenarioText::MAX_BYTES;
/// With fewer answers, the p99 of a run rests on less than ten requests.
const TAIL_ANSWERS: f64 = 1_000.0;
/// CPU time is counted in ticks of 10 ms. Less than this has an error of more than 1 %, ms.
const RESOLVED_CPU_MS: f64 = 1_000.0;
/// A shorter median latency varies with the time that the kernel takes to wake a process, ms.
const RESOLVED_LATENCY_MS: f64 = 2.0;

/// A run that was read and assessed.
#[derive(Debug, Clone)]
pub(crate) struct JudgedRun {
    pub(crate) numbers: Numbers,
    pub(crate) verdict: Verdict,
    pub(crate) profile: Profile,
    /// See [`as_released`].
    pub(crate) as_released: Option<Vec<(Metric, f64)>>,
}

impl JudgedRun {
    pub(crate) fn read(path: &Path) -> Result<Self, SetError> {
        let run = RunDirectory::open_lean(path)?;
        let assessment = assess(&run);
        let numbers = Numbers::of(path, &run, &assessment);
        let mut profile = Profile::of(&run.scenario);
        if profile.has_unknown_noise {
            let stages = run.scenario.load.stages.iter().filter(|stage| !stage.warmup);
            let value = |metric| numbers.values.get(&metric).copied().unwrap_or_default();
            let answers =
                value(Metric::Goodput) * stages.map(|stage| stage.length.as_secs_f64()).sum::<f64>();
            profile.coarse.extend((answers < TAIL_ANSWERS).then_some(Metric::Tail));
            let cpu_ms = value(Metric::Processor) * answers;
            profile.coarse.extend((cpu_ms < RESOLVED_CPU_MS).then_some(Metric::Processor));
            let load = &run.scenario.load;
            for kind in load.mix.keys() {
                let is_rare = answers * load.share(*kind) / load.requests_per_arrival() < MIN_ANSWERS as f64;
                let is_short = value(Metric::Median(*kind)) < RESOLVED_LATENCY_MS;
                profile.coarse.extend((is_rare || is_short).then_some(Metric::Median(*kind)));
            }
        }
        let as_released = as_released(&run, &assessment, &numbers.values);
        Ok(Self { numbers, verdict: assessment.judgement.verdict, profile, as_released })
    }

    /// Gives runs of earlier releases the values that these gave them, unless there is a new run among them. Both sides
    /// always have one definition.
    pub(crate) fn restore_released(sides: &mut [Vec<Self>; 2]) {
        if sides.iter().flatten().all(|run| run.as_released.is_some()) {
            sides
                .iter_mut()
                .flatten()
                .for_each(|run| run.numbers.values.extend(run.as_released.take().into_iter().flatten()));
        }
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
///
/// # Errors
/// If there are none, or the folder cannot be listed.
pub fn run_folders(path: &Path) -> Result<Vec<PathBuf>, SetError> {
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
///
/// # Errors
/// If it cannot be read.
pub fn identify(path: &Path) -> Result<(Manifest, Facts), SetError> {
    let manifest = Manifest::read(&path.join(file::MANIFEST)).map_err(RunDirectoryError::from)?;
    let scenario = path.join(file::SCENARIO);
    let text = untrusted::read_text(&scenario, MAX_SCENARIO).map_err(RunDirectoryError::from)?;
    let scenario = Scenario::parse(&text, &scenario.display().to_string());
    let scenario = scenario.map_err(|error| RunDirectoryError::Scenario(error.to_string()))?;
    let facts = facts(&scenario, &manifest);
    Ok((manifest, facts))
}

/// Reads a run and computes its numbers.
///
/// # Errors
/// If it cannot be read.
pub fn read_run(path: &Path) -> Result<Numbers, SetError> {
    Ok(JudgedRun::read(path)?.numbers)
}

/// Reads all runs that a path stands for, in the order in which they were executed.
///
/// # Errors
/// When there are none, or too many, or one cannot be read.
pub fn read_set(path: &Path) -> Result<Vec<Numbers>, SetError> {
    Ok(read_judged(path)?.into_iter().map(|run| run.numbers).collect())
}

/// The same, with their verdicts.
pub(crate) fn read_judged(path: &Path) -> Result<Vec<JudgedRun>, SetError> {
    let folders = run_folders(path)?;
    if folders.len() > MAX_RUNS {
        return Err(SetError::TooMany { path: path.to_owned() });
    }
    let mut runs = folders.iter().map(|run| JudgedRun::read(run)).collect::<Result<Vec<_>, _>>()?;
    runs.sort_by(|a, b| a.numbers.started.cmp(&b.numbers.started));
    Ok(runs)
}

/// The runs of a base and those of a head.
#[derive(Debug, Clone)]
pub struct Sides {
    /// Pairs of the n-th run of each side.
    pub pairs: Vec<[Numbers; 2]>,
    /// The number of runs without a counterpart.
    pub alone: usize,
    /// Those of them that are the head's.
    pub unpaired_heads: Vec<Numbers>,
}

impl Sides {
    /// Pairs runs in the order in which they were executed.
    pub fn of(base: Vec<Numbers>, mut head: Vec<Numbers>) -> Self {
        let alone = base.len().abs_diff(head.len());
        let unpaired_heads = head.split_off(base.len().min(head.len()));
        let pairs = base.into_iter().zip(head).map(|(base, head)| [base, head]).collect();
        Self { pairs, alone, unpaired_heads }
    }
}

/// How runs differ that must not: the two of a pair in anything, and different pairs in what does not depend on the
/// seed.
pub(super) fn differences(pairs: &[[Numbers; 2]]) -> Vec<String> {
    let Some([first, _]) = pairs.first() else { return Vec::new() };
    let first = without_seed(&first.facts);
    let of_pair = |[base, head]: &[Numbers; 2]| {
        let mut found = unlike(&base.facts, &head.facts);
        if found.is_empty() {
            found = unlike(&first, &without_seed(&base.facts));
        }
        found
    };
    pairs.iter().map(of_pair).find(|found| !found.is_empty()).unwrap_or_default()
}

/// Whether base and head took turns, so that no three consecutive runs are of the same side. Otherwise, a machine that
/// slows down
/// looks like a slower program.
pub fn is_alternating(pairs: &[[Numbers; 2]]) -> bool {
    let mut runs: Vec<(&str, usize)> =
        pairs.iter().flat_map(|pair| [0, 1].map(|side| (pair[side].started.as_str(), side))).collect();
    runs.sort_unstable();
    runs.windows(3).all(|three| three.iter().any(|run| run.1 != three[0].1))
}
