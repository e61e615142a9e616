//! One run of a hunt, in a child process. It is judged, but gets no report.

use std::{collections::BTreeMap, ops::Range, path::PathBuf, process::ExitCode};

use clap::Args;
use evaluation_analysis::{
    assessment::{Assessment, assess},
    downtime::{self, Stretch},
    findings::{Kind, Rule},
};
use evaluation_run::{Operation, RunDirectory};
use loadgen_record::{
    Event, EventKind, MachineMetric, MachineSample,
    properties::{Modality, Property, Source},
};
use loadgen_run::{Retention, RunOptions, cli::Reseed};
use loadgen_scenario::{Implied, Inventory, NodeResource, OutcomeKind, Target, fault::ProcessState};
use serde::{Deserialize, Serialize};

use super::{
    crash_points::FileActivity,
    leak::Growth,
    pace::{MIN_PATIENCE, Pace},
};
use crate::child;

/// An operation with a lower latency has not waited in a queue.
const FAST_NS: u64 = 25_000_000;

/// The command line of the hidden subcommand that makes one run of a hunt.
#[derive(Debug, Args)]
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
}

/// Something that a correct system never does.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Finding {
    pub(super) signature: String,
    /// Whether it only shows in a long run.
    pub(super) takes_time: bool,
    /// Whether a correct system may show it while it has a backlog of work.
    pub(super) depends_on_load: bool,
    /// Whether a node did not come back or catch up in time.
    pub(super) is_late: bool,
    /// Whether a checker found it in the history.
    pub(super) is_anomaly: bool,
    pub(super) text: String,
    /// The nearest fault, if its time is known.
    pub(super) fault: Option<usize>,
}

/// A fault that took effect.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Hit {
    /// Its type.
    pub(super) kind: String,
    /// The members, as a scenario names them.
    pub(super) members: Vec<String>,
}

/// What a run has shown.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub(super) folder: PathBuf,
    /// The most serious first.
    pub(super) findings: Vec<Finding>,
    /// Further failures, which these explain.
    pub(super) consequences: Vec<Finding>,
    /// By how much the memory and the data of all nodes grew.
    pub(super) added_bytes: f64,
    /// Why the lack of findings means nothing.
    pub(super) undecided: Option<String>,
    pub(super) operations: u64,
    /// The faults that took effect.
    pub(super) effective: Vec<Hit>,
    /// The type of each fault that may not have, and why.
    pub(super) doubtful: Vec<(String, String)>,
    /// When each fault was injected, by its index.
    pub(super) injected_s: BTreeMap<usize, f64>,
    /// The share of operations in the second half of the warm-up that succeeded well within their timeout.
    pub(super) sustained: f64,
    /// A resource that may leak.
    pub(super) growth: Option<Growth>,
    /// For how long no write had succeeded when the load ended.
    pub(super) outage_s: f64,
    /// How long the load went on after the last heal.
    pub(super) after_heal_s: f64,
    /// Whether a fifth of the operations were answered at once.
    pub(super) is_fast: bool,
    pub(super) pace: Pace,
    pub(super) files: FileActivity,
    /// The user's own, without counter-examples.
    pub(super) properties: Vec<Property>,
}

impl Outcome {
    /// The failure with this signature, even if another explains it.
    pub(super) fn find(&self, signature: &str) -> Option<&Finding> {
        self.findings.iter().chain(&self.consequences).find(|one| one.signature == signature)
    }
}

/// Makes the run, and prints its outcome as JSON.
///
/// # Errors
/// If the run cannot be made or read.
pub fn attempt(args: &AttemptArgs, reseed: Option<Reseed>) -> anyhow::Result<ExitCode> {
    child::reply(judge(args, reseed))
}

fn judge(args: &AttemptArgs, reseed: Option<Reseed>) -> anyhow::Result<Outcome> {
    let mut options = RunOptions {
        retention: Retention::keep_if(args.keep_data),
        flush: false,
        awaits_writes: true,
        ..child::options(&args.scenario, args.scenario.with_file_name(""), args.prepared)?
    };
    let held = options.retention.hold();
    let folder = child::record(options, reseed)?;
    let run = RunDirectory::open_lean(&folder)?;
    let files = FileActivity::read(&folder, &run)?;
    let outcome = examine(run);
    if outcome.findings.iter().any(|finding| !args.known.contains(&finding.signature)) {
        held.keep();
    }
    let folder = folder.file_name().unwrap_or_default().into();
    Ok(Outcome { folder, files, ..outcome })
}

fn examine(mut run: RunDirectory) -> Outcome {
    let end_s = run.scenario.load.length().as_secs_f64();
    let downtime = downtime::of(&run, writes(&run));
    // A run that ended early has shown no service for the rest of its load.
    let unseen_s = end_s - run.end_s();
    let outage_s = downtime.rows().last().filter(|last| last.open_ended).map_or(0.0, gap_s) + unseen_s;
    let healed_s = events(&run, EventKind::Heal).map(|heal| heal.completed_s).fold(0.0, f64::max);
    // Dense faults and a busy machine cause shorter outages in a correct system.
    let is_long = match run.scenario.faults[..] {
        [] => downtime.rows().iter().any(|one| gap_s(one) >= MIN_PATIENCE.as_secs_f64() / 2.0),
        _ => outage_s.min(end_s - healed_s) >= MIN_PATIENCE.as_secs_f64(),
    };
    let from_s = if run.scenario.faults.is_empty() { 0.0 } else { (end_s - outage_s).max(healed_s) };
    let is_overloaded = is_long && is_starved(&run.machine, from_s..end_s);
    if !is_long || is_overloaded {
        run.scenario.pass.implied.retain(|implied| *implied != Implied::Recovered);
    }
    let assessment = assess(&run);
    let failures = Vec::from_iter(assessment.failures().filter(|found| found.kind != Kind::Unavailable));
    let [findings, consequences] = [false, true].map(|is_explained| {
        let chosen =
            failures.iter().filter(|found| found.is_consequence(&assessment.findings) == is_explained);
        Vec::from_iter(chosen.map(|found| Finding {
            signature: found.signature(),
            takes_time: matches!(found.kind, Kind::Leak | Kind::Limit),
            depends_on_load: matches!(
                found.rule,
                Rule::Property(Source::Check | Source::Log, _) | Rule::Property(_, Modality::Eventually)
            ),
            is_anomaly: matches!(found.rule, Rule::Check(_)),
            text: found.headline(),
            is_late: matches!(found.kind, Kind::Diverged | Kind::NotRecovered) && found.cause.is_none(),
            fault: found.fault,
        }))
    });
    let fast = run.rows().iter().filter(|operation| operation.latency_ns().is_some_and(|ns| ns < FAST_NS));
    let commands = run.properties.executions.iter().filter(|one| one.source == Source::Command);
    let mut outcome = Outcome {
        findings,
        consequences,
        added_bytes: added_bytes(&run),
        operations: assessment.total.offered + commands.count() as u64,
        properties: run.properties.all.iter().map(|one| Property { detail: None, ..one.clone() }).collect(),
        outage_s,
        after_heal_s: end_s - healed_s,
        is_fast: 5 * fast.count() as u64 > assessment.total.offered,
        pace: pace(&run),
        sustained: sustained(&run),
        growth: Growth::of(&run),
        ..Outcome::default()
    };
    let injected: BTreeMap<_, _> =
        events(&run, EventKind::Fault).filter_map(|event| Some((event.fault?, event.invoked_s))).collect();
    for (index, fault) in
        run.scenario.faults.iter().enumerate().filter(|(index, _)| injected.contains_key(index))
    {
        let kind = &fault.kind;
        match assessment
            .findings
            .iter()
            .find(|one| one.kind == Kind::IneffectiveFault && one.fault == Some(index))
        {
            Some(doubt) => outcome.doubtful.push((kind.name().to_owned(), doubt.text.clone())),
            None if is_after_commands(&run, index) => {
                outcome
                    .doubtful
                    .push((kind.name().to_owned(), "the test commands had already ended".to_owned()));
            }
            None => {
                let hit = events(&run, EventKind::Fault).filter(|event| event.fault == Some(index));
                let members = match fault.target.members() {
                    [] => hit.map(|event| run.evidence.name(event.node)).collect(),
                    named => named.iter().map(ToString::to_string).collect(),
                };
                outcome.effective.push(Hit { kind: kind.name().to_owned(), members });
            }
        }
    }
    outcome.injected_s = injected;
    let is_untouched = outcome.effective.is_empty() && !run.scenario.faults.is_empty();
    outcome.undecided =
        undecided(&run, &assessment).or_else(|| is_untouched.then(|| "no fault took effect".to_owned()));
    if is_overloaded {
        outcome.undecided = Some("there was an outage, but this machine had no CPU time left".to_owned());
    }
    outcome
}

/// Whether tasks waited for a CPU nearly all of this time. Any system may then miss its timeouts.
pub(super) fn is_starved(machine: &[MachineSample], span_s: Range<f64>) -> bool {
    const PERCENT: f64 = 95.0;
    let samples = machine
        .iter()
        .filter(|one| one.metric == MachineMetric::CpuPressurePercent && span_s.contains(&one.from_s));
    samples.map(|one| one.value - PERCENT).sum::<f64>() > 0.0
}

/// Unlike in a single run, one fault that came too late or touched nothing is no reason.
fn undecided(run: &RunDirectory, assessment: &Assessment) -> Option<String> {
    let doubt = assessment.findings.iter().find_map(|finding| {
        if finding.excuse.is_some() && finding.kind <= Kind::Diverged {
            return Some(finding.reason());
        }
        let evidence = finding.evidence.first()?;
        match (finding.kind, &finding.rule) {
            (Kind::Undecided, Rule::Check(check)) => Some(format!("check {}: {evidence}", check.name())),
            (_, Rule::Property(..)) if !finding.is_failure() => Some(finding.reason()),
            (Kind::Incomplete, _) => Some(evidence.clone()),
            (_, Rule::Restarts | Rule::Serves) if finding.excuse.is_some() => Some(evidence.clone()),
            _ => None,
        }
    });
    let is_idle = !run.scenario.runs_commands() && acknowledged_s(run).next().is_none();
    // The scenario may have turned off the limit on missing history.
    doubt.or_else(|| run.history_flaw.clone()).or_else(|| is_idle.then(|| "no write succeeded".to_owned()))
}

/// Whether the workload is commands, and none ran during or soon after this fault.
fn is_after_commands(run: &RunDirectory, fault: usize) -> bool {
    let load = run
        .properties
        .executions
        .iter()
        .filter(|one| one.source == Source::Command && one.from_s < run.end_s());
    let last_s = load.map(|one| one.to_s).fold(0.0, f64::max);
    run.scenario.runs_commands()
        && events(run, EventKind::Fault).any(|event| event.fault == Some(fault) && event.invoked_s > last_s)
}

fn events(run: &RunDirectory, kind: EventKind) -> impl Iterator<Item = &Event> {
    run.events.iter().filter(move |event| event.event == kind)
}

/// The writes; or the reads, if the load only reads.
fn writes(run: &RunDirectory) -> impl Iterator<Item = Operation> {
    let is_write = run.scenario.load.writes();
    run.rows().iter().filter(move |operation| is_write(operation.kind))
}

fn added_bytes(run: &RunDirectory) -> f64 {
    let resources = run.resources();
    let series =
        |node| [NodeResource::Memory, NodeResource::Disk].map(|resource| resources.series(node, resource));
    let rise = |series: Vec<(f64, f64)>| series.iter().map(|point| point.1 - series[0].1).fold(0.0, f64::max);
    resources.node_ids().into_iter().flat_map(series).map(rise).sum()
}

fn sustained(run: &RunDirectory) -> f64 {
    let load = &run.scenario.load;
    let end_s = super::pace::warmup(load).as_secs_f64();
    let is_prompt = |operation: &Operation| {
        operation.outcome == OutcomeKind::Ok
            && operation.latency_ns() < Some(load.timeout.as_nanos() as u64 / 2)
    };
    // The first fault would delay the last ones.
    let due = run.rows().due_between(0.45 * end_s, 0.9 * end_s);
    due.iter().filter(is_prompt).count() as f64 / due.iter().count().max(1) as f64
}

/// When they succeeded.
fn acknowledged_s(run: &RunDirectory) -> impl Iterator<Item = f64> {
    writes(run).filter(|write| write.outcome == OutcomeKind::Ok).filter_map(|write| write.done_s())
}

/// The upper bound of a downtime, as far as it was seen.
fn gap_s(downtime: Stretch) -> f64 {
    downtime.next_answer_s - downtime.last_answer_s
}

fn pace(run: &RunDirectory) -> Pace {
    let mut pace = Pace::default();
    if run.manifest.complete && !run.scenario.runs_commands() {
        pace.first_write_s = acknowledged_s(run).fold(2.0 * run.end_s(), f64::min);
    }
    let is_project = Inventory::new(&run.scenario.cluster).has_project();
    for (index, fault) in run.scenario.faults.iter().enumerate() {
        let last = |kind| events(run, kind).filter(|event| event.fault == Some(index)).last();
        let (Some(injected), Some(healed)) = (last(EventKind::Fault), last(EventKind::Heal)) else {
            continue;
        };
        let kind = &fault.kind;
        // The services of a project differ too much for one figure.
        if is_project {
            let planned_s = fault.heal.unwrap_or_default().as_secs_f64();
            pace.note_overhead(fault, healed.completed_s - injected.invoked_s - planned_s);
        }
        let is_crash = kind.process_state() == ProcessState::Killed;
        pace.restarts.extend(is_crash.then_some(healed.completed_s - healed.invoked_s));
        let (from_s, ends): (_, Vec<_>) = match fault.target {
            Target::All if is_crash && !run.scenario.runs_commands() => {
                (healed.completed_s, acknowledged_s(run).collect())
            }
            Target::Leader if kind.ends_tenure() => (
                injected.completed_s,
                events(run, EventKind::Leader).map(|event| event.completed_s).collect(),
            ),
            _ => continue,
        };
        // Without a recovery, the time until the end of the load is a lower bound.
        let until_s = ends
            .into_iter()
            .filter(|at_s| *at_s > from_s)
            .fold(run.scenario.load.length().as_secs_f64(), f64::min);
        let is_disturbed =
            events(run, EventKind::Fault).any(|other| other.invoked_s > from_s && other.invoked_s < until_s);
        pace.elections.extend((until_s > from_s && !is_disturbed).then_some(until_s - from_s));
    }
    pace
}
