//! One run of a hunt, in a child process. It is judged, but gets no report.
//!
//! Its standard input is a socket. There it sends each [`Message`] as a line of JSON.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, BufRead as _, BufReader, Write as _},
    os::{fd::AsFd as _, unix::process::parent_id},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Instant, SystemTime},
};

use crate::child;
use anyhow::Context as _;
use clap::Args;
use evaluation_analysis::{
    assessment::{Assessment, assess},
    findings::{checks, signature_of, violation},
};
use loadgen_cli::{
    Failure, Reseed,
    control::{add_control, may_need_control},
};
use loadgen_console::signals::Stops;
use loadgen_judge::control;
use loadgen_record::{properties::Property, read::RunDirectory};
use loadgen_run::{
    Retention, RunOptions, Step,
    atomicity::{self, Order},
    live::DisplayMode,
    search::{Learned, Search, Status, Terms},
};
use loadgen_scenario::{Fault, Scenario};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::hunt::{
    error::{HuntError, Result},
    outcome::{Finding, Outcome},
    scratch,
};

/// The history so far is checked for at most one part in this many of the time.
const CHECK_PARTS: u32 = 20;

/// The CPU time of this thread. Waiting for a busy machine must not postpone the next check.
fn cpu_time() -> std::time::Duration {
    rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

/// The command line of the hidden subcommand that makes one run of a hunt.
#[derive(Debug, Clone, Args)]
pub struct AttemptArgs {
    /// The scenario file, which names the run. The run directory is created beside it.
    scenario: PathBuf,
    /// An earlier run has done `node.prepare`.
    #[arg(long)]
    prepared: bool,
    /// Keep the data folders of the nodes, however large they are.
    #[arg(long)]
    keep_data: bool,
    /// The signature of a finding whose data is already kept.
    #[arg(long)]
    known: Vec<String>,
    /// The signature of a violation after which the trials go on.
    #[arg(long)]
    tolerated: Vec<String>,
    /// The same once there has been a fault of some type: TYPE=SIGNATURE.
    #[arg(long)]
    tolerated_after: Vec<String>,
    /// Ask the hunt for each trial.
    #[arg(long)]
    ask: bool,
    /// The first [`Terms`] of those, as JSON.
    #[arg(long, value_parser = |text: &str| serde_json::from_str::<Terms>(text))]
    terms: Option<Terms>,
    /// Make a control of at most this many seconds if exits were excused.
    #[arg(long)]
    exit_control: Option<f64>,
    /// Check the history between trials too.
    #[arg(long)]
    peek: bool,
    /// The rate is above that of the user's scenario.
    #[arg(long)]
    raised_rate: bool,
    /// Go on after a rule for data is violated.
    #[arg(long)]
    keep_going: bool,
    /// Learn such rules.
    #[arg(long)]
    learn: bool,
    /// Make probes instead of a load: their [`Order`], as JSON.
    #[arg(long, value_parser = |text: &str| serde_json::from_str::<Order>(text))]
    probes: Option<Order>,
}

/// What a run tells its hunt before it has an outcome.
#[derive(Serialize, Deserialize)]
pub(crate) enum Message {
    /// A warning for the user.
    Notice(String),
    /// What the probes have come to.
    Progress(String),
    /// The step that the run is in now, if any.
    Step(Option<String>),
    /// The system works. The answer is a line with the next trial as a scenario, or `null`, and the present [`Terms`].
    Steady(Box<Status>),
    /// The first fault of that trial has been injected.
    Injected,
    /// The run is over, and its control begins, because of this finding or else of exits.
    Control(Option<String>),
}

/// The hunt, as a run sees it.
#[derive(Debug)]
struct Parent {
    args: AttemptArgs,
    socket: Mutex<File>,
    terms: Mutex<Terms>,
    /// Whether the hunt has chosen a trial of which nothing has been injected yet.
    is_planned: AtomicBool,
    /// The types of the run's faults so far.
    kinds: Mutex<BTreeSet<&'static str>>,
    /// When the history may next be checked; `None` if it is only checked at the end, or is suspect already.
    next_check: Mutex<Option<Instant>>,
    /// The violated rules for data that the user has been told of.
    passed: Mutex<BTreeSet<String>>,
    error: Mutex<Option<HuntError>>,
    learned: Mutex<Option<Result<Learned, String>>>,
}

impl Parent {
    /// Whether the history so far seems to have an anomaly. That only ends the run: the whole history decides.
    fn suspects_anomaly(&self, folder: &Path) -> bool {
        let (began, mut next) = (Instant::now(), self.next_check.lock());
        if next.is_none_or(|next| began < next) {
            return false;
        }
        let cpu_before = cpu_time();
        let found = RunDirectory::peek(folder).map(|mut run| {
            // As if the run had ended here, and its latest read were the final one.
            (run.history_flaw, run.manifest.complete) = (None, true);
            run.history.exchanges.standard.has_final_answer = true;
            checks::violations(&run, &[], &evaluation_analysis::check::run_all(&run))
        });
        let is_suspect =
            found.iter().flatten().any(|one| !self.args.tolerated.contains(&violation(one).signature()));
        *next = (!is_suspect).then(|| began + (cpu_time() - cpu_before) * CHECK_PARTS);
        is_suspect
    }

    fn send(&self, message: &Message) -> Result<()> {
        Ok(self.socket.lock().write_all((serde_json::to_string(message)? + "\n").as_bytes())?)
    }

    fn ask(&self, status: Status) -> Result<Option<Vec<Fault>>> {
        self.send(&Message::Steady(Box::new(status)))?;
        let mut line = String::new();
        BufReader::new(&*self.socket.lock()).read_line(&mut line)?;
        let (text, terms): (Option<String>, _) = serde_json::from_str(&line)?;
        *self.terms.lock() = terms;
        let Some(text) = text else { return Ok(None) };
        let faults = Scenario::parse(&text, "the drawn trial")?.faults;
        self.kinds.lock().extend(faults.iter().map(|fault| fault.kind.name()));
        self.is_planned.store(true, Ordering::Relaxed);
        Ok(Some(faults))
    }

    /// Makes the control of a run of the search, if its verdict depends on one. Returns its length, s.
    fn control(
        &self,
        mut options: RunOptions,
        run: &RunDirectory,
        folder: &Path,
        assessment: &Assessment,
    ) -> Result<Option<f64>> {
        let all = &assessment.findings;
        let is_new = |signature: &String| !self.args.known.contains(signature) && !self.accepts(signature);
        let mut new =
            Vec::from_iter(all.iter().filter(|one| !one.is_consequence(all) && is_new(&one.signature())));
        // Such a hunt reports every finding, not only the first.
        new.retain(|one| !self.args.keep_going || control::applies_to(one, &run.scenario));
        let exits_s = control::length_for_exits(&run.excused, run.end_s())
            .zip(self.args.exit_control)
            .map(|(own, most)| own.min(most));
        let has_copy = self.args.ask && may_need_control(&run.scenario) && !run.scenario.cluster.is_running();
        let Some(length_s) = control::length(run, &new, all, exits_s).filter(|_| has_copy) else {
            return Ok(None);
        };
        let first = new.iter().find(|one| control::applies_to(one, &run.scenario));
        self.send(&Message::Control(first.map(|one| one.title().to_owned())))?;
        if self.terms.lock().is_prepared {
            options.scenario.cluster.skip_prepare();
        }
        match add_control(options, run, folder, length_s) {
            Err(Failure::Unusable(error)) => Err(HuntError::Run(error.into())),
            Ok(()) | Err(Failure::Interrupted) => Ok(Some(length_s)),
        }
    }

    fn accepts(&self, signature: &str) -> bool {
        let follows = |kind: &&str| self.args.tolerated_after.contains(&format!("{kind}={signature}"));
        self.args.tolerated.iter().any(|one| one == signature) || self.kinds.lock().iter().any(follows)
    }
}

impl Search for Parent {
    fn chooses_trials(&self) -> bool {
        self.args.ask
    }

    fn next_trial(&self, run: &Path, status: Status) -> Option<Vec<Fault>> {
        if status.trial.faults > 0 && self.suspects_anomaly(run) {
            return None;
        }
        self.ask(status).map_err(|error| *self.error.lock() = Some(error)).ok()?
    }

    fn terms(&self) -> Terms {
        self.terms.lock().clone()
    }

    fn hear_injected(&self) {
        if self.is_planned.swap(false, Ordering::Relaxed) {
            // If the hunt has ended, the next question finds that out.
            let _ = self.send(&Message::Injected);
        }
    }

    fn tolerates(&self, property: &Property) -> bool {
        if self.args.keep_going && property.harm.is_some() {
            if property.follows.is_none() && self.passed.lock().insert(property.name.clone()) {
                let what =
                    property.detail.iter().flat_map(|detail| detail.lines()).next().unwrap_or_default();
                loadgen_console::aside(format_args!("note: a run has found wrong data: {what}"));
            }
            return true;
        }
        signature_of(property).is_some_and(|signature| self.accepts(&signature))
    }

    fn has_raised_rate(&self) -> bool {
        self.args.raised_rate
    }

    fn learns(&self) -> bool {
        self.args.learn
    }

    fn hear_learned(&self, learned: Result<Learned, String>) {
        *self.learned.lock() = Some(learned);
    }
}

/// Makes the run, and returns the reply for its hunt.
///
/// # Errors
/// If the run cannot be made or read.
pub fn attempt(args: &AttemptArgs, reseed: Option<Reseed>) -> Result<impl Serialize, HuntError> {
    let (hunt, held) = (parent_id(), args.scenario.parent().and_then(scratch::hold));
    let outcome = make_run(args, reseed);
    drop(held);
    // The hunt was killed.
    if let Some(out) = args.scenario.parent().and_then(Path::parent).filter(|_| parent_id() != hunt) {
        scratch::remove_abandoned(out);
    }
    outcome
}

fn make_probes(mut options: RunOptions, order: &Order, parent: &Parent) -> anyhow::Result<Outcome> {
    child::stop_with_parent();
    let system =
        options.scenario.cluster.user_system().context("only your own system can be probed")?.clone();
    options.out = loadgen_run::make_folder(&options.out, &options.name, SystemTime::now())?;
    options.retention = Retention::Remove;
    // If the hunt has ended, so will this process.
    let tell = |text| _ = parent.send(&Message::Progress(text));
    let probed = loadgen_cli::runtime()?.block_on(async {
        let mut stops = Stops::listen()?;
        tokio::select! {
            probed = atomicity::probe(&options, &system, order, &tell) => Ok(probed?),
            // Dropping the probes ends their system.
            _ = stops.next() => anyhow::bail!("the probes were stopped by a signal"),
        }
    })?;
    let folder = options.out.file_name().unwrap_or_default().into();
    Ok(Outcome { folder, probed: Some(probed), ..Outcome::default() })
}

fn make_run(args: &AttemptArgs, reseed: Option<Reseed>) -> Result<Outcome> {
    let usual = child::options(&args.scenario, args.scenario.with_file_name(""), args.prepared);
    let usual = usual.map_err(|error| HuntError::Run(error.into()))?;
    // No program that the run starts is to inherit the socket.
    let socket = Mutex::new(io::stdin().as_fd().try_clone_to_owned()?.into());
    rustix::stdio::dup2_stdin(File::open("/dev/null")?).map_err(io::Error::from)?;
    // The checks of built-in systems need the final state.
    let can_peek = args.peek && usual.scenario.checks_history() && !usual.scenario.system().keeps_directory;
    let next_check = can_peek.then(Instant::now).into();
    let written = usual.scenario.faults.iter().filter(|_| !args.ask);
    let kinds = Mutex::new(written.map(|fault| fault.kind.name()).collect());
    let parent = Arc::new(Parent {
        args: args.clone(),
        socket,
        terms: args.terms.clone().unwrap_or_default().into(),
        is_planned: AtomicBool::new(false),
        kinds,
        next_check,
        passed: Mutex::default(),
        error: Mutex::default(),
        learned: Mutex::default(),
    });
    // It ends with the run, whose error is in the reply.
    let listener = Arc::downgrade(&parent);
    loadgen_console::listen(Box::new(move |line| {
        _ = listener.upgrade().map(|parent| parent.send(&Message::Notice(line)));
    }));
    let listener = Arc::downgrade(&parent);
    Step::listen(Box::new(move |step| {
        _ = listener.upgrade().map(|parent| parent.send(&Message::Step(step)));
    }));
    if let Some(order) = &args.probes {
        return make_probes(usual, order, &parent).map_err(|error| HuntError::Run(error.into()));
    }
    let mut options = RunOptions {
        retention: Retention::keep_if(args.keep_data),
        flush: false,
        awaits_writes: true,
        search: Some(parent.clone()),
        ..usual
    };
    options.watch.shown = DisplayMode::Not;
    let held = options.retention.hold();
    let folder = child::record(options.clone(), reseed).map_err(|error| HuntError::Run(error.into()))?;
    parent.error.lock().take().map_or(Ok(()), Err)?;
    let run = RunDirectory::open_lean(&folder)?;
    if let Some(warning) = loadgen_record::statuses::warning(&run.statuses) {
        loadgen_console::aside(format_args!("warning: {warning}"));
    }
    let assessment = assess(&run);
    let mut outcome = Outcome::of(&run, &assessment);
    if let Some(length_s) = parent.control(options, &run, &folder, &assessment)? {
        let run = RunDirectory::open_lean(&folder)?;
        let (before, after) = (outcome, Outcome::of(&run, &assess(&run)));
        let is_left = |one: &Finding| {
            after.find(&one.signature).is_some()
                || after.doubts.iter().any(|doubt| doubt.signature == one.signature)
        };
        let usual =
            Vec::from_iter(before.findings.into_iter().chain(before.doubts).filter(|one| !is_left(one)));
        let controlled = if usual.is_empty() { Vec::new() } else { control::usual_answers(&run) };
        let exit_control_s = control::length_for_exits(&run.excused, length_s).map(|_| length_s);
        outcome = Outcome { usual, controlled, exit_control_s, ..after };
    }
    if outcome.findings.iter().any(|finding| !args.known.contains(&finding.signature)) {
        held.keep();
    }
    let false_alarm = can_peek && parent.next_check.lock().is_none() && outcome.findings.is_empty();
    let learned = parent.learned.lock().take();
    Ok(Outcome { false_alarm, learned, folder: folder.file_name().unwrap_or_default().into(), ..outcome })
}
