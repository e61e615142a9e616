//! The runs of a hunt. Each has a scratch folder, and is cancelled when it is no longer needed.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    fs, io,
    os::{fd::OwnedFd, unix::net},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use crate::{
    batch::{Progress, Runs},
    child,
};
use evaluation_report::Folder;
use loadgen_cli::RunArgs;
use loadgen_console::signals::Stops;
use loadgen_record::{file, read::escape};
use loadgen_run::{
    atomicity::Order,
    live::DisplayMode,
    search::{Status, Terms},
};
use loadgen_scenario::Scenario;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
    sync::watch,
    time::timeout,
};

use crate::hunt::{
    attempt::Message,
    error::{Result, at},
    outcome::Outcome,
    scratch::{self, Scratch},
};

pub(crate) const STOPPED: &str = "stopped by the user";
/// How many folders of runs that could not be made stay, beside the latest.
const MAX_UNUSABLE: usize = 3;
/// How many distinct warnings of the runs are shown.
const MAX_NOTICES: usize = 100;

/// How often the progress of a run is shown anew, and how often in a log.
const REFRESH: Duration = Duration::from_secs(1);
const LOG_PERIOD: Duration = Duration::from_secs(10);

/// A run that was judged. Dropping it removes its directory.
pub(crate) struct Judged {
    pub(crate) outcome: Outcome,
    /// From its start to its verdict.
    pub(crate) took: Duration,
    scratch: Scratch,
}

impl Judged {
    /// Its run directory, unless that was kept.
    pub(crate) fn folder(&self) -> PathBuf {
        self.scratch.path().join(&self.outcome.folder)
    }

    /// Moves the run directory into `out`, and appends `suffix` to its name.
    pub(crate) fn keep(&self, out: &Path, suffix: &str) -> Result<PathBuf> {
        let name = &self.outcome.folder;
        let kept = unused(&out.join(format!("{}{suffix}", name.display())));
        fs::rename(self.folder(), &kept).map_err(at(&kept))?;
        loadgen_run::note_results(&kept);
        // Messages about nodes name their logs.
        let old = Path::new(self.scratch.path().file_name().unwrap_or_default()).join(name);
        let new = kept.file_name().unwrap_or_default().to_string_lossy();
        for name in [file::MANIFEST, "problems.csv"] {
            if let Ok(text) = fs::read_to_string(kept.join(name)) {
                Folder::open(&kept)?.put(name, text.replace(&*old.to_string_lossy(), &new).as_bytes())?;
            }
        }
        Ok(kept)
    }
}

/// This path, or the same with a number.
fn unused(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().display();
    let numbered = (2..u32::MAX).map(|number| path.with_file_name(format!("{name}-{number}")));
    std::iter::once(path.to_owned()).chain(numbered).find(|path| !path.exists()).unwrap_or_default()
}

/// Copies a run directory without the data of its nodes, for a further finding of that run.
pub(crate) fn copy_run(folder: &Path) -> Result<PathBuf> {
    fn copy(from: &Path, to: &Path, depth: u32) -> io::Result<()> {
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            let (kind, to) = (entry.file_type()?, to.join(entry.file_name()));
            if kind.is_file() {
                fs::copy(entry.path(), to)?;
            } else if kind.is_dir() && depth > 0 {
                fs::create_dir(&to)?;
                copy(&entry.path(), &to, depth - u32::from(entry.file_name() != file::CONTROL))?;
            }
        }
        Ok(())
    }
    let to = unused(folder);
    loadgen_run::make_private(&to).and_then(|()| copy(folder, &to, 2)).map_err(at(&to))?;
    Ok(to)
}

/// Chooses the trials of a run.
pub(crate) trait Chooser {
    /// The next one, as a scenario that has no other faults. `None` ends the run.
    fn next_trial(&mut self, status: Status) -> Option<Scenario>;

    /// Its first fault has been injected.
    fn hear_injected(&mut self);

    /// The run is in another step, or in none.
    fn hear_step(&mut self, step: Option<String>);

    /// The run is over, and its control begins, because of this finding or else of exits.
    fn hear_control(&mut self, finding: Option<String>);

    /// What the run gets to know.
    fn terms(&self) -> Terms;

    /// The longest control of excused exits that it may make.
    fn exit_control(&self) -> Option<Duration>;
}

/// Starts the runs of a hunt.
pub(crate) struct Pool {
    out: PathBuf,
    name: String,
    keep_data: bool,
    shown: DisplayMode,
    /// Whether runs leave out `node.prepare`, which may replace a program that other runs use.
    pub(crate) is_prepared: Cell<bool>,
    /// Whether runs learn rules for data.
    pub(crate) learns: Cell<bool>,
    /// The probes that runs make instead of a load.
    pub(crate) probes: RefCell<Option<Order>>,
    /// Whether they go on after such a rule is violated.
    pub(crate) keeps_going: Cell<bool>,
    /// Whether the user has ended the hunt.
    pub(crate) is_interrupted: Cell<bool>,
    /// The signatures for which a run need not keep the data of its nodes.
    pub(crate) known: RefCell<BTreeSet<String>>,
    /// Those of the violations after which the trials of a run go on.
    pub(crate) tolerated: RefCell<BTreeSet<String>>,
    /// The same for those that are accepted after a type of fault.
    pub(crate) tolerated_after: RefCell<Vec<String>>,
    /// Whether runs check their history between trials. With replicas that lag, only the final reads can tell.
    peeks: Cell<bool>,
    /// The warnings that were shown.
    notices: RefCell<BTreeSet<String>>,
    /// The folders to which errors point.
    unusable: RefCell<Vec<PathBuf>>,
    cancelled: watch::Sender<bool>,
}

impl Pool {
    pub(crate) fn new(args: &RunArgs) -> Result<Self> {
        let out = &args.output;
        loadgen_run::make_output(out).map_err(at(out))?;
        scratch::remove_abandoned(out);
        Ok(Self {
            out: out.to_owned(),
            name: args.name(),
            keep_data: args.keep_data,
            shown: args.watch.clone().options().shown,
            known: RefCell::default(),
            tolerated: RefCell::default(),
            tolerated_after: RefCell::default(),
            peeks: Cell::new(true),
            notices: RefCell::default(),
            unusable: RefCell::default(),
            is_prepared: Cell::new(false),
            learns: Cell::new(false),
            probes: RefCell::default(),
            keeps_going: Cell::new(false),
            is_interrupted: Cell::new(false),
            cancelled: watch::Sender::new(false),
        })
    }

    /// Completes `work`. A signal interrupts the runs, but not `work` itself.
    pub(crate) fn block_on<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let mut stops = Stops::listen()?;
            let interrupt = async {
                stops.next().await;
                self.is_interrupted.set(true);
                self.cancel();
                std::future::pending().await
            };
            tokio::select! {
                result = work => result,
                never = interrupt => never,
            }
        })
    }

    pub(crate) fn progress(&self) -> Progress {
        match self.shown {
            DisplayMode::Live => Progress::begin(LOG_PERIOD),
            DisplayMode::Lines | DisplayMode::Not => Progress::in_lines(LOG_PERIOD),
        }
    }

    /// Ends the runs in progress.
    pub(crate) fn cancel(&self) {
        self.cancelled.send_replace(true);
    }

    /// Waits until the runs in progress are to end.
    pub(crate) async fn cancelled(&self) {
        // The sender is in `self`.
        let _ = self.cancelled.subscribe().wait_for(|cancelled| *cancelled).await;
    }

    /// Ends the runs in progress, and waits until they have cleaned up.
    pub(crate) async fn drain(&self, mut runs: Runs<impl Future>) {
        self.cancel();
        while runs.next(|_| None).await.is_some() {}
        self.cancelled.send_replace(false);
    }

    /// Answers the messages of a run. Its exit tells why they have ended, so this never completes.
    async fn serve<T>(
        &self,
        socket: UnixStream,
        mut chooser: Option<&mut dyn Chooser>,
        phase: Option<&str>,
    ) -> T {
        let (mut lines, began) = (BufReader::new(socket).lines(), Instant::now());
        let (mut progress, mut step) =
            (phase.map_or_else(|| Progress::in_lines(Duration::MAX), |_| self.progress()), None::<String>);
        loop {
            let (phase, seconds) = (phase.unwrap_or_default(), began.elapsed().as_secs());
            let doing =
                step.as_ref().map(|step| format!("; {}", escape::short_line(step, 60))).unwrap_or_default();
            progress.show(format!("{seconds} s: {phase}{doing}"));
            let Ok(line) = timeout(REFRESH, lines.next_line()).await else { continue };
            let Some(message) = line.ok().flatten().and_then(|line| serde_json::from_str(&line).ok()) else {
                break;
            };
            match message {
                Message::Notice(line) => {
                    let mut notices = self.notices.borrow_mut();
                    if !*self.cancelled.borrow()
                        && notices.len() < MAX_NOTICES
                        && notices.insert(line.clone())
                    {
                        progress.aside(&escape::lines(&line));
                    }
                }
                Message::Progress(line) => progress.remark(&escape::line(&line)),
                Message::Step(new) => {
                    chooser.iter_mut().for_each(|chooser| chooser.hear_step(new.clone()));
                    step = new;
                }
                Message::Injected => chooser.iter_mut().for_each(|chooser| chooser.hear_injected()),
                Message::Control(finding) => {
                    chooser.iter_mut().for_each(|chooser| chooser.hear_control(finding.clone()));
                }
                Message::Steady(status) => {
                    let trial = chooser
                        .as_mut()
                        .and_then(|chooser| chooser.next_trial(*status))
                        .map(|trial| trial.to_redacted_toml());
                    let answer = serde_json::json!([trial, chooser.as_ref().map(|chooser| chooser.terms())]);
                    let _ = lines.get_mut().write_all(format!("{answer}\n").as_bytes()).await;
                }
            }
        }
        drop((lines, progress));
        std::future::pending().await
    }

    /// Makes a run with the scenario's faults, or with chosen ones; `None` if it was cancelled.
    pub(crate) async fn run(
        &self,
        scenario: &Scenario,
        has_raised_rate: bool,
        chooser: Option<&mut dyn Chooser>,
    ) -> Result<Option<Judged>> {
        self.make(scenario, has_raised_rate, chooser, None).await
    }

    /// Makes the only run of a phase, and shows its progress.
    pub(crate) async fn run_phase(&self, scenario: &Scenario, phase: &str) -> Result<Option<Judged>> {
        self.make(scenario, false, None, Some(phase)).await
    }

    async fn make(
        &self,
        scenario: &Scenario,
        has_raised_rate: bool,
        chooser: Option<&mut dyn Chooser>,
        phase: Option<&str>,
    ) -> Result<Option<Judged>> {
        let scratch = Scratch::new(&self.out).map_err(at(&self.out))?;
        let file = scratch.path().join(format!("{}.toml", self.name));
        fs::write(&file, scenario.to_redacted_toml()).map_err(at(&file))?;
        let mut command = child::this_program();
        command.args(["--quiet", "attempt"]).arg(&file).envs(scenario.secret_variables());
        command
            .args(self.is_prepared.get().then_some("--prepared"))
            .args(self.keep_data.then_some("--keep-data"));
        command.args(self.known.borrow().iter().map(|signature| format!("--known={signature}")));
        command.args(self.tolerated.borrow().iter().map(|signature| format!("--tolerated={signature}")));
        command.args(self.tolerated_after.borrow().iter().map(|entry| format!("--tolerated-after={entry}")));
        command.args(has_raised_rate.then_some("--raised-rate"));
        if let Some(chooser) = &chooser {
            command.args(["--ask", "--terms", &serde_json::to_string(&chooser.terms())?]);
            command.args(chooser.exit_control().map(|most| format!("--exit-control={}", most.as_secs_f64())));
        }
        if let Some(order) = &*self.probes.borrow() {
            command.args(["--probes", &serde_json::to_string(order)?]);
        }
        command.args(self.peeks.get().then_some("--peek"));
        command
            .args(self.learns.get().then_some("--learn"))
            .args(self.keeps_going.get().then_some("--keep-going"));
        let (near, far) = net::UnixStream::pair()?;
        near.set_nonblocking(true)?;
        let near = UnixStream::from_std(near)?;
        let began = Instant::now();
        // In a group of its own, it does not get Ctrl-C.
        command.process_group(0);
        let exited = tokio::select! {
            exited = child::run_with_input(command, OwnedFd::from(far).into(), self.cancelled()) => exited?,
            never = self.serve(near, chooser, phase) => never,
        };
        let Some(exited) = exited else {
            return Ok(None);
        };
        match exited.result::<Outcome>() {
            Ok(outcome) => {
                self.peeks.update(|peeks| peeks && !outcome.false_alarm);
                Ok(Some(Judged { outcome, took: began.elapsed(), scratch }))
            }
            Err(error) => {
                // The message may point to a log.
                if error.to_string().contains(&*scratch.path().to_string_lossy()) {
                    let mut unusable = self.unusable.borrow_mut();
                    if unusable.len() > MAX_UNUSABLE {
                        // This only saves space.
                        let _ = unusable.pop().map(fs::remove_dir_all);
                    }
                    unusable.push(scratch.keep());
                }
                Err(error.into())
            }
        }
    }
}
