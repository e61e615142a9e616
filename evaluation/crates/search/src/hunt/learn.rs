//! Learns rules for data: one run without faults proposes them, and another on a fresh copy confirms them.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use clap::Args;
use evaluation_analysis::verdict::Verdict;
use loadgen_cli::RunArgs;
use loadgen_console as console;
use loadgen_record::{
    Manifest, file,
    properties::{Property, Source, Status},
    quantity::counted,
    read::{
        escape,
        message::{Message, Severity},
        timed_lines,
    },
};
use loadgen_run::search::Learned;
use loadgen_scenario::{
    Arrival, Edit, Fault, Member, OperationId, Scenario, ScenarioChange, ScenarioText, Target, UserSystem,
    client::Driving,
    fault::Restart,
    rules::{DataRule, RuleKind},
    secrets::Secrets,
};
use toml::{Table, Value};
use veil_env::files::{Existing, write_whole};

use crate::hunt::{
    error::{HuntError, Result, at},
    outcome::Outcome,
    plan::{Plan, change, peak_rate, stage},
    pool::{Judged, Pool},
};

/// The name of the file beside a scenario.
const FILE: &str = "rules.toml";
/// How often each request or flow that writes is to be sent.
const ARRIVALS: f64 = 30.0;
/// The share of flows that are left early. What only holds because a flow always goes on is then not learned.
const ABANDON: f64 = 0.5;
/// The shortest and the longest load, s.
const LENGTHS_S: [f64; 2] = [15.0, 120.0];
/// With no more keys than this, values that are unique only by chance collide.
const MAX_KEYS: u32 = 100;
/// How many turns each user is to have, and how many users there are at least.
const TURNS: f64 = 4.0;
const MIN_USERS: u32 = 8;
/// For how long the second copy may violate a rule after its load.
const CONVERGENCE: &str = "10s";
/// How long the data gets to come to rest before the restart, and the programs to clean up after it.
const REST: Duration = Duration::from_secs(3);

/// How many kinds of errors in the logs are shown.
const MAX_ERRORS: usize = 5;

const NO_FAULT: &str = "without a fault";
const HEADER: &str = "\
# Learned by `evaluation learn` from two runs without faults. `hunt`, `run` and `replay` check these rules with --rules FILE.
# Edit or remove what is not a rule of your application. With a line `accept = \"why\"`, a rule no longer fails a hunt.
";

/// The command line of `evaluation learn`.
#[derive(Debug, Args)]
#[command(mut_arg("file", |file| file.required(true).help("The scenario file")))]
pub struct LearnArgs {
    /// The file to write. By default, rules.toml beside the scenario.
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
    /// Replace that file if it exists.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    run: RunArgs,
}

impl LearnArgs {
    /// Whether it uses the Docker driver.
    pub fn uses_docker(&self) -> bool {
        self.run.scenario.uses_docker()
    }
}

/// Rules that two copies have obeyed.
pub(crate) struct Rules {
    /// The tables `database` and `rule` of a scenario.
    tables: Table,
    /// How many the second copy has not.
    dropped: usize,
}

/// Learns rules, writes them to a file, and lists them.
///
/// # Errors
/// If the scenario cannot be run, there is nothing to learn, or the file cannot be written.
pub fn learn(args: &LearnArgs) -> Result<ExitCode, HuntError> {
    if args.run.nodes.is_some() {
        return Err(HuntError::ExistingNodes);
    }
    let file =
        args.to.clone().unwrap_or_else(|| args.run.file().unwrap_or(Path::new("")).with_file_name(FILE));
    if file.symlink_metadata().is_ok() && !args.force {
        return Err(HuntError::Exists(file));
    }
    // Before the runs, which take long.
    tempfile::tempfile_in(folder_of(&file)).map_err(at(&file))?;
    let scenario = args.run.scenario.scenario_for_search()?;
    let pool = Pool::new(&args.run)?;
    let Some(rules) = pool.block_on(from_two_runs(&scenario, args.run.scenario.has_duration(), &pool))?
    else {
        return Ok(Verdict::Inconclusive.into());
    };
    rules.write(&file)?;
    let rule = |(name, rule): (&String, &Value)| {
        let [kind, description] =
            ["kind", "description"].map(|key| rule.get(key).and_then(Value::as_str).unwrap_or(name));
        let support = rule.get("support").and_then(Value::as_integer).unwrap_or_default();
        format!("{kind:<13} {} ({})\n", escape::line(description), counted(support.unsigned_abs(), "row"))
    };
    let (list, file) = (String::from_iter(rules.all().map(rule)), escape::line(&file.display().to_string()));
    console::print(&format!("{list}\n{}. Read {file}, and then hunt with --rules {file}\n", rules.totals()))?;
    Ok(ExitCode::SUCCESS)
}

fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

impl Rules {
    fn all(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.tables.get("rule").and_then(Value::as_table).into_iter().flatten()
    }

    pub(crate) fn totals(&self) -> String {
        let dropped = (self.dropped > 0)
            .then(|| format!(", and dropped {} that did not hold on the second copy", self.dropped));
        format!("learned {}{}", counted(self.all().count() as u64, "rule"), dropped.unwrap_or_default())
    }

    pub(crate) fn write(&self, file: &Path) -> Result<()> {
        write_whole(file, format!("{HEADER}\n{}", self.tables).as_bytes(), Existing::Replaced)
            .map_err(at(file))
    }

    /// A scenario with those of the rules whose names are not taken.
    pub(crate) fn add_to(&self, scenario: &Scenario) -> Result<Scenario> {
        let mut tables = self.tables.clone();
        if let Some((system, rules)) =
            scenario.cluster.user_system().zip(tables.get_mut("rule").and_then(Value::as_table_mut))
        {
            let taken = Vec::from_iter(
                system
                    .checks
                    .iter()
                    .map(|one| &*one.name)
                    .chain(system.data_rules.iter().map(|one| &*one.name)),
            );
            rules.retain(|name, _| !taken.contains(&name));
        }
        let text = ScenarioText::generated("the scenario", scenario.to_toml());
        Ok(text.scenario(&text.add_tables("--learn", tables))?)
    }
}

/// How long the load of each copy lasts.
pub(crate) fn length(base: &Scenario) -> Result<Duration> {
    Ok(without_faults(base, false, 0)?.load.length())
}

/// `None` if the user has interrupted it. With `has_duration`, each load lasts as long as the scenario's.
pub(crate) async fn from_two_runs(base: &Scenario, has_duration: bool, pool: &Pool) -> Result<Option<Rules>> {
    let first = without_faults(base, has_duration, 0)?;
    let seconds = first.load.length().as_secs();
    console::remark(format_args!("learning from a load of {seconds} s without faults"));
    pool.learns.set(true);
    let run = pool.run_phase(&first, "learning rules").await;
    pool.learns.set(false);
    let Some(mut run) = run? else { return Ok(None) };
    warn(&run.outcome, NO_FAULT);
    let unfinished =
        || Err(run.outcome.undecided.clone().unwrap_or("the run ended before its data was read".to_owned()));
    let Learned { tables, notes, programs, has_exceptions } =
        run.outcome.learned.clone().unwrap_or_else(unfinished).map_err(HuntError::NothingLearned)?;
    notes.iter().for_each(|note| console::aside(format_args!("note: {}", escape::line(note))));
    if has_exceptions {
        show_errors(&run)?;
    }

    let mut rules = Rules { tables, dropped: 0 };
    let proposed = rules.all().count();
    console::remark(format_args!("confirming {} on a fresh copy", counted(proposed as u64, "rule")));
    let plain = rules.add_to(&without_faults(base, has_duration, 1)?)?;
    let restarting = with_restart(&plain, &programs);
    let Some(second) = pool.run_phase(&restarting, "confirming the rules").await? else { return Ok(None) };
    run = second;
    warn(
        &run.outcome,
        if restarting.faults.is_empty() { NO_FAULT } else { "with no fault but a clean restart" },
    );
    let all = plain.cluster.data_rules();
    let mut held = Vec::from_iter(all.iter().filter(|rule| result(&run.outcome, rule) == Status::Pass));
    let violated = Vec::from_iter(all.iter().filter(|rule| result(&run.outcome, rule) == Status::Fail));
    // What a bug in the restart has broken, or kept from being checked, is for the hunt to find.
    let is_unchecked = held.is_empty() && violated.is_empty();
    let open = Vec::from_iter(
        all.iter().filter(|rule| is_unchecked || (violated.contains(rule) && !cleanup_explains(rule, all))),
    );
    if !open.is_empty() && !restarting.faults.is_empty() {
        console::remark(format_args!("confirming {} without a restart", counted(open.len() as u64, "rule")));
        let Some(third) = pool.run_phase(&plain, "confirming the rules").await? else { return Ok(None) };
        run = third;
        held.extend(open.into_iter().filter(|rule| result(&run.outcome, rule) == Status::Pass));
    }
    let (undecided, holds) = (&run.outcome.undecided, |name: &str| held.iter().any(|rule| rule.name == name));
    for rule in violated.iter().filter(|rule| !holds(&rule.name)) {
        console::aside(format_args!(
            "note: the rule {} is left out: the second copy has violated it",
            escape::line(&rule.name)
        ));
    }
    rules
        .tables
        .get_mut("rule")
        .and_then(Value::as_table_mut)
        .into_iter()
        .for_each(|all| all.retain(|name, _| holds(name)));
    rules.dropped = proposed - rules.all().count();
    if rules.dropped == proposed {
        let why = undecided.as_deref().unwrap_or("raise --duration, so that fewer rules hold by chance");
        return Err(HuntError::NothingLearned(format!("no rule was confirmed on the second copy: {why}")));
    }
    Ok(Some(rules))
}

/// Shows the errors that the members logged during a load, which may explain the exceptions to a rule.
fn show_errors(run: &Judged) -> Result<()> {
    let (folder, mut errors) = (run.folder(), BTreeMap::new());
    let manifest =
        Manifest::read(&folder.join(file::MANIFEST)).map_err(|error| HuntError::Run(error.into()))?;
    let Some(began) = manifest.load_began.and_then(|text| humantime::parse_rfc3339(&text).ok()) else {
        return Ok(());
    };
    for log in manifest.nodes.iter().filter_map(|node| node.log.as_deref()).map(Path::new) {
        let member = log.parent().and_then(Path::file_name).unwrap_or_default().display().to_string();
        let messages = timed_lines(&folder, log, 0, began)
            .filter(|line| line.at_s >= 0.0)
            .map(|line| Message::of(&line.text));
        for Message { text, gist, severity } in messages.filter(|one| one.severity > Severity::Routine) {
            errors.entry((Reverse(severity), member.clone(), gist)).or_insert((text, 0)).1 += 1;
        }
    }
    for ((_, member, _), (text, count)) in errors.into_iter().take(MAX_ERRORS) {
        let text = escape::short_line(&Secrets::hide_embedded(&text), 300);
        console::aside(format_args!(
            "note: meanwhile, {} logged {}: {text}",
            escape::line(&member),
            counted(count, "time")
        ));
    }
    Ok(())
}

fn result(outcome: &Outcome, rule: &DataRule) -> Status {
    let own = outcome.properties.iter().find(|one| one.source == Source::Check && one.name == rule.name);
    own.map_or(Status::NotReached, Property::status)
}

/// A clean-up adds no rows, and removes an acknowledged row only from a queue, whose rows settle.
fn cleanup_explains(rule: &DataRule, all: &[DataRule]) -> bool {
    let is_queue = |other: &DataRule| {
        other.kind == RuleKind::Settles
            && (&other.database, other.tables.first()) == (&rule.database, rule.tables.first())
    };
    match rule.kind {
        RuleKind::Unique => false,
        RuleKind::Acknowledged => all.iter().any(is_queue),
        RuleKind::Settles | RuleKind::Complete | RuleKind::Counted => true,
    }
}

/// Lets the load pause at its end, and restarts the application then. What that cleans up, such as an outbox, is no rule.
fn with_restart(scenario: &Scenario, programs: &[String]) -> Scenario {
    let mut scenario = scenario.clone();
    // A closed loop cannot pause.
    if scenario.load.arrival != Arrival::Closed {
        let think = scenario.load.flows.values().map(|flow| flow.think).max().unwrap_or_default();
        let at = scenario.load.length() + 2 * think + REST;
        scenario.load.stages.push(stage(2 * (think + REST), 0.0));
        let nodes = (1..=u64::from(scenario.cluster.nodes)).map(Member::Node);
        let members = nodes.chain(programs.iter().flat_map(|name| scenario.cluster.members_named(name)));
        let restart = |member| Fault { at, ..Fault::new(Restart, Target::Members(vec![member])) };
        scenario.faults = members.map(restart).collect();
    }
    scenario
}

fn warn(outcome: &Outcome, when: &str) {
    for finding in outcome.findings.iter().filter(|one| one.harm.is_none()) {
        console::aside(format_args!("warning: {when}, {}", escape::line(&finding.text)));
    }
}

/// Whether a request, or a step of a flow, may change something.
fn writes(system: &UserSystem, name: &str) -> bool {
    let Driving::Http(requests) = &system.client.driving else { return true };
    let may_write = |name: &str| requests.get(name).is_none_or(|request| request.may_write());
    system.client.flow(name).map_or_else(|| may_write(name), |flow| flow.requests().any(may_write))
}

/// The changes that give a run its own copy of all data, whose sequences it moves, and remove the user's checks.
pub(crate) fn private_and_unchecked(system: &UserSystem) -> Vec<ScenarioChange> {
    let removed = ["check", "rule"].map(|key| ScenarioChange { edit: Edit::Remove, ..change(key, false) });
    removed.into_iter().chain(system.shares_data().then(|| change("node.external", "copy"))).collect()
}

/// The scenario of the first or the second copy. Each has another mix and seed, and neither has the user's own checks.
fn without_faults(base: &Scenario, has_duration: bool, copy: usize) -> Result<Scenario> {
    let Some(system) = base.cluster.user_system() else {
        return Err(HuntError::NothingLearned(
            "rules are learned from your own system, which [node] describes".to_owned(),
        ));
    };
    let mut scenario = Plan::new(base).scenario;
    (scenario.faults, scenario.chaos, scenario.pass.limits, scenario.pass.implied) = Default::default();
    scenario.seed = (base.seed + copy as u64) % Scenario::MAX_SEED;
    let (mut rate, mut needed) = (peak_rate(&base.load), 0.0_f64);
    if system.client.named.is_some() {
        let name = |operation: &OperationId| base.operation_name(*operation);
        let usual = Vec::from_iter(base.load.mix.iter().filter(|(_, weight)| **weight > 0));
        // Rare requests get more of the load, and reads less.
        for (index, (operation, weight)) in usual.iter().enumerate() {
            let factor = if writes(system, name(operation)) { 100.0 } else { 50.0 }
                * if copy == 1 && index % 2 == 0 { 2.0 } else { 1.0 };
            scenario.load.mix.insert(**operation, (factor * f64::from(**weight).sqrt()) as u32);
        }
        let share = |load: &loadgen_scenario::Load, operation| {
            f64::from(load.mix[operation]) / load.mix.values().map(|weight| f64::from(*weight)).sum::<f64>()
        };
        for (operation, _) in usual.into_iter().filter(|(operation, _)| writes(system, name(operation))) {
            let own = share(&scenario.load, operation);
            // No write comes at more than twice its usual rate.
            rate = rate.min(2.0 * peak_rate(&base.load) * share(&base.load, operation) / own);
            let exits = system.client.flow(name(operation)).map_or(0, |flow| flow.exits.len());
            needed = needed.max(ARRIVALS.max(2.0 * exits as f64 / ABANDON) / own);
        }
        if let Some(workload) = scenario.cluster.workload_mut() {
            workload.keys = workload.keys.min(MAX_KEYS);
        }
    }
    let think = base.load.flows.values().map(|flow| flow.think).max().unwrap_or_default();
    let length = match base.load.arrival {
        _ if has_duration => {
            base.load.stages.iter().filter(|stage| !stage.warmup).map(|stage| stage.length).sum()
        }
        Arrival::Closed => Duration::from_secs_f64(2.0 * LENGTHS_S[0]) + think,
        _ => Duration::from_secs((needed / rate.max(1e-3)).clamp(LENGTHS_S[0], LENGTHS_S[1]) as u64) + think,
    };
    scenario.load.stages.pop();
    scenario.load.stages.push(stage(length, rate));
    if scenario.load.arrival != Arrival::Closed {
        // Otherwise, each user might write once, and a column with the user would seem unique.
        let users = ((rate * length.as_secs_f64() / TURNS) as u32).max(MIN_USERS * base.load.generators);
        scenario.load.clients = base.load.clients.min(users);
        // Requests that overlap least show best what the application means to do.
        scenario.load.arrival = Arrival::Constant;
    }
    let mut changes = private_and_unchecked(system);
    let flows = system.client.flows.iter().filter(|(_, flow)| !flow.is_once);
    changes.extend(
        flows.map(|(name, flow)| change(&format!("client.flows.{name}.abandon"), flow.abandon.max(ABANDON))),
    );
    changes.extend((copy == 1).then(|| change("client.timeouts.convergence", CONVERGENCE)));
    Ok(Scenario::parse_changed(&scenario.to_toml(), "the scenario", &changes)?)
}
