//! The `loadgen` program, and the parts that it shares with the `evaluation` program.

mod calls;
mod compose;
pub mod control;
mod end;
pub mod examples;
mod faults;
mod har;
mod http;
pub mod node;
mod play;
pub mod recording;
pub mod relocation;
mod scenario;
mod shell;
mod summary;
mod supervisor;
pub mod trial;
mod tried;
mod trust;
mod values;
mod workflow;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    sync::LazyLock,
    time::Duration,
};
use veil_types::StoredFormat;

use anyhow::Context;
use clap::{Args, CommandFactory as _, Parser, Subcommand};
use tokio::sync::watch;
use veil_env::{files, network::address::AddressList};

pub use self::scenario::StageOptions;
pub use self::trust::TrustArgs;
pub use self::{scenario::ScenarioArgs, shell::ShellCommand};
use loadgen_cluster::access::NodeAccess;
use loadgen_console::{self as console, Verbosity, signals::Stops};
use loadgen_record::{Manifest, file};
use loadgen_scenario::{Driver, Scenario, ScenarioText, fault::table};
use loadgen_veil::{first_panic, in_simulation};
use loadgen_workload::generator::child::{self as generate, GenerateArgs};

use self::node::NodeCommand;
use loadgen_run::{Retention, RunError, RunOptions, WatchOptions, live::DisplayMode, run};

/// How long interrupted work may take to finish.
const ENDING: Duration = Duration::from_secs(2);
/// What `--version` prints.
pub static LONG_VERSION: LazyLock<String> = LazyLock::new(|| {
    veil_node::version_text(loadgen_record::formats::ALL.iter().map(|format| StoredFormat {
        name: format.file,
        oldest: format.oldest.into(),
        written: format.written.into(),
    }))
});

/// Maximum length of the part of a run folder's name that comes from the scenario, bytes. A file name has at most 255,
/// and a time and a number follow.
const MAX_RUN_NAME: usize = 200;

/// Load a cluster or a URL at a fixed rate while faults are injected on a schedule, and record what happens.
#[derive(Debug, Parser)]
#[command(name = "loadgen", version, long_version = LONG_VERSION.as_str(), max_term_width = 100)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
    /// How much is said beside the result.
    #[command(flatten)]
    pub verbosity: Verbosity,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a scenario and record it in a run directory.
    ///
    /// Starts a cluster on this machine, or loads the service given by --url or --nodes. The verdict is that of `evaluation run`, but
    /// only `evaluation report` makes a report of the run directory. Exits with 0 if the run passes, 1 if it fails, 2 if it
    /// could not start, and 3 if it is inconclusive.
    Run {
        #[command(flatten)]
        run: Box<RunArgs>,
        /// Print the summary and the run's folder as JSON on standard output.
        #[arg(long)]
        json: bool,
    },
    /// Write a scenario with comments, to start from.
    Init {
        /// The file to create; - for standard output.
        #[arg(default_value = "-")]
        file: PathBuf,
    },
    /// List the faults: what each one does, and which drivers can inject it.
    Faults {
        /// Print JSON, with the keys that each fault has in a scenario.
        #[arg(long)]
        json: bool,
    },
    #[command(flatten)]
    Shell(ShellCommand),
    #[command(flatten)]
    Node(NodeCommand),
    Generate(GenerateArgs),
}

/// The command line of `run`.
#[derive(Debug, Clone, Args)]
pub struct RunArgs {
    /// Which scenario, and how options change it.
    #[command(flatten)]
    pub scenario: ScenarioArgs,
    /// The folder in which the run directory is created.
    #[arg(short, long, default_value = "reports", value_name = "DIR")]
    pub output: PathBuf,
    /// Whether and where the run is watched.
    #[command(flatten)]
    pub watch: WatchArgs,
    /// Load the cluster of these nodes instead of starting one. Separate addresses by commas. The only possible faults are
    /// the commands of [node.faults]; --no-faults leaves the others out.
    #[arg(long, value_name = "HOST:PORT", conflicts_with_all = ["driver", "url"], help_heading = EXISTING)]
    pub nodes: Option<AddressList>,
    /// How the nodes of --nodes are verified.
    #[command(flatten)]
    pub trust: TrustArgs,
    /// Keep the data folders of the nodes, whatever the verdict.
    #[arg(long)]
    pub keep_data: bool,
}

/// The help heading of the options for existing clusters.
const EXISTING: &str = "Load an existing cluster";
const WATCH: &str = "Watch the run";

/// Whether and where a run is watched.
#[derive(Debug, Clone, Args)]
pub struct WatchArgs {
    /// Print a line every ten seconds instead of the live view.
    #[arg(long, help_heading = WATCH)]
    no_tui: bool,
    /// Stop as soon as a limit can no longer be met.
    #[arg(long, help_heading = WATCH)]
    abort_on_fail: bool,
    /// Serve the load generator's own metrics to Prometheus during the run, at http://HOST:PORT/metrics.
    #[arg(long, value_name = "HOST:PORT", help_heading = WATCH)]
    prometheus: Option<String>,
}

impl WatchArgs {
    /// The same for a run.
    pub fn options(self) -> WatchOptions {
        let Self { no_tui, abort_on_fail, prometheus } = self;
        let shown = match (console::is_quiet(), no_tui) {
            (true, _) => DisplayMode::Not,
            (false, true) => DisplayMode::Lines,
            (false, false) => DisplayMode::Live,
        };
        WatchOptions { shown, prometheus, abort_on_fail }
    }
}

/// Why a run left no run directory that can be judged.
#[derive(Debug)]
pub enum Failure {
    /// Bad usage, scenario or environment: exit code 2.
    Unusable(anyhow::Error),
    /// Stopped by the user before there was anything to record: exit code 3.
    Interrupted,
}

/// Makes all random numbers of the calling thread depend on a seed. Only an executable that replaces the system's
/// random numbers can do this.
pub type Reseed = fn(u64);

impl RunArgs {
    /// The options for a run of this scenario.
    pub fn into_options(self, scenario: Scenario) -> anyhow::Result<RunOptions> {
        let name = self.name();
        let Self { scenario: _, output: out, watch, nodes, trust, keep_data } = self;
        let nodes = nodes.map(AddressList::into_vec);
        let access = |nodes: &[String]| {
            if scenario.system().has_own_client { Ok(NodeAccess::plain()) } else { trust.access(nodes) }
        };
        let nodes = nodes.map(|nodes| access(&nodes).map(|access| (nodes, access))).transpose()?;
        let program = std::env::current_exe().context("cannot find this executable")?;
        Ok(RunOptions {
            nodes,
            retention: Retention::keep_if(keep_data),
            watch: watch.options(),
            ..RunOptions::new(scenario, name, out, program)
        })
    }

    /// The scenario file, if there is one: neither standard input nor the default.
    pub fn file(&self) -> Option<&Path> {
        self.scenario.file.as_deref().filter(|file| file.as_os_str() != "-")
    }

    /// The base name of run folders: that of the scenario file or, if this is the copy in a run directory, of the
    /// original file.
    pub fn name(&self) -> String {
        let Some(path) = self.file() else { return self.scenario.host().unwrap_or_else(|| "run".to_owned()) };
        let is_copy = path.file_name().is_some_and(|name| name == file::SCENARIO);
        let first = is_copy.then(|| Manifest::read(&path.with_file_name(file::MANIFEST)).ok()).flatten();
        first.map_or_else(|| run_name(path), |run| run_name(Path::new(&format!("{}.toml", run.scenario))))
    }
}

/// A run that was recorded.
#[derive(Debug)]
pub struct Recorded {
    /// The run directory.
    pub folder: PathBuf,
    /// Whether the user ended it early.
    pub stopped: bool,
}

/// Runs this scenario as the command line says. See [`execute`].
///
/// # Errors
/// When there is nothing to judge.
pub fn run_scenario(args: RunArgs, scenario: Scenario, reseed: Option<Reseed>) -> Result<PathBuf, Failure> {
    let options = args.into_options(scenario).map_err(Failure::Unusable)?;
    Ok(control::execute_with_control(options, reseed)?.folder)
}

/// Carries out a run. The first Ctrl-C ends the load and keeps the recordings, the second
/// one ends everything at once. No process is left in either case, nor after the terminal or the session has ended.
///
/// Simulated clusters need `reseed`. Any signal ends them at once, and leaves an incomplete run directory.
///
/// # Errors
/// When there is nothing to judge.
pub fn execute(options: RunOptions, reseed: Option<Reseed>) -> Result<Recorded, Failure> {
    let unusable = |error: anyhow::Error| Failure::Unusable(error);
    if options.scenario.cluster.driver == Driver::Simulated && options.nodes.is_none() {
        let folder = simulate(options, reseed).map_err(unusable)?;
        return Ok(Recorded { folder, stopped: false });
    }
    let runtime = runtime().map_err(unusable)?;
    let result = runtime.block_on(async {
        let mut stops = Stops::listen().context("cannot wait for signals").map_err(unusable)?;
        let (sender, stop) = watch::channel(false);
        let stopped = stop.clone();
        let interrupts = async {
            stops.next().await;
            console::aside("stopping: waiting for requests in flight; press Ctrl-C again to exit at once");
            // The run notices this as long as its future is polled.
            let _ = sender.send(true);
            stops.next().await;
        };
        tokio::select! {
            done = run(options, stop) => match done {
                Ok(folder) => {
                    let stopped = *stopped.borrow();
                    Ok(Recorded { folder, stopped })
                }
                Err(error @ RunError::Interrupted) => {
                    console::aside(format_args!("{error}: nothing was recorded"));
                    Err(Failure::Interrupted)
                }
                Err(error) => Err(unusable(error.into())),
            },
            // Dropping the run kills its nodes.
            () = interrupts => Err(Failure::Interrupted),
        }
    });
    // Do not wait for work that cannot be interrupted, such as disk access.
    runtime.shutdown_timeout(ENDING);
    result
}

/// Carries out a simulated run.
///
/// # Errors
/// When it cannot be carried out there, or at all.
pub fn simulate(mut options: RunOptions, reseed: Option<Reseed>) -> anyhow::Result<PathBuf> {
    let reseed = reseed.context("only `evaluation run` can simulate a cluster")?;
    if options.watch.prometheus.is_some() {
        anyhow::bail!("--prometheus: a simulated run ends too quickly to be scraped; use another --driver");
    }
    // Ten simulated seconds pass in the blink of an eye.
    options.watch.shown = DisplayMode::Not;
    let (_run, stop) = watch::channel(false);
    let seed = options.scenario.seed;
    let live = async || (run(options, stop).await, first_panic());
    match in_simulation(seed, reseed, live).context("cannot start a thread")? {
        (Err(error), Some(panic)) => Err(anyhow::Error::from(error).context(panic)),
        (run, _) => Ok(run?),
    }
}

/// The name of a run's folder: that of the scenario file, shortened and without unusual characters.
fn run_name(scenario: &Path) -> String {
    let stem = scenario.file_stem().unwrap_or_default().to_string_lossy();
    let shown = stem.chars().map(|c| if veil_types::is_unprintable(c) { '-' } else { c });
    let mut name = String::new();
    for c in shown {
        if name.len() + c.len_utf8() > MAX_RUN_NAME {
            break;
        }
        name.push(c);
    }
    if name.is_empty() { "run".to_owned() } else { name }
}

/// From now on, a signal that ends a session makes this program print `what` and exit with code 3.
pub fn end_on_signals(what: String) {
    end_on_signals_with(what, || ());
}

/// Like [`end_on_signals`], and calls `clean_up` before it exits.
pub fn end_on_signals_with(what: String, clean_up: impl FnOnce() + Send + 'static) {
    std::thread::spawn(move || {
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return };
        runtime.block_on(async {
            let Ok(mut stops) = Stops::listen() else { return };
            stops.next().await;
            console::aside(what);
            clean_up();
            before_exit();
            std::process::exit(3);
        });
    });
}

/// What a program does last, however it ends.
pub fn before_exit() {
    loadgen_run::hand_over();
    console::reminders::print();
}

/// The tokio runtime of a run or of a load generator.
///
/// # Errors
/// If its threads cannot be started.
pub fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .thread_name("load")
        .enable_all()
        .build()
        .context("cannot start the runtime")
}

/// Runs a parsed command line.
pub fn main(cli: Cli) -> ExitCode {
    let code = dispatch(cli.command);
    before_exit();
    code
}

fn dispatch(command: Command) -> ExitCode {
    if matches!(&command, Command::Run { run, .. } if run.scenario.uses_docker()) {
        match relocation::relocate() {
            Ok(None) => {}
            Ok(Some(code)) => return code,
            Err(error) => return unusable(&error),
        }
    }
    match command {
        Command::Node(command) => node::main(&command),
        Command::Faults { json } => list_faults(json),
        Command::Generate(args) => generate::main(&args),
        Command::Init { file } => init(&file),
        Command::Shell(command) => {
            command.run(Cli::command()).map_or_else(|error| unusable(&error), |()| ExitCode::SUCCESS)
        }
        Command::Run { run, json } => match run.scenario.scenario() {
            Ok(scenario) => match run_scenario(*run, scenario, None) {
                Ok(folder) => end::finish(&folder, json),
                Err(Failure::Interrupted) => ExitCode::from(3),
                Err(Failure::Unusable(error)) => unusable(&error),
            },
            Err(error) => unusable(&error.into()),
        },
    }
}

/// Prints why it failed.
fn unusable(error: &anyhow::Error) -> ExitCode {
    console::error(console::sentence(error));
    ExitCode::from(2)
}

fn init(file: &Path) -> ExitCode {
    let scenario = ScenarioText::default();
    let written = match file.as_os_str() == "-" {
        true => console::print(scenario.as_str()).map_err(anyhow::Error::from),
        false => {
            create(file, scenario.as_str()).with_context(|| format!("{}: cannot be created", file.display()))
        }
    };
    written.map_or_else(|error| unusable(&error), |()| ExitCode::SUCCESS)
}

/// Writes a new file. Fails if it exists.
fn create(file: &Path, text: &str) -> anyhow::Result<()> {
    Ok(files::write_whole(file, text.as_bytes(), files::Existing::Kept)?)
}

fn list_faults(json: bool) -> ExitCode {
    let text = match json.then(|| serde_json::to_string_pretty(&table::table())) {
        None => Ok(table::text()),
        Some(text) => text.map(|text| text + "\n"),
    };
    let printed = text.map_err(anyhow::Error::from).and_then(|text| Ok(console::print(&text)?));
    printed.map_or_else(|error| unusable(&error), |()| ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        run: RunArgs,
    }

    #[test]
    fn neither_standard_input_nor_the_default_is_a_file() {
        let file = |arguments: &[&str]| {
            let line = Line::parse_from(["x"].iter().chain(arguments));
            line.run.file().map(Path::to_owned)
        };
        assert_eq!(file(&[]), None);
        assert_eq!(file(&["-"]), None);
        assert_eq!(file(&["a.toml"]), Some(PathBuf::from("a.toml")));
    }

    #[test]
    fn a_scenario_of_any_name_has_a_folder_that_can_be_made_and_read() {
        let of = |name: &[u8]| run_name(&Path::new("some folder").join(OsStr::from_bytes(name)));
        assert_eq!(of(b"leader-kill.toml"), "leader-kill");
        assert_eq!(of(b"a:b, c"), "a:b, c");
        assert_eq!(of(b"a\x1b[2J\nb.toml"), "a-[2J-b");
        assert_eq!(of(b"\xff\xfe.toml"), "\u{fffd}\u{fffd}");
        assert_eq!(run_name(Path::new("..")), "run");
        let long = of("ä".repeat(125).as_bytes());
        assert!(long.len() <= MAX_RUN_NAME && long.chars().all(|c| c == 'ä'), "{long}");
    }
}
