//! The run directory, as types that are indexed once.

mod answer;
mod behind;
mod call;
mod errors;
pub mod escape;
mod exchange;
pub mod exits;

/// Tables with a faster hash function than the standard one. The checks look up every operation many times.
pub mod hash {
    /// With the hasher of this module.
    pub type HashMap<K, V> = std::collections::HashMap<K, V, foldhash::fast::RandomState>;
    /// With the hasher of this module.
    pub type HashSet<T> = std::collections::HashSet<T, foldhash::fast::RandomState>;
}
mod history;
mod listings;
mod log;
mod long;
pub mod message;
mod migrate;
mod original;
pub mod parallel;
mod phases;
mod quotes;
mod reading;
mod sample;
mod sort;
pub mod standard;

pub mod totals;
pub mod unusual;
mod words;

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::{
    Event, MachineSample, Manifest, NodeSample, Readback, RecordError, STAGES, StageSample,
    calls::RecordedCalls,
    evidence::Evidence,
    excused::Excused,
    file,
    interruption::{Cause, Interruption},
    limit::{Recordings, Stalls},
    problems::NodeProblem,
    properties::Properties,
    resources::{self, ResourceSample, Resources},
    statuses::{self, StatusCount},
    table::{Storage, Table},
    tasks::{self, TaskCount},
    traffic::{self, Traffic},
    transitions::{self, Transition},
    trials::{TrialRecord, Unsteady},
    untrusted,
};
use loadgen_scenario::Scenario;
use reading::Keep;

pub use answer::{Observed, Reply};
pub use call::Call;
pub use errors::{ErrorCount, ErrorSeries};
pub use exchange::{Exchange, Exchanges};

pub use crate::Operation;
pub use history::{History, HistoryError};
pub use listings::{Line, Listing, Listings};
pub use log::{LogTail, NodeLog};
pub use migrate::Unrecorded;
pub use original::OriginalSummary;
pub use phases::Phases;
pub use quotes::{LogLine, is_around, logs_around, timed_lines};
pub use sample::Sample;

/// Maximum size of a scenario, bytes. It is a page of text.
const MAX_SCENARIO: u64 = 2 * loadgen_scenario::ScenarioText::MAX_BYTES;

/// A run directory that cannot be evaluated.
#[derive(Debug, thiserror::Error)]
pub enum RunDirectoryError {
    /// The path is not a run directory at all.
    #[error("{path} is not a run directory: {file} is missing")]
    NotARun {
        /// What was given.
        path: PathBuf,
        /// The file that every run directory has.
        file: &'static str,
    },
    /// The run was killed, or failed, before it recorded a load.
    #[error(
        "{path}: {} is missing: the run did not finish. It was killed, or could not start; see the logs in nodes/",
        file::MANIFEST
    )]
    Unfinished {
        /// What was given.
        path: PathBuf,
    },
    /// The run has not ended yet.
    #[error("{path} is still being written: wait until the run has ended")]
    StillRunning {
        /// What was given.
        path: PathBuf,
    },
    /// One of its files cannot be read or is invalid.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The scenario cannot be read. The reason contains the file and the line.
    #[error("{0}")]
    Scenario(String),
    /// The history contradicts itself.
    #[error("{path}: {source}")]
    History {
        /// The history file.
        path: PathBuf,
        /// What is wrong with it.
        source: HistoryError,
    },
}

/// Everything one run recorded.
#[derive(Debug, Clone)]
pub struct RunDirectory {
    /// What was to happen.
    pub scenario: Scenario,
    /// The text of the scenario in the directory, for people.
    pub scenario_text: String,
    /// The manifest, which describes the run.
    pub manifest: Manifest,
    /// All operations with their requests and answers.
    pub history: History,
    /// Faults, healings and leaders, in order of completion.
    pub events: Vec<Event>,
    /// The measurements of each node, one per second; may be empty.
    pub nodes: Vec<NodeSample>,
    /// How long writes spent in each stage on each node; empty if the nodes have not reported it.
    pub stages: Vec<StageSample>,
    /// What the run measured of its machine; empty if time was simulated.
    pub machine: Vec<MachineSample>,
    /// The final directory of every node; `None` if the run ended before it was read.
    pub readback: Option<Readback>,
    /// What is missing in the history, in words; `None` if it is complete.
    pub history_flaw: Option<String>,
    /// The logs that the manifest lists, by node.
    pub logs: BTreeMap<u64, NodeLog>,
    /// What the nodes logged around faults and about snapshots, in order of time.
    pub quotes: Vec<LogLine>,
    /// What each fault did.
    pub evidence: Evidence,
    /// The folders with data and sources that are there, relative to the run directory.
    pub kept: Vec<String>,
    /// The open files and disk use of the nodes.
    pub resources: Vec<ResourceSample>,
    /// The nodes that crashed, or were not back after the last heal.
    pub problems: Vec<NodeProblem>,
    /// The start and the trials, if faults have waited for the steady state.
    pub trials: Vec<TrialRecord>,
    /// What did not work after the last of them.
    pub unsteady: Vec<Unsteady>,
    /// The exits and errors for which there was an excuse.
    pub excused: Vec<Excused>,
    /// Why members exited, as far as their logs say.
    pub exits: BTreeMap<u64, exits::Exit>,
    /// The HTTP responses by operation and status.
    pub statuses: Vec<StatusCount>,
    /// The phases and bytes of HTTP requests.
    pub traffic: Traffic,
    /// Each flow as one operation. Its steps are in the history.
    pub flows: Arc<Table<Operation>>,
    /// The same with their time on the clock, if that was recorded.
    pub flow_durations: Arc<Table<Operation>>,
    /// What became of the user's own rules and commands.
    pub properties: Properties,
    /// The calls between members, if they were observed.
    pub calls: RecordedCalls,
    /// When nodes stopped answering or lost their leader, in order of time.
    pub transitions: Vec<Transition>,
    /// How many seals each node completed.
    pub tasks: Vec<TaskCount>,
    /// What the run would record today, but did not.
    pub not_recorded: Vec<Unrecorded>,
    /// The summary that another version of the program wrote about the run.
    pub original: Option<OriginalSummary>,
    /// The control without faults, or why it could not be made; `None` if none was asked for.
    pub control: Option<Result<Arc<Self>, String>>,
}

impl RunDirectory {
    /// Reads the run directory at `path`.
    ///
    /// `nodes.csv`, `machine.csv`, `stages.csv` and `readback.bin` may be missing: the figures and checks that need them
    /// say so. A run that was killed is read as far as it got. One of an earlier release is migrated, in memory.
    ///
    /// # Errors
    /// When `path` is no run directory, or one of its files is damaged.
    pub fn open(path: &Path) -> Result<Self, RunDirectoryError> {
        Self::open_keeping(path, |_, _| Keep::Everything)?.with_control(path)
    }

    /// The same, but without what an evaluation does not need. The operations of a long run without history checks are in
    /// a temporary file, and only [`Self::rows`] and its siblings have them.
    ///
    /// # Errors
    /// As for [`Self::open`].
    pub fn open_lean(path: &Path) -> Result<Self, RunDirectoryError> {
        Self::open_lean_alone(path)?.with_control(path)
    }

    fn with_control(mut self, path: &Path) -> Result<Self, RunDirectoryError> {
        let folder = path.join(file::CONTROL);
        self.control = if is_there(&folder) {
            let control = Self::open_lean_alone(&folder).map(Arc::new);
            Some(control.map_err(|error| format!("its control without faults cannot be read: {error}")))
        } else {
            if_present(&path.join(file::CONTROL_ERROR), |path| untrusted::read_text(path, 1 << 20))?.map(Err)
        };
        Ok(self)
    }

    fn open_lean_alone(path: &Path) -> Result<Self, RunDirectoryError> {
        Self::open_keeping(path, |scenario, manifest| match scenario.checks_history() {
            true => Keep::Everything,
            false => Keep::Operations(Storage::for_run(path, scenario, manifest)),
        })
    }

    /// Reads what a run in progress has recorded so far. It is only good for a guess at the verdict.
    ///
    /// # Errors
    /// If a file is missing, or is just being written.
    pub fn peek(path: &Path) -> Result<Self, RunDirectoryError> {
        Self::read_records(path, load_scenario(&path.join(file::SCENARIO))?.0, &Keep::Everything)
    }

    /// Opens a run of any length as if it were long.
    ///
    /// # Errors
    /// As for [`Self::open`].
    pub fn open_as_long(path: &Path) -> Result<Self, RunDirectoryError> {
        Self::open_keeping(path, |_, _| Keep::Operations(Storage::Disk(path.to_owned())))?.with_control(path)
    }

    fn open_keeping(
        path: &Path,
        keep: impl FnOnce(&Scenario, &Manifest) -> Keep,
    ) -> Result<Self, RunDirectoryError> {
        let has = |name: &str| is_there(&path.join(name));
        let mut required = [file::SCENARIO, file::MANIFEST, file::HISTORY, file::EVENTS].into_iter();
        if let Some(file) = required.find(|name| !has(name)) {
            let path = path.to_owned();
            if crate::is_running(&path) {
                return Err(RunDirectoryError::StillRunning { path });
            }
            if file != file::MANIFEST {
                return Err(RunDirectoryError::NotARun { path, file });
            }
            if !has(file::UNFINISHED) {
                return Err(RunDirectoryError::Unfinished { path });
            }
        }
        // The scenario of a newer run may be unreadable too, but its manifest says why.
        let manifest = read_manifest(path)?;
        let (scenario, scenario_text) = load_scenario(&path.join(file::SCENARIO))?;
        let keep = keep(&scenario, &manifest);
        let mut run = Self::read_records(path, scenario, &keep)?;
        run.scenario_text = scenario_text;
        run.exits = exits::read(path, &run, |log, _| exits::recorded(path, log));
        run.original = OriginalSummary::read(path, &run.manifest);
        migrate::migrate(path, &mut run);
        Ok(run)
    }

    /// Reads everything except the scenario.
    fn read_records(path: &Path, scenario: Scenario, keep: &Keep) -> Result<Self, RunDirectoryError> {
        let is_finished = is_there(&path.join(file::MANIFEST));
        let manifest = read_manifest(path)?;
        let events = if_present(&path.join(file::EVENTS), crate::read_events)?.unwrap_or_default();
        let machine = if_present(&path.join(file::MACHINE), crate::read_machine_samples)?.unwrap_or_default();
        let nodes = if_present(&path.join(file::NODES), crate::read_node_samples)?.unwrap_or_default();
        let stages = if_present(&path.join(file::STAGES), crate::read_stage_samples)?.unwrap_or_default();
        let readback = if_present(&path.join(file::READBACK), Readback::read)?;

        let names = scenario.operation_names();
        let (mut history, history_flaw) = if is_finished {
            let (history, counted) =
                reading::read(&path.join(file::HISTORY), manifest.clock_error_s.unwrap_or(0.0), keep, names)?;
            (history, history::flaw(&counted, &manifest).filter(|_| !scenario.runs_commands()))
        } else {
            (
                reading::read_unfinished(path, manifest.generators, keep, names)?,
                Some("the last records were not written".to_owned()),
            )
        };
        if_present(&path.join(file::FINAL_READS), |path| history.exchanges.standard.read_final(path, names))?;
        let storage = if let Keep::Operations(storage) = keep { storage } else { &Storage::Memory };
        let mut evidence = Evidence::read(path)?;
        evidence.labels = scenario.cluster.node_labels();
        let logs = log::read_all(path, &manifest);
        let quotes = quotes::read(path, &manifest, &events);
        let (statuses, traffic) = (statuses::read(path)?, traffic::read(path)?);
        let mut properties = Properties::read(path)?;
        properties.all.extend(traffic::doubts(&traffic, &statuses));
        Ok(Self {
            logs,
            quotes,
            history_flaw,
            stages,
            machine,
            evidence,
            kept: kept(path),
            resources: resources::read(path)?,
            statuses,
            traffic,
            flows: traffic::read_flows(&path.join(file::FLOWS), &scenario, storage)?.into(),
            flow_durations: traffic::read_flows(&path.join(file::FLOW_DURATIONS), &scenario, storage)?.into(),
            properties,
            calls: RecordedCalls::read(path)?,
            transitions: transitions::read(path)?,
            tasks: tasks::read(path)?,
            problems: NodeProblem::read(path)?,
            trials: TrialRecord::read(path)?,
            unsteady: Unsteady::read(path)?,
            excused: Excused::read(path)?,
            ..Self::from_parts(scenario, manifest, history, events, nodes, readback)
        })
    }

    /// Combines the parts of a run, as if it had been read.
    pub fn from_parts(
        scenario: Scenario,
        manifest: Manifest,
        history: History,
        mut events: Vec<Event>,
        nodes: Vec<NodeSample>,
        readback: Option<Readback>,
    ) -> Self {
        events.sort_by(|a, b| a.completed_s.total_cmp(&b.completed_s));
        Self {
            scenario,
            scenario_text: String::new(),
            manifest,
            history,
            events,
            nodes,
            stages: Vec::new(),
            machine: Vec::new(),
            readback,
            history_flaw: None,
            logs: BTreeMap::new(),
            quotes: Vec::new(),
            evidence: Evidence::default(),
            kept: Vec::new(),
            resources: Vec::new(),
            problems: Vec::new(),
            trials: Vec::new(),
            unsteady: Vec::new(),
            excused: Vec::new(),
            exits: BTreeMap::new(),
            statuses: Vec::new(),
            traffic: Traffic::default(),
            flows: Table::new(&Storage::Memory).into(),
            flow_durations: Table::new(&Storage::Memory).into(),
            properties: Properties::default(),
            calls: RecordedCalls::default(),
            transitions: Vec::new(),
            tasks: Vec::new(),
            not_recorded: Vec::new(),
            original: None,
            control: None,
        }
    }

    /// The operations of the load, in order of their due times, without those that prepare the run.
    pub fn load(&self) -> &[Operation] {
        assert!(self.history.spilled.is_none(), "only `rows` has the operations of a long run");
        let all = &self.history.operations;
        &all[all.partition_point(Operation::is_setup)..]
    }

    /// The same, as an iterator.
    pub fn measured(&self) -> impl Iterator<Item = &Operation> + Clone {
        self.load().iter()
    }

    /// Those of them that were due outside of warm-up.
    pub fn after_warmup(&self) -> impl Iterator<Item = &Operation> + Clone {
        let phases = self.phases();
        self.measured().filter(move |o| !phases.is_warmup(o.due_s()))
    }

    /// The stages, with their beginnings and ends.
    pub fn phases(&self) -> Phases {
        Phases::of(&self.scenario.load.stages)
    }

    /// The corners of the scheduled rate of requests up to `end_s`. It is 0 if responses decide it.
    pub fn request_rate_corners(&self, end_s: f64) -> Vec<(f64, f64)> {
        let load = &self.scenario.load;
        let each =
            if load.flows.values().any(|flow| flow.varies) { 0.0 } else { load.requests_per_arrival() };
        self.phases().rate_corners(end_s).into_iter().map(|(at_s, rate)| (at_s, rate * each)).collect()
    }

    /// When the load ended, s: with the last stage or, if the run was ended early, with the last operation that was
    /// due. There were no
    /// requests after that, so a lack of answers is not an outage.
    pub fn end_s(&self) -> f64 {
        let planned_s = self.phases().end_s();
        match self.manifest.interrupted {
            None => planned_s,
            Some(_) if self.scenario.runs_commands() => {
                self.properties.executions.iter().map(|one| one.to_s).fold(0.0, f64::max).min(planned_s)
            }
            Some(_) => self.rows().last().map_or(0.0, |last| last.due_s()).min(planned_s),
        }
    }

    /// Whether the run did not record this, so that having none of it says nothing.
    pub fn lacks(&self, what: Unrecorded) -> bool {
        self.not_recorded.contains(&what)
    }

    /// The name of a member's Compose service, or else `n1`.
    pub fn service_name(&self, id: u64) -> String {
        self.scenario.cluster.service_of(id).map_or_else(|| self.member_name(id), str::to_owned)
    }

    /// What sentences, tables and plots call a member.
    pub fn label(&self, id: u64) -> String {
        self.evidence.labels.get(&id).cloned().unwrap_or_else(|| self.member_name(id))
    }

    /// What stored fields call it: `n1`, or the name of a service that is no node.
    pub fn member_name(&self, id: u64) -> String {
        let mut own = self.manifest.interruptions.iter().filter(|one| one.member == Some(id));
        own.find_map(|one| one.service.clone()).unwrap_or_else(|| self.evidence.name(id))
    }

    /// What it has recorded, without the operations.
    pub fn recordings(&self) -> Recordings<'_> {
        let Self { scenario, manifest, machine, nodes, events, .. } = self;
        Recordings { scenario, manifest, machine, nodes, events, end_s: self.end_s() }
    }

    /// The times in which the machine itself stalled.
    pub fn stalls(&self) -> Stalls {
        let find = || Stalls::of(self.recordings(), self.rows());
        self.history.spilled.as_ref().map_or_else(find, |spilled| spilled.stalls.get_or_init(find).clone())
    }

    /// What the nodes have used.
    pub fn resources(&self) -> Resources<'_> {
        Resources {
            load: &self.scenario.load,
            nodes: &self.nodes,
            samples: &self.resources,
            events: &self.events,
        }
    }

    /// The stages of a write that nodes have reported, in their order. Unknown ones come last.
    pub fn stage_names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = Vec::new();
        for sample in &self.stages {
            if !names.contains(&sample.stage.as_str()) {
                names.push(&sample.stage);
            }
        }
        // The sort is stable, so unknown stages keep their order.
        names.sort_by_key(|name| STAGES.iter().position(|known| known == name).unwrap_or(STAGES.len()));
        names
    }

    /// The measurements of a stage that writes went through, by node.
    pub fn of_stage(&self, stage: &str) -> Vec<&StageSample> {
        let told = self.stages.iter().filter(|sample| sample.stage == stage && sample.count > 0);
        let mut told: Vec<&StageSample> = told.collect();
        told.sort_by_key(|sample| sample.node);
        told
    }

    /// How many log entries each node lacked compared with the furthest one, for each of the samples in `nodes`.
    pub fn entries_behind(&self) -> Vec<u64> {
        behind::entries_behind(&self.nodes)
    }

    /// The numbers of all nodes, sorted.
    pub fn node_ids(&self) -> Vec<u64> {
        let mut ids: Vec<u64> = self.manifest.nodes.iter().map(|n| n.id).collect();
        ids.sort_unstable();
        ids.dedup();
        ids
    }
}

fn kept(run: &Path) -> Vec<String> {
    let data = (1..=crate::MAX_NODES).map(|node| format!("nodes/n{node}/data"));
    data.chain([file::SOURCES.to_owned()]).filter(|path| run.join(path).is_dir()).collect()
}

fn read_manifest(run: &Path) -> Result<Manifest, RecordError> {
    let finished = run.join(file::MANIFEST);
    if is_there(&finished) {
        return Manifest::read(&finished);
    }
    // A run that was killed could not record why.
    let mut manifest = Manifest::read(&run.join(file::UNFINISHED))?;
    manifest
        .interruptions
        .extend(manifest.interrupted.iter().map(|why| Interruption::new(Cause::Unknown, why)));
    Ok(manifest)
}

fn if_present<T>(
    path: &Path,
    read: impl FnOnce(&Path) -> Result<T, RecordError>,
) -> Result<Option<T>, RunDirectoryError> {
    if is_there(path) { Ok(Some(read(path)?)) } else { Ok(None) }
}

/// Whether anything has this name, even a broken link.
fn is_there(path: &Path) -> bool {
    !path.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// Reads and validates the scenario. Also returns its text.
pub fn load_scenario(path: &Path) -> Result<(Scenario, String), RunDirectoryError> {
    let text = untrusted::read_text(path, MAX_SCENARIO)?;
    let name = path.display().to_string();
    let scenario = Scenario::parse(&text, &name).map_err(|e| RunDirectoryError::Scenario(e.to_string()))?;
    Ok((scenario, text))
}

/// Copies a made-up value. `evaluation-synthetic` uses this crate as a library, so unit tests see its types as foreign.
#[cfg(test)]
fn copied<T: serde::de::DeserializeOwned>(value: impl serde::Serialize) -> T {
    serde_json::from_value(serde_json::to_value(value).unwrap()).unwrap()
}
