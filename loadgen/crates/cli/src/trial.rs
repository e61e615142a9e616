//! `try`: starts the nodes of the user's system, performs each operation once, and says what is wrong.

use std::{path::PathBuf, process::ExitCode, time::Duration};

use anyhow::Context as _;
use loadgen_client::{Op, shown};
use loadgen_console::{self as console, signals::Stops};
use loadgen_record::properties::Property;
use loadgen_run::{DryRun, Redaction, RunOptions};
use loadgen_scenario::{
    Inventory, Scenario, ScenarioText, UserSystem,
    client::Driving,
    workload::{Answer, ModelSpec, TrialStep},
};
use loadgen_workload::standard;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{
    play::{Comparison, Player},
    tried::{Sent, Tried},
    values::{parse_set, set},
};

/// How long a queue may take to deliver a message.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);

/// The command line of `try`.
#[derive(Debug, Clone, clap::Args)]
pub struct TryArgs {
    /// The scenario, or its folder.
    #[arg(value_name = "SCENARIO", default_value = "scenario.toml")]
    file: PathBuf,
    /// Set any key of the scenario, for instance vars.port=1. Can be given several times.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_set)]
    set: Vec<(String, String)>,
    /// The HAR file that the flows were made from. Plays each flow twice for each of two users, and names the first step
    /// whose response differs from the recorded one.
    #[arg(long, value_name = "FILE")]
    recording: Option<PathBuf>,
}

impl TryArgs {
    fn file(&self) -> PathBuf {
        if self.file.is_dir() { self.file.join("scenario.toml") } else { self.file.clone() }
    }

    /// Whether the scenario has the Docker driver.
    pub fn uses_docker(&self) -> bool {
        crate::relocation::uses_docker(Some(&self.file()), None, &self.set)
    }
}

/// Tries a scenario. Exits with 1 if something is wrong, and then keeps the logs.
///
/// # Errors
/// If the scenario is invalid, describes no system, or needs isolation that this machine forbids.
pub fn main(args: &TryArgs) -> anyhow::Result<ExitCode> {
    let file = args.file();
    let changes: Vec<_> = args.set.iter().map(|(key, typed)| set(key, typed)).collect();
    let text = ScenarioText::open(&file)?.with_default_stages();
    let scenario = text.scenario(&changes)?.settle()?;
    let system = scenario.cluster.user_system().cloned();
    let system = system.with_context(|| {
        format!("{} has no [node]: `evaluation init` writes a scenario with one", file.display())
    })?;
    let comparison = args
        .recording
        .as_deref()
        .map(|file| Comparison::new(file, &system).with_context(|| file.display().to_string()));
    let comparison = comparison.transpose()?;
    let folder = loadgen_run::temporary_folder("veil-try-").context("cannot create a temporary folder")?;
    let program = std::env::current_exe().context("cannot find this executable")?;
    let mut options = RunOptions::new(scenario, String::new(), folder.path().to_owned(), program);
    let redaction = Redaction::new(&options.scenario, folder.path())?;
    let mut tried = Tried::default();
    let result = super::runtime()?.block_on(async {
        let mut stops = Stops::listen().context("cannot wait for signals")?;
        let inventory = loadgen_run::on_this_machine(&options.scenario.cluster, &options.program).await;
        if !inventory.has_project() {
            super::faults::note(&options, &system.node, &inventory, &mut tried).await?;
        }
        if inventory.can_observe_calls() {
            let changes = [vec![set("node.observe_calls", "true")], changes].concat();
            options.scenario = text.scenario(&changes)?.settle()?;
        }
        anyhow::Ok(tokio::select! {
            result = perform(&options, &system, comparison.as_ref(), inventory, &redaction, &mut tried) => Some(result),
            _ = stops.next() => None,
        })
    })?;
    let Some(result) = result else { return Ok(ExitCode::from(3)) };
    console::print(&redaction.text(&tried.summary()))?;
    let hint = if console::is_verbose() { "" } else { "; -v shows each request, response and call" };
    match result {
        Ok(()) => {
            let how = if comparison.is_some() { ", like the recorded one" } else { "" };
            console::print(&format!(
                "ok: every operation got the expected response{how}{hint}\nnext: `evaluation run {0}` or `evaluation hunt {0}`\n",
                file.display()
            ))?;
            Ok(ExitCode::SUCCESS)
        }
        Err(error) => {
            console::print(&tried.failure)?;
            // It may quote a server.
            console::error(
                redaction
                    .text(&console::sentence(&error))
                    .replace(|c| c != '\n' && veil_types::is_unprintable(c), " "),
            );
            drop(redaction);
            if !system.node.is_running() || !matches!(system.client.driving, Driving::Http(_)) {
                console::aside(format_args!(
                    "the files and logs of the nodes are in {}",
                    folder.keep().display()
                ));
            }
            console::remark(format_args!("next: fix that, and repeat this command{hint}"));
            Ok(ExitCode::FAILURE)
        }
    }
}

async fn perform(
    options: &RunOptions,
    system: &UserSystem,
    comparison: Option<&Comparison>,
    inventory: Inventory,
    redaction: &Redaction,
    tried: &mut Tried,
) -> anyhow::Result<()> {
    let Scenario { load, .. } = &options.scenario;
    let dry_run = DryRun::start(options, system).await?;
    let (sent, members) = (Sent::new(dry_run.start), dry_run.cluster.members());
    tried.add("nodes", members.iter().map(|member| format!("n{} is ready at {}", member.id, member.client)));
    let performed = async {
        dry_run.set_up(&mut |answered| sent.show(answered)).await?;
        if inventory.has_project() {
            let inventory = loadgen_run::with_services(inventory, &*dry_run.cluster).await?;
            super::faults::note(options, &system.node, &inventory, tried).await?;
        }
        let node = dry_run.node();
        if let Some(named) = &system.client.named {
            return Player { dry_run: &dry_run, system, sent: &sent, comparison }.play(named).await;
        }
        let model = system.workload.model;
        let is_used = |op: &Op| {
            let is_in_mix = load
                .mix
                .iter()
                .any(|(kind, weight)| system.operation_names().of(*kind) == op.f && *weight > 0);
            is_in_mix || model.probe().is_some_and(|kind| model.function(kind) == op.f)
        };
        let mut has_skipped = false;
        let mut ids = vec![Value::Null];
        let key = standard::probe(model).map_or(Some(0), |read| read.key);
        for TrialStep { f, argument, answer, result: value } in (ModelSpec::of(model).trial)(&system.workload)
        {
            let op = Op { f, key, value: argument };
            if !is_used(&op) {
                has_skipped = true;
                continue;
            }
            let mut answered = sent.note(f, dry_run.ask(&op)).await;
            // A message may take a moment to become visible.
            let deadline = Instant::now() + DELIVERY_TIMEOUT;
            let awaits_message = op.f == "dequeue" && value != Some(Value::Null) && !has_skipped;
            while awaits_message
                && answered.answer == Answer::Ok
                && answered.value.is_null()
                && Instant::now() < deadline
            {
                sleep(DELIVERY_TIMEOUT / 50).await;
                answered = dry_run.ask(&op).await;
            }
            sent.show((node, &answered));
            dry_run.failure().map_or(Ok(()), |defect| Err(anyhow::anyhow!(defect)))?;
            // What follows an operation that the mix leaves out depends on it.
            let is_right = has_skipped
                || (answered.answer == answer && value.as_ref().is_none_or(|value| *value == answered.value));
            if answered.error.is_some() && answered.answer != Answer::Ok {
                let hint = if answer == Answer::Fail {
                    "; a condition that does not hold is a `fail` without an error"
                } else {
                    ""
                };
                anyhow::bail!("{}{hint}", dry_run.explain(&op, &answered));
            }
            anyhow::ensure!(
                is_right,
                "{} at n{}: {}; expected {}",
                op.f,
                node + 1,
                result(answered.answer, Some(&answered.value)),
                result(answer, value.as_ref())
            );
            if op.f == "generate" {
                anyhow::ensure!(
                    !ids.contains(&answered.value),
                    "{}; expected a new ID",
                    dry_run.explain(&op, &answered)
                );
                ids.push(answered.value);
            }
        }
        Ok(())
    };
    let (performed, calls) = dry_run.observe(performed).await?;
    sent.add_to(tried, performed.is_err());
    if let Some(calls) = calls {
        console::print_detail(&redaction.text(&super::calls::list(&calls, &sent.requests.borrow())))?;
        super::calls::note(&calls, tried);
    }
    if performed.is_ok() {
        dry_run.try_rules().await;
    }
    let properties = dry_run.end().await;
    performed?;
    show_properties(&properties?, tried)
}

/// Lists what became of the user's rules. The error is the first that is violated or undecided.
fn show_properties(properties: &[Property], tried: &mut Tried) -> anyhow::Result<()> {
    for property in properties.iter().filter(|one| one.passes > 0 || one.detail.is_some()) {
        let title = property.title().replace(veil_types::is_unprintable, " ");
        let line = format!("{title}: {}", property.status().label());
        console::print_detail(&format!("{line}\n"))?;
        tried.does_not.extend(property.detail.is_some().then_some(line));
    }
    tried.add(
        "rules",
        properties.iter().filter(|one| one.passes > 0 && one.detail.is_none()).map(Property::title),
    );
    match properties.iter().find_map(|one| Some((one, one.detail.as_ref()?))) {
        Some((one, detail)) => anyhow::bail!("{} {:?}: {detail}", one.source.name(), one.name),
        None => Ok(()),
    }
}

fn result(answer: Answer, value: Option<&Value>) -> String {
    match (answer, value) {
        (Answer::Ok, Some(value)) => format!("ok with {}", shown(&value.to_string())),
        (Answer::Ok, None) => "ok".to_owned(),
        (Answer::Fail, _) => "fail".to_owned(),
        (Answer::Info, _) => "info".to_owned(),
    }
}
