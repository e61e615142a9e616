//! `run --capacity`: searches for the highest rate at which the limits are met. Each step is an ordinary run at one rate.

mod bottleneck;
mod figures;
mod files;
mod plan;
mod search;
mod step;
mod summary;

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant, SystemTime},
};

use anyhow::Context as _;
use evaluation_analysis::verdict::Verdict;
use evaluation_report::ci;
use loadgen_cli::{Failure, RunArgs, execute};
use loadgen_console::{self as console, signals::Stops};
use loadgen_record::read::{RunDirectory, escape};
use loadgen_run::{Retention, RunOptions, live::DisplayMode, make_folder};
use loadgen_scenario::Scenario;

use self::{
    plan::Plan,
    search::{Outcome, Search},
    step::Step,
    summary::{End, Summary},
};

/// The folder of the run directories.
const STEPS: &str = "steps";
/// A search that needs more steps has met a system whose capacity changes.
const MAX_STEPS: usize = 40;
/// How long a running system may take to work off an overload.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);
const DRAIN_PAUSE: Duration = Duration::from_millis(500);
/// Steps of this length have the live view. A line for each is enough for shorter ones.
const LONG_STEP: Duration = Duration::from_secs(20);

/// Searches, writes the report and prints the result. It does so even if a signal ends the search early.
///
/// # Errors
/// If the scenario has no capacity or cannot be run, or the result cannot be written.
pub fn main(mut args: RunArgs, json: bool, junit: Option<&Path>) -> anyhow::Result<ExitCode> {
    let stage_options = args.scenario.take_stage_options()?;
    let scenario = args.scenario.scenario_for_search()?;
    let file = args.file().map(Path::to_owned);
    let is_running = args.nodes.is_some() || scenario.cluster.is_running();
    let mut options = args.into_options(scenario.clone())?;
    let plan = Plan::new(scenario, stage_options, is_running).context("--capacity")?;
    for note in &plan.notes {
        console::aside(format_args!("note: {}", escape::line(note)));
    }
    let folder = make_folder(&options.out, &format!("{}-capacity", options.name), SystemTime::now())?;
    options.out = folder.join(STEPS);
    options.latencies = false;

    let began = Instant::now();
    let mut runner =
        Runner { plan, options, is_running, stop: listen()?, steps: Vec::new(), search: Search::default() };
    let end = match runner.search() {
        Ok(end) => end,
        Err(error) if runner.steps.is_empty() => {
            // Logs that explain the error stay.
            let _ = fs::remove_dir(folder.join(STEPS));
            let _ = fs::remove_dir(&folder);
            return Err(error);
        }
        Err(error) => End::Aborted(format!("a step could not be run: {}", console::sentence(&error))),
    };
    for run in runner.steps.iter().filter_map(|step| step.run.as_ref()) {
        if let Err(error) = evaluation_report::make(&folder.join(run)) {
            console::aside(format_args!(
                "warning: a step has no report: {}",
                escape::line(&error.to_string())
            ));
        }
    }
    let Runner { plan, options, steps, search, .. } = runner;
    let summary = Summary::new(options.name, plan, steps, search.bounds(), &end, began.elapsed());
    let html = files::write(&summary, &folder)?;
    ci::tell(&[summary.suite()], junit, file.as_deref())?;
    let text = if json {
        files::json(&summary, &html)
    } else {
        evaluation_report::terminal::coloured(summary.text(&html), summary.verdict)
    };
    console::print(&text).with_context(|| format!("the report is {}", html.display()))?;
    Ok(summary.verdict.into())
}

/// Notes a signal also between two runs. A run ends at once on the second one, so the third ends this program.
fn listen() -> anyhow::Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut stops = runtime.block_on(async { Stops::listen() }).context("cannot wait for signals")?;
    let stop = Arc::new(AtomicBool::new(false));
    let flag = stop.clone();
    std::thread::spawn(move || {
        for _ in 0..3 {
            runtime.block_on(stops.next());
            flag.store(true, Ordering::Relaxed);
        }
        loadgen_cli::before_exit();
        std::process::exit(Verdict::Inconclusive.exit_code().into());
    });
    Ok(stop)
}

/// Runs the steps.
struct Runner {
    plan: Plan,
    options: RunOptions,
    /// Whether the nodes outlive a step.
    is_running: bool,
    stop: Arc<AtomicBool>,
    steps: Vec<Step>,
    search: Search,
}

impl Runner {
    fn search(&mut self) -> anyhow::Result<End> {
        console::remark(format_args!(
            "searching for the capacity from {}; Ctrl-C reports what is known",
            self.plan.per_second(self.plan.range.first)
        ));
        while let Some(rate) = self.search.next(self.plan.range) {
            if self.steps.len() == MAX_STEPS {
                return Ok(End::Aborted(format!(
                    "{MAX_STEPS} steps did not agree on a boundary; raise --duration"
                )));
            }
            if let Some(end) = self.drain() {
                return Ok(end);
            }
            let repetition = self.steps.iter().filter(|step| step.rate == rate).count();
            let mut retention = self.options.retention.clone();
            let data = retention.hold();
            let Some(step) = self.run(self.plan.step(rate, repetition), rate, retention)? else {
                return Ok(End::Interrupted);
            };
            self.plan.base.cluster.skip_prepare();
            let number = self.steps.len() + 1;
            console::remark(escape::line(&format!(
                "step {number}: {}",
                summary::describe(&step, &self.plan)
            )));
            let reason = step.reason.clone().unwrap_or_default();
            let was_invalid = self.steps.last().is_some_and(|last| last.outcome == Outcome::Invalid);
            let end = match step.outcome {
                Outcome::Violation => {
                    data.keep();
                    Some(End::Violation(format!("at {}, {reason}", self.plan.per_second(rate))))
                }
                Outcome::Invalid if was_invalid => {
                    Some(End::Aborted(format!("at {}, {reason}", self.plan.per_second(rate))))
                }
                _ => None,
            };
            self.search.add(rate, step.outcome);
            self.steps.push(step);
            self.prune();
            if let Some(end) = end {
                return Ok(end);
            }
        }
        Ok(End::Complete)
    }

    /// Makes and judges a run; `None` if the user has ended it.
    fn run(&self, scenario: Scenario, rate: f64, retention: Retention) -> anyhow::Result<Option<Step>> {
        if self.stop.load(Ordering::Relaxed) {
            return Ok(None);
        }
        let mut options =
            RunOptions { scenario, name: format!("rate-{rate}"), retention, ..self.options.clone() };
        if options.scenario.load.length() < LONG_STEP {
            options.watch.shown = DisplayMode::Not;
        }
        let recorded = match execute(options, None) {
            Ok(recorded) => recorded,
            Err(Failure::Interrupted) => return Ok(None),
            Err(Failure::Unusable(error)) => return Err(error),
        };
        let mut step = Step::judge(RunDirectory::open_lean(&recorded.folder)?, rate, self.unloaded_ms());
        step.run = recorded.folder.file_name().map(|name| Path::new(STEPS).join(name));
        if recorded.stopped {
            self.remove(step.run);
            return Ok(None);
        }
        Ok(Some(step))
    }

    fn passed(&self) -> impl Iterator<Item = &Step> {
        self.steps.iter().filter(|step| step.outcome == Outcome::Met)
    }

    fn unloaded_ms(&self) -> Option<f64> {
        self.passed().filter_map(|step| step.figures.mean_ms).reduce(f64::min)
    }

    /// Waits until a running system has worked off the last step: it may still hold requests that clients have given up.
    fn drain(&self) -> Option<End> {
        let last = self.steps.last().filter(|step| self.is_running && step.outcome != Outcome::Met)?;
        // A system that has never answered has nothing to return to.
        self.steps.iter().find(|step| step.figures.mean_ms.is_some())?;
        let usual_ratio = self.passed().filter_map(|step| step.figures.success_rate_percent).reduce(f64::min);
        // Connections are new, and a few requests are no sample of the mix.
        let usual_ms =
            self.passed().filter_map(|step| step.figures.p99_ms).reduce(f64::max).map(|ms| 2.0 * ms + 50.0);
        let began = Instant::now();
        for attempt in 0.. {
            let scenario = self.plan.probe();
            let rate = scenario.load.rate_at(Duration::ZERO);
            let state = match self.run(scenario, rate, self.options.retention.clone()) {
                Ok(None) => return Some(End::Interrupted),
                Ok(Some(Step { figures, run, .. })) => {
                    self.remove(run);
                    let is_quick = figures.p50_ms.is_some_and(|ms| usual_ms.is_none_or(|usual| ms <= usual));
                    let succeeds = figures
                        .success_rate_percent
                        .is_some_and(|ratio| ratio > 0.9 * usual_ratio.unwrap_or(0.0));
                    if is_quick && succeeds {
                        break;
                    }
                    figures.describe()
                }
                Err(error) => console::sentence(&error),
            };
            if began.elapsed() > DRAIN_TIMEOUT {
                return Some(End::Violation(format!(
                    "the system had not recovered {} s after a step at {}: {state}",
                    DRAIN_TIMEOUT.as_secs(),
                    self.plan.per_second(last.rate)
                )));
            }
            if attempt == 0 {
                console::remark(escape::line(&format!("waiting for the system to recover: {state}")));
            }
            std::thread::sleep(DRAIN_PAUSE);
        }
        None
    }

    /// Keeps only the run directories of the last step at each bound, and of a step that may end the search.
    fn prune(&mut self) {
        if self.options.retention.keeps() {
            return;
        }
        let bounds = self.search.bounds();
        let ends = [bounds.met, bounds.not_met.or(bounds.generator).or(bounds.unsteady.first().copied())];
        let kept = ends.map(|rate| self.steps.iter().rposition(|step| Some(step.rate) == rate));
        for place in 0..self.steps.len() {
            let is_last = place + 1 == self.steps.len();
            let explains_end =
                is_last && matches!(self.steps[place].outcome, Outcome::Invalid | Outcome::Violation);
            if !kept.contains(&Some(place)) && !explains_end {
                let run = self.steps[place].run.take();
                self.remove(run);
            }
        }
    }

    fn remove(&self, run: Option<PathBuf>) {
        if let Some(name) = run.as_deref().and_then(Path::file_name) {
            // A remaining folder does no harm.
            let _ = fs::remove_dir_all(self.options.out.join(name));
        }
    }
}
