//! Experiments: scenarios that stand for many runs. An experiment is a folder of ordinary run directories with an index,
//! and one report about all of them.

mod files;
mod index;
mod make;
mod report;
mod table;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, Instant, SystemTime},
};

use anyhow::Context as _;
use clap::Args;
use loadgen_cli::{Failure, Reseed, RunArgs, WatchArgs, end_on_signals, execute};
use loadgen_console as console;
use loadgen_run::{Retention, RunOptions, WatchOptions, make_folder};
use loadgen_scenario::Experiment;

use self::index::Index;
pub use self::{make::make, report::Made};
use evaluation_analysis::verdict::Verdict;
use evaluation_report::ci;
use loadgen_record::read::escape;

/// The command line of `evaluation resume`.
#[derive(Debug, Args)]
pub struct ResumeArgs {
    /// The folder of the experiment.
    experiment: PathBuf,
    #[command(flatten)]
    watch: WatchArgs,
    /// Keep the data folders of the nodes.
    #[arg(long)]
    keep_data: bool,
    /// Print the figures of all combinations as JSON.
    #[arg(long)]
    json: bool,
    /// Write the verdicts, checks and limits of all runs as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
}

impl ResumeArgs {
    /// Whether it uses the Docker driver.
    pub fn uses_docker(&self) -> bool {
        let runs = Index::read(&self.experiment).map(|index| index.runs).unwrap_or_default();
        runs.iter()
            .any(|run| run.scenario().is_ok_and(|one| one.cluster.driver == loadgen_scenario::Driver::Docker))
    }

    /// The JUnit file that is asked for.
    pub fn junit(&self) -> Option<&Path> {
        self.junit.as_deref()
    }
}

/// How the runs are executed.
struct RunSettings {
    watch: WatchOptions,
    keep_data: bool,
    reseed: Option<Reseed>,
}

/// Whether a folder is that of an experiment.
pub fn is_experiment(folder: &Path) -> bool {
    Index::is_in(folder)
}

/// Executes all runs that a scenario stands for, and makes the report.
///
/// # Errors
/// When a run cannot be executed, or the report not be made.
pub fn begin(
    args: RunArgs,
    experiment: &Experiment,
    reseed: Option<Reseed>,
    json: bool,
    junit: Option<&Path>,
) -> anyhow::Result<ExitCode> {
    anyhow::ensure!(args.nodes.is_none(), "--nodes: every run of an experiment starts a cluster of its own");
    // Reject what cannot be executed now, and not after an hour of runs.
    for combination in &experiment.combinations {
        combination.scenario.clone().settle()?;
    }
    ci::ensure_writable(junit)?;
    let index = Index::plan(args.name(), &program()?, experiment)?;
    let folder = make_folder(&args.output, &index.name, SystemTime::now())?;
    index.write(&folder)?;
    let file = args.file().map(Path::to_owned);
    let run_settings = RunSettings { watch: args.watch.options(), keep_data: args.keep_data, reseed };
    finish(&folder, index, &run_settings, json, |made| Ok(ci::tell(&made.suites, junit, file.as_deref())?))
}

/// Executes the runs of an experiment that are missing, and makes the report.
///
/// # Errors
/// When a run cannot be executed, another program has executed the others, or the report cannot be made.
pub fn resume(args: ResumeArgs, reseed: Option<Reseed>) -> anyhow::Result<ExitCode> {
    let index = Index::read(&args.experiment)?;
    let junit = args.junit.as_deref();
    ci::ensure_writable(junit)?;
    let run_settings = RunSettings { watch: args.watch.options(), keep_data: args.keep_data, reseed };
    finish(&args.experiment, index, &run_settings, args.json, |made| Ok(ci::tell(&made.suites, junit, None)?))
}

/// Makes the report of an experiment, as far as its runs are recorded.
///
/// # Errors
/// When it cannot be made.
pub fn report(folder: &Path, json: bool, junit: Option<&Path>) -> anyhow::Result<ExitCode> {
    show(folder, json, |made| Ok(ci::tell(&made.suites, junit, None)?))
}

fn program() -> anyhow::Result<PathBuf> {
    std::env::current_exe().context("cannot find this executable")
}

fn finish(
    folder: &Path,
    mut index: Index,
    run_settings: &RunSettings,
    json: bool,
    tell: impl FnOnce(&Made) -> anyhow::Result<()>,
) -> anyhow::Result<ExitCode> {
    let name = escape::line(&folder.display().to_string());
    let unfinished =
        || format!("the experiment is not complete, and `evaluation resume {name}` continues it");
    if !run_missing(folder, &mut index, run_settings).with_context(unfinished)? {
        console::aside(unfinished());
        return Ok(Verdict::Inconclusive.into());
    }
    end_on_signals(format!("no report was made; `evaluation report {name}` makes it"));
    show(folder, json, tell)
}

fn show(
    folder: &Path,
    json: bool,
    tell: impl FnOnce(&Made) -> anyhow::Result<()>,
) -> anyhow::Result<ExitCode> {
    let made = make(folder)?;
    tell(&made)?;
    let text =
        if json { made.json() } else { evaluation_report::terminal::coloured(made.text(), made.verdict) };
    console::print(&text).with_context(|| format!("the report is {}", made.html.display()))?;
    Ok(made.verdict.into())
}

/// Executes what is missing. Returns whether all runs are recorded now; otherwise, the user has stopped.
fn run_missing(folder: &Path, index: &mut Index, run_settings: &RunSettings) -> anyhow::Result<bool> {
    let (program, count) = (program()?, index.runs.len());
    let mut pace = Pace::default();
    let lengths = index.runs.iter().map(|run| anyhow::Ok(run.scenario()?.load.length()));
    let lengths = lengths.collect::<anyhow::Result<Vec<Duration>>>()?;
    for place in 0..count {
        if !index.runs[place].is_missing() {
            continue;
        }
        // The program may have been built anew since the last run.
        index.ensure_same(&program)?;
        let missing = (place..count).filter(|place| index.runs[*place].is_missing());
        let left = pace.left(missing.map(|place| lengths[place]).sum());
        let settings = escape::line(&table::name(&index.runs[place].settings));
        let left = humantime::format_duration(left);
        console::remark(format_args!("run {} of {count}: {settings}; about {left} left", place + 1));
        let mut scenario = index.runs[place].scenario()?;
        // A sweep overloads the system on purpose.
        if index.runs[place]
            .settings
            .keys()
            .any(|key| key.starts_with("load.stages") || key == "load.clients")
        {
            scenario.pass.implied.retain(|implied| *implied != loadgen_scenario::Implied::FewErrors);
        }
        let mut options = RunOptions {
            retention: Retention::keep_if(run_settings.keep_data),
            watch: run_settings.watch.clone(),
            ..RunOptions::new(scenario, index.name.clone(), index::runs(folder), program.clone())
        };
        let began = Instant::now();
        let data = options.retention.hold();
        match execute(options, run_settings.reseed) {
            Ok(recorded) if !recorded.stopped => {
                index.runs[place].record(&recorded.folder)?;
                if has_failed(&recorded.folder) {
                    data.keep();
                }
            }
            Ok(_) | Err(Failure::Interrupted) => return Ok(false),
            Err(Failure::Unusable(error)) => return Err(error),
        }
        pace.add(lengths[place], began.elapsed());
        index.write(folder)?;
    }
    Ok(true)
}

/// A run that cannot be read is reported with the others, at the end.
fn has_failed(run: &Path) -> bool {
    let run = loadgen_record::read::RunDirectory::open_lean(run);
    run.is_ok_and(|run| evaluation_analysis::assessment::assess(&run).judgement.verdict == Verdict::Fail)
}

/// How long runs take, compared with their loads.
#[derive(Debug, Default)]
struct Pace {
    load: Duration,
    taken: Duration,
}

impl Pace {
    fn add(&mut self, load: Duration, taken: Duration) {
        self.load += load;
        self.taken += taken;
    }

    /// How long runs with this total load will take, in whole seconds.
    fn left(&self, load: Duration) -> Duration {
        let factor =
            if self.load.is_zero() { 1.0 } else { self.taken.as_secs_f64() / self.load.as_secs_f64() };
        Duration::from_secs((load.as_secs_f64() * factor).ceil() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_the_finished_runs() {
        let mut pace = Pace::default();
        assert_eq!(pace.left(Duration::from_secs(60)), Duration::from_secs(60));
        pace.add(Duration::from_secs(10), Duration::from_secs(15));
        assert_eq!(pace.left(Duration::from_secs(60)), Duration::from_secs(90));
    }
}
