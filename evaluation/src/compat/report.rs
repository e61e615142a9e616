//! Reports of one run, and of several.

use std::collections::BTreeMap;
use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use evaluation_analysis::{
    curve::{Curve, Point, Repeated},
    inference::Interval,
    knee::Knee,
};
use evaluation_experiment::overlay::{Facts, OverlayError};
use evaluation_report::{
    ReportError,
    ci::Suite,
    figure::{Figure, NodeTasks, PaintError},
    summary::{
        Check, Counts, Environment, ErrorCount, Fault, Kind, MachineStalls, Quantiles, Rate, Versions, Wait,
        WithEach,
    },
};
use loadgen::{
    cli::{Reseed, RunArgs},
    compat::convert::{Released, released},
    limit::LimitReport,
    record::StageSample,
    scenario::{Experiment, Scenario},
};
use loadgen_record::statistics::Distribution;
use serde::Serialize;

use super::{
    analysis::{Assessment, assess},
    run::RunDirectory,
};

/// Reads the run directory at `path`, assesses it, and writes every derived file into it.
///
/// # Errors
/// When the directory cannot be read or written, or a figure cannot be painted.
pub fn make(path: &Path) -> Result<Made, ReportError> {
    let made = evaluation_report::make(path)?;
    let names = made.run.scenario.operation_names();
    let run: RunDirectory = released(made.run);
    let assessment = if run.names() == names { released(made.assessment) } else { assess(&run) };
    Ok(Made { run, assessment, html: made.html })
}

/// Writes all derived files of an assessed run into `path`. Figures of an earlier report are replaced. Nothing is
/// written through
/// a link, and readers see each file either complete or as it was before.
///
/// # Errors
/// If a file cannot be written, a figure cannot be painted, or the folder has a summary of a newer format.
pub fn write(path: &Path, run: &RunDirectory, assessment: &Assessment) -> Result<(), ReportError> {
    let (run, assessment) = assessment.with_run(run);
    evaluation_report::write(path, &run, &assessment)
}

/// The text of `summary.json`: the [`Summary`] with the deprecated fields.
pub fn summary_json(run: &RunDirectory, assessment: &Assessment) -> String {
    let (run, assessment) = assessment.with_run(run);
    evaluation_report::summary_json(&run, &assessment)
}

/// A report that was made.
#[derive(Debug, Clone)]
pub struct Made {
    /// The run, as read.
    pub run: RunDirectory,
    /// The results that it shows.
    pub assessment: Assessment,
    /// The report for people.
    pub html: PathBuf,
}

/// The verdict, its reasons, the main figures, and the path of the full report.
pub fn render(assessment: &Assessment, html: &Path) -> String {
    evaluation_report::terminal::render(&assessment.without_run(Default::default()), html)
}

/// Every check and limit of a run, and its verdict. The names are the same for every run of a scenario.
pub fn of_run(run: &RunDirectory, assessment: &Assessment) -> Suite {
    let (run, assessment) = assessment.with_run(run);
    evaluation_report::ci::of_run(&run, &assessment)
}

/// The data of one combination.
#[derive(Debug, Clone, PartialEq)]
pub struct Line {
    /// The short name: `A`, `B`, …
    pub letter: char,
    /// Its name in legends.
    pub label: String,
    /// The results under each load.
    pub points: Vec<LoadPoint>,
    /// *unavailable* after all faults of a type, ms.
    pub outages: BTreeMap<String, Distribution>,
    /// The median of each of these distributions, ms.
    pub medians: BTreeMap<String, Interval>,
    /// The sealing tasks of its nodes, in one run.
    pub tasks: Vec<NodeTasks>,
}

/// The results of a cluster under one load.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LoadPoint {
    /// Operations that were due, a second.
    pub offered: f64,
    /// Operations that were answered, a second. It is drawn as the throughput.
    pub answered: Interval,
    /// The median of their latency, ms.
    pub p50_ms: Option<Interval>,
    /// The 99th percentile, ms.
    pub p99_ms: Option<Interval>,
}

/// Draws and paints the figures that compare the combinations of an experiment. If there is a `caveat`, every figure has it.
///
/// # Errors
/// If one cannot be painted.
pub fn experiment(lines: &[Line], caveat: Option<&str>) -> Result<Vec<Figure>, PaintError> {
    // These types have intervals, but not the runs behind them.
    let repeated = |interval| Repeated { interval, runs: Vec::new() };
    let point = |point: &LoadPoint| Point {
        rate: point.offered,
        offered: point.offered,
        throughput: repeated(point.answered),
        errors: None,
        answered: repeated(point.answered),
        p50_ms: point.p50_ms.map(repeated),
        p99_ms: point.p99_ms.map(repeated),
        is_brief: false,
    };
    let line = |line: &Line| {
        let Line { letter, label, points, outages, medians, tasks } = line.clone();
        let knee =
            Knee::of_rates(points.iter().map(|point| (point.offered, point.answered.value / point.offered)));
        let curve = Curve {
            points: points.iter().map(point).collect(),
            knee,
            keeps_up: knee.is_some_and(|knee| knee.is_at_least()),
        };
        evaluation_report::figure::Line {
            letter,
            label,
            curve,
            outages,
            medians,
            tasks,
            ..Default::default()
        }
    };
    evaluation_report::figure::experiment(&Vec::from_iter(lines.iter().map(line)), caveat)
}

/// Draws and paints every figure of a run.
///
/// # Errors
/// When one cannot be painted.
pub fn all(run: &RunDirectory, assessment: &Assessment) -> Result<Vec<Figure>, PaintError> {
    let (run, assessment) = assessment.with_run(run);
    evaluation_report::figure::all(&run, &assessment)
}

/// Draws and paints the figures that compare several runs: their timelines, their percentiles and, if there are many
/// faults, the
/// distribution of their figures.
///
/// # Errors
/// If one cannot be painted.
pub fn overlay(title: &str, traces: &[Trace<'_>]) -> Result<Vec<Figure>, PaintError> {
    let runs = Vec::from_iter(traces.iter().map(|trace| trace.assessment.with_run(trace.run)));
    let inner = traces.iter().zip(&runs).map(|(trace, (run, assessment))| evaluation_report::figure::Trace {
        letter: trace.letter,
        label: trace.label.clone(),
        run,
        assessment,
    });
    evaluation_report::figure::overlay(title, &Vec::from_iter(inner))
}

/// One of the runs.
#[derive(Debug, Clone)]
pub struct Trace<'a> {
    /// The short name: `A`, `B`, …
    pub letter: char,
    /// Its name in legends.
    pub label: String,
    /// The recorded run.
    pub run: &'a RunDirectory,
    /// The results of the run.
    pub assessment: &'a Assessment,
}

/// The whole summary. Times are milliseconds if the name says `_ms`, and seconds since the load began if it says `_s`.
/// Values that
/// did not exist or were not observed are `null`.
#[derive(Debug, Clone, Serialize)]
pub struct Summary<F = Fault, K = Kind> {
    /// The version of this format; 2.
    pub format: u32,
    /// The run's name.
    pub run: String,
    /// The scenario file's name.
    pub scenario: String,
    /// The seed of the scenario.
    pub seed: u64,
    /// The commit of the system under test.
    pub commit: Option<String>,
    /// `pass`, `fail` or `inconclusive`.
    pub verdict: &'static str,
    /// The verdict in words.
    pub sentence: String,
    /// Why it is not a pass.
    pub reasons: Vec<String>,
    /// Counts: of all at the top, and of each operation under its name.
    pub operations: WithEach<Counts>,
    /// Latencies of answered operations from their due time: of all at the top, and of each operation
    /// under its name.
    pub latency_ms: WithEach<Quantiles>,
    /// Load generator lag, from the scheduled time to sending: of all at the top, and of each operation under its name.
    pub send_error_ms: WithEach<Quantiles>,
    /// Every fault, in order of time.
    pub faults: Vec<F>,
    /// The same, grouped by kind.
    pub fault_kinds: Vec<K>,
    /// Where writes spent their time; empty if the nodes did not report it.
    pub stages: Vec<StageSample>,
    /// The results of all checks.
    pub checks: Vec<Check>,
    /// Every limit of the scenario, in its order, and then those that it implies.
    pub limits: Vec<LimitReport>,
    /// The machine, the nodes and their versions.
    pub environment: Environment,
    /// How the nodes were started, as in `environment`.
    pub driver: String,
    /// How many nodes there were.
    pub nodes: usize,
    /// When the run began, RFC 3339, UTC.
    pub started: String,
    /// How long the load lasted, s; less than was scheduled, if the run was ended early.
    pub duration_s: f64,
    /// Requests per second, over the whole duration.
    pub rate_per_s: Rate,
    /// The versions of the programs.
    pub versions: Versions,
    /// What the nodes ran, such as `veil`.
    pub system: &'static str,
    /// How much the machine itself stalled; `null` if it was not measured.
    pub machine_stalls: Option<MachineStalls>,
    /// The longest waits with their causes.
    pub waits: Vec<Wait>,
    /// Why operations were not answered, the most frequent error first.
    pub errors: Vec<ErrorCount>,
}

impl Summary {
    /// Summarizes an assessed run.
    pub fn of(run: &RunDirectory, assessment: &Assessment) -> Self {
        let (run, assessment) = assessment.with_run(run);
        let inner = evaluation_report::summary::Summary::of(&run, &assessment);
        Self {
            format: inner.format,
            run: inner.run,
            scenario: inner.scenario,
            seed: inner.seed,
            commit: inner.commit,
            verdict: inner.verdict,
            sentence: inner.sentence,
            reasons: inner.reasons,
            operations: inner.operations,
            latency_ms: inner.latency_ms,
            send_error_ms: inner.send_error_ms,
            faults: inner.faults,
            fault_kinds: inner.fault_kinds,
            stages: inner.stages,
            checks: inner.checks,
            limits: inner.limits,
            environment: inner.environment,
            driver: inner.driver,
            nodes: inner.nodes,
            started: inner.started,
            duration_s: inner.duration_s,
            rate_per_s: inner.rate_per_s,
            versions: inner.versions,
            system: inner.system,
            machine_stalls: inner.machine_stalls,
            waits: inner.waits,
            errors: inner.errors,
        }
    }
}

impl<F: Serialize, K: Serialize> Summary<F, K> {
    /// The summary as JSON, for people to read too.
    pub fn to_json(&self) -> String {
        evaluation_report::summary::to_json(self)
    }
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
    evaluation_experiment::experiment::begin(args.to_inner(), &experiment.to_inner(), reseed, json, junit)
}

pub(crate) mod several {
    use super::{Assessment, Facts, OverlayError, Path, PathBuf, Released, RunDirectory, Scenario};

    /// All settings of a scenario that influence the run, except how nodes are started and the criteria for a pass. They
    /// come from its text with all defaults, so that no key is forgotten.
    pub fn settings(scenario: &Scenario) -> Facts {
        evaluation_experiment::overlay::settings(&scenario.to_inner())
    }

    /// Reads the run directories, compares them, and writes the results to the folder `out`, or to a new folder beside the
    /// first run.
    ///
    /// # Errors
    /// If a run cannot be read, the folder cannot be written, or a figure cannot be painted.
    pub fn make(runs: &[PathBuf], out: Option<&Path>) -> Result<Made, OverlayError> {
        let made = evaluation_experiment::overlay::make(runs, out)?;
        Ok(Made { overlay: Overlay(made.overlay), html: made.html })
    }

    /// An overlay that was made.
    #[derive(Debug, Clone)]
    pub struct Made {
        /// The content of the page.
        pub overlay: Overlay,
        /// The page for people.
        pub html: PathBuf,
    }

    /// One of the runs.
    #[derive(Debug, Clone)]
    pub struct Layer {
        /// The short name: `A`, `B`, …
        pub letter: char,
        /// The path of the run directory.
        pub path: PathBuf,
        /// The run, as read.
        pub run: RunDirectory,
        /// The results of the run.
        pub assessment: Assessment,
    }

    /// Several runs with their results. All are compared with the first one.
    #[derive(Debug, Clone)]
    pub struct Overlay(evaluation_experiment::overlay::Overlay);

    impl Overlay {
        /// Puts runs and their directories together. Pure.
        pub fn of(runs: impl IntoIterator<Item = (PathBuf, RunDirectory)>) -> Self {
            Self(evaluation_experiment::overlay::Overlay::of(runs.into_iter().map(|one| one.to_inner())))
        }
    }

    /// The comparison as JSON.
    pub fn json(overlay: &Overlay, html: &Path) -> String {
        evaluation_experiment::overlay::json::render(&overlay.0, html)
    }

    /// The comparison for a terminal.
    pub fn terminal(overlay: &Overlay, html: &Path) -> String {
        evaluation_experiment::overlay::terminal::render(&overlay.0, html)
    }
}
