//! The `evaluation` program.

mod check;
mod export;
mod help;
mod history_file;
#[cfg(target_os = "linux")]
mod randomness;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

// It only selects the features of dependencies.
use veil_features as _;

use anyhow::Context as _;
use clap::{CommandFactory as _, Parser, Subcommand};
use evaluation_analysis::verdict::{EXIT_UNUSABLE, Verdict};
use evaluation_report::{
    Made, ci, summary_json,
    terminal::{self, Detail},
};
use evaluation_search::{
    capacity,
    experiment::{self, ResumeArgs},
    history,
    hunt::{self as hunt, AttemptArgs, HuntArgs, LearnArgs, ReplayArgs},
    overlay::{self, MAX_RUNS, MIN_RUNS},
    regress::{self, JudgingArgs, RegressArgs},
    simulate::{self, SeedArgs, SimulateArgs},
};
use indicatif::ProgressBar;
use loadgen_cli::{
    Failure, LONG_VERSION, Recorded, Reseed, RunArgs, ShellCommand, end_on_signals_with,
    examples::{self, InitArgs},
    node::{self as child, NodeCommand},
    trial::{self, TryArgs},
};
use loadgen_console::{self as console, Verbosity};
use loadgen_record::read::escape;
use loadgen_workload::generator::child::{self as generate, GenerateArgs};

/// Test a distributed system under load and faults, check its responses, and report a verdict.
#[derive(Debug, Parser)]
#[command(version, long_version = LONG_VERSION.as_str(), after_help = EXIT_CODES)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    verbosity: Verbosity,
}

const EXIT_CODES: &str = "\
Exit codes:
  0  pass: all checks passed and all limits were met
  1  fail: a check failed or a limit was not met
  2  bad usage, scenario or environment, or a run directory that cannot be read or written
  3  inconclusive: nothing failed, but there is too little evidence for a pass";

const HUNT_EXIT_CODES: &str = "\
Exit codes:
  0  nothing was found
  1  a wrong answer, a crash, a leak or a failure to recover was found
  2  bad usage, scenario or environment
  3  inconclusive: the hunt was interrupted or too short, a finding is in doubt, or most of its runs were undecided";

const REPLAY_EXIT_CODES: &str = "\
Exit codes:
  0  enough runs passed to call the finding fixed
  1  a run failed
  2  bad usage, scenario or environment
  3  inconclusive: too few runs were made or decided";

const LEARN_EXIT_CODES: &str = "\
Exit codes:
  0  the rules were written
  2  bad usage, scenario or environment, or there was nothing to learn
  3  it was interrupted";

const OVERLAY_EXIT_CODES: &str = "\
Exit codes:
  0  the overlay was made
  2  fewer than two runs, a run directory that cannot be read, or a folder that cannot be written";

const REGRESS_EXIT_CODES: &str = "\
Exit codes:
  0  no metric regressed beyond its limit
  1  a metric regressed, or a check failed in the head
  2  bad usage or environment, a version that cannot be built, or runs that may not be compared
  3  inconclusive: the runs neither show nor rule out a regression";

const SIMULATE_EXIT_CODES: &str = "\
Exit codes:
  0  no invariant was broken
  1  a seed broke an invariant
  2  bad usage, scenario or environment
  3  inconclusive: the search was interrupted, or every seed had an inconclusive check";

#[cfg(feature = "mutants")]
const MUTANTS_EXIT_CODES: &str = "\
Exit codes:
  0  every bug that can be shown was found
  1  one survived
  2  bad usage or environment, or a scenario that fails without a bug
  3  none survived, and a run was inconclusive";

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a scenario, and print its verdict.
    ///
    /// Starts a cluster on this machine, loads it, injects the scenario's faults, reads back every
    /// node's state, and creates the report. Neither Docker nor root is needed. Ctrl-C ends the load early
    /// and judges what was recorded; a second Ctrl-C ends everything at once.
    ///
    /// A scenario with `matrix` or `repeat` is an experiment: all its runs are made in random order, and compared in
    /// one report.
    #[command(after_help = EXIT_CODES)]
    Run {
        #[command(flatten)]
        run: Box<RunArgs>,
        /// Search for the highest rate at which the limits are met, with many short runs. --rate is the first rate, or
        /// A..B the range; --duration is the length of each step. A fault is injected during each step's warm-up and
        /// lasts until the step ends, so it needs no time: --fault kill:follower.
        #[arg(long, conflicts_with = "abort_on_fail")]
        capacity: bool,
        /// Print summary.json instead of a short summary.
        #[arg(long)]
        json: bool,
        /// Write the verdict, checks and limits as JUnit XML.
        #[arg(long, value_name = "FILE")]
        junit: Option<PathBuf>,
        /// Also write the plots for a column of a paper, into figures/paper: without titles, readable in grey, at 300 dpi.
        #[arg(long)]
        paper: bool,
    },
    /// Search a live system for a bug: inject a fault, wait until everything works again, and go on.
    ///
    /// The scenario needs only nodes, a client and a workload. The hunt chooses the faults, and judges only the limits
    /// on resources. It injects every fault that this machine supports and a correct system must survive, until it sees
    /// a wrong answer, a crash, a leak or a failure to recover. Then it confirms that on a fresh copy, and writes the
    /// report and the smallest failing scenario.
    #[command(after_help = HUNT_EXIT_CODES)]
    Hunt(Box<HuntArgs>),
    /// Repeat a finding of a hunt until it fails, or can be called fixed.
    #[command(after_help = REPLAY_EXIT_CODES)]
    Replay(Box<ReplayArgs>),
    /// Make one run of `hunt`, and print the result.
    #[command(hide = true)]
    Attempt(AttemptArgs),
    /// Create a scenario and a client from an example, or a GitHub workflow.
    Init(InitArgs),
    /// Smoke-test a scenario: start the nodes, and send each operation once.
    ///
    /// Says what works and what does not; -v also prints each request, response and call. Exits with 0 if all is as expected, and with 1 if not.
    Try(TryArgs),
    /// Learn rules for an application's data from its databases, and write them to a file.
    ///
    /// Runs the scenario without faults on a private copy, and proposes what held in PostgreSQL, MySQL, MariaDB or SQLite.
    /// A second copy has to confirm each rule. --duration sets the length of both loads; by default, each write is sent
    /// about 30 times.
    #[command(after_help = LEARN_EXIT_CODES)]
    Learn(Box<LearnArgs>),
    /// Print the JSON Schema of scenario files, for editors.
    Schema,
    /// Continue an experiment that was interrupted.
    ///
    /// Performs the missing runs, and creates the report. Use the same build and machine as for the earlier runs.
    #[command(after_help = EXIT_CODES)]
    Resume(Box<ResumeArgs>),
    /// Regenerate the report and the summary of a recorded run.
    ///
    /// Reads nothing but this directory, and replaces report.html, report.md, summary.json, the
    /// derived tables and the figures in it. The summary of another version is kept as summary.original.json.
    /// A run that was killed is reported as far as it got.
    #[command(after_help = EXIT_CODES)]
    Report {
        /// The run directory, or the folder of an experiment.
        run: PathBuf,
        /// Print summary.json instead of a short summary.
        #[arg(long)]
        json: bool,
        /// Write the verdict, checks and limits as JUnit XML.
        #[arg(long, value_name = "FILE")]
        junit: Option<PathBuf>,
        /// Also write the plots for a column of a paper, into figures/paper: without titles, readable in grey, at 300 dpi.
        #[arg(long)]
        paper: bool,
    },
    /// Check histories from Jepsen or another tool for consistency violations.
    ///
    /// Reads Jepsen logs, and events in EDN or JSON: one a line, or all in one list. Prints a verdict for each file, and a
    /// counter-example for each anomaly.
    #[command(after_help = check::EXIT_CODES)]
    Check(check::CheckArgs),
    /// Write the history of a run for Knossos, Elle, Porcupine or `evaluation check`, or its requests as CSV.
    Export(export::ExportArgs),
    /// Plot several runs on one time axis.
    ///
    /// Creates a page, overlay.html, with throughput, latency and faults of all runs on one time axis that
    /// begins with the first stage, latency by percentile, and a table with the ratio of each run to the
    /// first one. Next to it are the figures as PNG and SVG, overlay.md, and overlay.csv. Runs of
    /// different scenarios (seed, load, faults) can be compared too; the page then lists the differences.
    /// Nothing is judged.
    #[command(after_help = OVERLAY_EXIT_CODES)]
    Overlay {
        /// The run directories. The first one is compared with all others.
        #[arg(value_name = "RUN", required = true, num_args = MIN_RUNS..=MAX_RUNS)]
        runs: Vec<PathBuf>,
        /// The folder to write to. The default is a new folder next to the first run, overlay-<UTC time>.
        #[arg(short, long, value_name = "DIR")]
        output: Option<PathBuf>,
        /// Print the table as JSON instead of text.
        #[arg(long)]
        json: bool,
        /// Also write the plots for a column of a paper, into figures/paper: without titles, readable in grey, at 300 dpi.
        #[arg(long)]
        paper: bool,
    },
    /// Compare two sets of recorded runs for regressions.
    ///
    /// Each side is a run directory, or a folder of them. Runs are paired in the order in which they were recorded. They
    /// must be of one scenario and one machine, and may be from two checkouts.
    #[command(after_help = REGRESS_EXIT_CODES)]
    Compare {
        /// The run or runs to compare with.
        base: PathBuf,
        /// The run or runs to judge.
        head: PathBuf,
        #[command(flatten)]
        judging: JudgingArgs,
    },
    /// Build two versions, run them alternately, and compare them for regressions.
    ///
    /// A version is a git commit, a folder, or a value of a variable. Your own system is built with the scenario's
    /// node.prepare or with Compose.
    ///
    /// Makes pairs of runs, of the base and of the head, until the result is clear. Both get the same load at the same
    /// time, unless they would share something or compete. docs/testing/regression.md states the rule.
    #[command(after_help = REGRESS_EXIT_CODES)]
    Regress(Box<RegressArgs>),
    /// Run deterministic simulations with many seeds, until one breaks an invariant.
    ///
    /// Each seed gives different users, delays and, with [chaos], faults. The run directory of the first
    /// seed that breaks an invariant is kept, and its faults are shrunk to a minimal failing scenario.
    #[command(after_help = SIMULATE_EXIT_CODES)]
    Simulate(Box<SimulateArgs>),
    /// Run one seed of `simulate`, and print the result.
    #[command(hide = true)]
    Seed(SeedArgs),
    /// Collect the metrics of runs and comparisons in CSV files, and plot them over commits.
    ///
    /// Writes one file per scenario, driver and machine into that folder, and appends only new results. The plots are in
    /// its folder `figures`. Tools such as Apache Otava detect change points in the CSV files.
    History {
        /// The folder with run directories, or with results of `regress`.
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Plant bugs, one at a time, and see which check finds each one.
    ///
    /// Each bug runs in a scenario that should show it, for about half a minute. Before that, the scenario
    /// runs without a bug, and must not fail. If a bug is not found, a checker or a scenario is missing.
    #[cfg(feature = "mutants")]
    #[command(after_help = MUTANTS_EXIT_CODES)]
    Mutants(evaluation_search::mutants::MutantsArgs),
    #[command(flatten)]
    Shell(ShellCommand),
    #[command(flatten)]
    Node(NodeCommand),
    Generate(GenerateArgs),
}

/// What makes a seed decide the random numbers of a simulation.
#[cfg(target_os = "linux")]
const RESEED: Option<Reseed> = Some(randomness::reseed);
#[cfg(not(target_os = "linux"))]
const RESEED: Option<Reseed> = None;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    veil_env::prepare_process();
    // First of all, so that an unknown name is reported at once.
    #[cfg(feature = "mutants")]
    veil_types::mutant::planted();
    let program = Arguments::command().mut_arg("verbose", |option| option.help(help::VERBOSE));
    let arguments = match console::parse::<Arguments>(program, help::HELP) {
        Ok(parsed) => parsed,
        Err(code) => {
            if code != ExitCode::SUCCESS {
                let junit = ci::earlier_junit(&std::env::args_os().collect::<Vec<_>>());
                ci::tell_error("the command line is not valid", junit.as_deref());
            }
            return code;
        }
    };
    console::init(arguments.verbosity);
    let detail = if console::is_verbose() { Detail::Full } else { Detail::Brief };
    let junit = arguments.command.junit().map(Path::to_owned);
    let ready = ci::ensure_writable(junit.as_deref()).map_err(anyhow::Error::from);
    let code = ready.and_then(|()| execute(arguments.command, detail)).unwrap_or_else(|error| {
        let why = escape::lines(&console::sentence(&error));
        console::error(&why);
        ci::tell_error(&why, junit.as_deref());
        EXIT_UNUSABLE.into()
    });
    loadgen_cli::before_exit();
    code
}

impl Command {
    fn uses_docker(&self) -> bool {
        match self {
            Self::Run { run, .. } => run.scenario.uses_docker(),
            Self::Hunt(args) => args.uses_docker(),
            Self::Replay(args) => args.uses_docker(),
            Self::Learn(args) => args.uses_docker(),
            Self::Try(args) => args.uses_docker(),
            Self::Resume(args) => args.uses_docker(),
            Self::Regress(args) => args.uses_docker(),
            _ => false,
        }
    }

    /// The JUnit file that it is to write.
    fn junit(&self) -> Option<&Path> {
        match self {
            Self::Run { junit, .. } | Self::Report { junit, .. } => junit.as_deref(),
            Self::Hunt(args) => args.junit(),
            Self::Replay(args) => args.junit(),
            Self::Resume(args) => args.junit(),
            Self::Compare { judging, .. } => judging.junit(),
            Self::Regress(args) => args.junit(),
            _ => None,
        }
    }
}

/// Carries out a command, and returns its exit code.
fn execute(command: Command, detail: Detail) -> anyhow::Result<ExitCode> {
    if command.uses_docker()
        && let Some(code) = loadgen_cli::relocation::relocate()?
    {
        return Ok(code);
    }
    if let Command::Run { paper: true, .. }
    | Command::Report { paper: true, .. }
    | Command::Overlay { paper: true, .. } = command
    {
        evaluation_report::figure::write_for_paper();
    }
    match command {
        Command::Run { run, capacity: true, json, junit, .. } => capacity::main(*run, json, junit.as_deref()),
        Command::Run { run, capacity: false, json, junit, .. } => {
            let file = run.file().map(Path::to_owned);
            let all = run.scenario.experiment()?;
            if all.runs() > 1 {
                return experiment::begin(*run, &all, RESEED, json, junit.as_deref());
            }
            let mut options = run.into_options(all.only()?)?;
            let data = options.retention.hold();
            match loadgen_cli::control::execute_with_control(options, RESEED) {
                Ok(Recorded { folder, .. }) => {
                    let folder_name = escape::line(&folder.display().to_string());
                    let held = data.folders();
                    end_on_signals_with(
                        format!("no report was made; `evaluation report {folder_name}` makes it"),
                        move || held.discard(),
                    );
                    report(&folder, json, detail, junit.as_deref(), file.as_deref(), Some(data))
                }
                Err(Failure::Interrupted) => Ok(Verdict::Inconclusive.into()),
                Err(Failure::Unusable(error)) => Err(error),
            }
        }
        Command::Overlay { runs, output, json, .. } => overlay(&runs, output.as_deref(), json),
        Command::Report { run, json, junit, .. } if experiment::is_experiment(&run) => {
            loadgen_run::note_results(&run);
            experiment::report(&run, json, junit.as_deref())
        }
        Command::Report { run, json, junit, .. } => report(&run, json, detail, junit.as_deref(), None, None),
        Command::Init(args) => examples::init(&args).map(|()| ExitCode::SUCCESS),
        Command::Try(args) => trial::main(&args),
        Command::Export(args) => export::main(&args).map(|()| ExitCode::SUCCESS),
        Command::Schema => {
            console::print(&format!("{:#}\n", loadgen_scenario::schema::schema()))?;
            Ok(ExitCode::SUCCESS)
        }
        Command::Check(args) => check::main(&args),
        Command::Resume(args) => experiment::resume(*args, RESEED),
        Command::Compare { base, head, judging } => regress::compare([&base, &head], &judging),
        Command::Regress(args) => regress::main(*args),
        Command::Hunt(args) => Ok(hunt::main(&args, detail)?),
        Command::Learn(args) => Ok(hunt::learn(&args)?),
        Command::Replay(args) => Ok(hunt::replay(*args, detail)?),
        Command::Attempt(args) => {
            evaluation_search::child::reply(hunt::attempt(&args, RESEED).map_err(Into::into))
        }
        Command::Simulate(args) => simulate::main(&args),
        Command::Seed(args) => simulate::run_seed(&args, RESEED),
        Command::History { folder } => append_history(&folder),
        #[cfg(feature = "mutants")]
        Command::Mutants(mutants) => evaluation_search::mutants::main(&mutants),
        Command::Shell(command) => command.run(Arguments::command()).map(|()| ExitCode::SUCCESS),
        Command::Node(node) => Ok(child::main(&node)),
        Command::Generate(generator) => Ok(generate::main(&generator)),
    }
}

/// Makes the report of a run directory, tells a CI of it, and prints it in short or as JSON. `about` is its scenario file, if
/// that is known. `data` is kept if the run has failed.
fn report(
    run: &Path,
    json: bool,
    detail: Detail,
    junit: Option<&Path>,
    about: Option<&Path>,
    data: Option<loadgen_run::HeldData>,
) -> anyhow::Result<ExitCode> {
    let made = show("making the report", || evaluation_report::make(run)).map_err(anyhow::Error::from);
    let made = made.map_err(|error| {
        let is_full = |cause: &std::io::Error| cause.kind() == std::io::ErrorKind::StorageFull;
        match error.chain().filter_map(|cause| cause.downcast_ref()).any(is_full) {
            true => error.context(format!(
                "once there is room, `evaluation report {}` makes the report",
                run.display()
            )),
            false => error,
        }
    })?;
    loadgen_run::note_results(run);
    let Made { run, assessment, html } = made;
    if let Some(data) = data.filter(|_| assessment.judgement.verdict == Verdict::Fail) {
        data.keep();
    }
    ci::tell(&[ci::of_run(&run, &assessment)], junit, about)?;

    let text = if json {
        summary_json(&run, &assessment)
    } else {
        terminal::coloured(terminal::render(&run, &assessment, &html, detail), assessment.judgement.verdict)
    };
    console::print(&text).with_context(|| format!("the report is {}", html.display()))?;
    Ok(assessment.judgement.verdict.into())
}

/// Appends runs to their histories, and prints the files.
fn append_history(folder: &Path) -> anyhow::Result<ExitCode> {
    for table in history::append(folder)? {
        console::print(&format!("{}\n", escape::line(&table.display().to_string())))?;
    }
    console::remark(format_args!("plots: {}", folder.join("figures").display()));
    Ok(ExitCode::SUCCESS)
}

/// Lays runs over one another, and prints the table in short or as JSON.
fn overlay(runs: &[PathBuf], out: Option<&Path>, json: bool) -> anyhow::Result<ExitCode> {
    let overlay::Made { overlay, html } = show("making the overlay", || overlay::make(runs, out))?;
    let text = if json { overlay.json(&html) } else { overlay.text(&html) };
    console::print(&text).with_context(|| format!("the overlay is {}", html.display()))?;
    Ok(ExitCode::SUCCESS)
}

/// Does something, and shows on a terminal that it does.
fn show<T>(message: &'static str, work: impl FnOnce() -> T) -> T {
    // Draws itself on a terminal only.
    let progress = if console::is_quiet() { ProgressBar::hidden() } else { ProgressBar::new_spinner() };
    let progress = progress.with_message(message);
    progress.enable_steady_tick(Duration::from_millis(100));
    let done = work();
    progress.finish_and_clear();
    done
}
