//! The run directory.

use std::{collections::BTreeMap, mem::take, path::Path};

use evaluation_run::{
    Exchanges, HistoryError, Line, Listing, LogLine, NodeLog, Phases, RunDirectoryError, Sample,
};
use loadgen::{
    compat::convert::{OperationNames, Released, convert, regrouped, released},
    limit::Stalls,
    record::{
        Event, HistoryRecord, MachineSample, Manifest, NodeSample, Operation, Readback, STAGES, StageSample,
    },
    scenario::{OperationKind, OutcomeKind, Scenario},
};
use veil_types::ImageId;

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
}

impl Released for RunDirectory {
    type Inner = evaluation_run::RunDirectory;

    fn from_inner(mut inner: Self::Inner) -> Self {
        let scenario: Scenario = released(inner.scenario.clone());
        let all = inner.scenario.operation_names();
        let grouped = scenario.names();
        let operations = inner.history.operations.iter_mut().map(|operation| &mut operation.kind);
        for id in operations.chain(inner.history.errors.iter_mut().map(|error| &mut error.operation)) {
            *id = regrouped(*id, all, grouped);
        }
        let mut run = Self {
            scenario,
            manifest: inner.manifest.clone(),
            history: released(take(&mut inner.history)),
            scenario_text: take(&mut inner.scenario_text),
            events: take(&mut inner.events),
            nodes: take(&mut inner.nodes),
            stages: take(&mut inner.stages),
            machine: take(&mut inner.machine),
            readback: take(&mut inner.readback),
            history_flaw: take(&mut inner.history_flaw),
            logs: take(&mut inner.logs),
            quotes: take(&mut inner.quotes),
        };
        run.history.listings.newer = Newer(Some(Box::new(inner)));
        run
    }

    fn to_inner_with(&self, _: OperationNames) -> Self::Inner {
        let scenario = self.scenario.to_inner();
        let newer = self.history.listings.newer.0.as_deref().cloned().unwrap_or_else(|| {
            Self::Inner::from_parts(
                scenario.clone(),
                self.manifest.clone(),
                Default::default(),
                Vec::new(),
                Vec::new(),
                None,
            )
        });
        Self::Inner {
            scenario,
            manifest: self.manifest.clone(),
            history: self.history.to_inner_with(self.names()),
            scenario_text: self.scenario_text.clone(),
            events: self.events.clone(),
            nodes: self.nodes.clone(),
            stages: self.stages.clone(),
            machine: self.machine.clone(),
            readback: self.readback.clone(),
            history_flaw: self.history_flaw.clone(),
            logs: self.logs.clone(),
            quotes: self.quotes.clone(),
            ..newer
        }
    }

    fn names(&self) -> OperationNames {
        self.scenario.names()
    }
}

impl RunDirectory {
    /// Reads the run directory at `path`.
    ///
    /// `nodes.csv`, `machine.csv`, `stages.csv` and `readback.bin` may be missing: the figures and checks that need them
    /// say so. A run that was killed is read as far as it got.
    ///
    /// # Errors
    /// When `path` is no run directory, or one of its files is damaged.
    pub fn open(path: &Path) -> Result<Self, RunDirectoryError> {
        evaluation_run::RunDirectory::open(path).map(released)
    }

    /// Combines the parts of a run, as if it had been read.
    pub fn from_parts(
        scenario: Scenario,
        manifest: Manifest,
        history: History,
        events: Vec<Event>,
        nodes: Vec<NodeSample>,
        readback: Option<Readback>,
    ) -> Self {
        let inner = evaluation_run::RunDirectory::from_parts(
            scenario.to_inner(),
            manifest,
            Default::default(),
            events,
            nodes,
            readback,
        );
        Self { scenario, history, ..released(inner) }
    }

    /// The times in which the machine itself stalled.
    pub fn stalls(&self) -> Stalls {
        released(self.to_inner().stalls())
    }

    /// How many log entries each node lacked compared with the furthest one, for each of the samples in `nodes`.
    pub fn entries_behind(&self) -> Vec<u64> {
        self.to_inner().entries_behind()
    }

    /// The operations of the load, in order of their due times, without those that prepare the run.
    pub fn load(&self) -> &[Operation] {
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

    /// When the load ended, s: with the last stage or, if the run was ended early, with the last operation that was
    /// due. There were no
    /// requests after that, so a lack of answers is not an outage.
    pub fn end_s(&self) -> f64 {
        let planned_s = self.phases().end_s();
        match self.manifest.interrupted {
            None => planned_s,
            Some(_) => self.load().last().map_or(0.0, |last| last.due_s()).min(planned_s),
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

    /// The numbers of all nodes, sorted.
    pub fn node_ids(&self) -> Vec<u64> {
        let mut ids: Vec<u64> = self.manifest.nodes.iter().map(|n| n.id).collect();
        ids.sort_unstable();
        ids.dedup();
        ids
    }
}

/// The history of a run.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct History {
    /// Every operation, in order of due time.
    pub operations: Vec<Operation>,
    /// The requests and answers, for the checkers. Answered listings of images are separate.
    #[doc(hidden)]
    pub exchanges: Exchanges,
    /// Answered listings of images.
    pub listings: Listings,
    /// Why operations were not answered, the most frequent error first.
    pub errors: Vec<ErrorCount>,
}

convert!(History = evaluation_run::History { exchanges; operations, listings, errors } + { spilled: None, error_series: Default::default() });

impl History {
    /// Joins the records of a history.
    ///
    /// # Errors
    /// When they contradict one another.
    pub fn join(records: impl IntoIterator<Item = HistoryRecord>) -> Result<Self, HistoryError> {
        evaluation_run::History::join(records.into_iter().map(|one| one.to_inner())).map(released)
    }
}

/// The operations of one kind that ended with the same error.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct ErrorCount {
    /// The kind of the operations.
    pub operation: OperationKind,
    /// How they ended.
    pub outcome: OutcomeKind,
    /// The error, without the nodes, times and numbers in which they differ.
    pub message: String,
    /// One of the errors, word for word.
    pub example: String,
    /// How many there were.
    pub count: u64,
    /// When the first of them ended, s.
    pub first_s: f64,
    /// When the last of them ended, s.
    pub last_s: f64,
}

convert!(ErrorCount = evaluation_run::ErrorCount {
    outcome, message, example, count, first_s, last_s; operation
});

/// All answered listings of a history, or a sample of them.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Listings {
    /// All users who have requested one.
    pub users: Vec<String>,
    /// All images in them.
    pub images: Vec<ImageId>,
    /// The listings, in order of their answers.
    pub all: Vec<Listing>,
    rest: evaluation_run::Listings,
    newer: Newer,
    /// The ones that were kept.
    pub sample: Sample,
}

/// The recordings for which [`RunDirectory`] has no field. [`Listings`] is its only part that has room for them.
#[derive(Debug, Clone, Default)]
struct Newer(Option<Box<evaluation_run::RunDirectory>>);

impl PartialEq for Newer {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Released for Listings {
    type Inner = evaluation_run::Listings;

    fn from_inner(mut rest: Self::Inner) -> Self {
        Self {
            users: take(&mut rest.users),
            images: take(&mut rest.images),
            all: take(&mut rest.all),
            sample: rest.sample,
            rest,
            newer: Newer(None),
        }
    }

    fn to_inner_with(&self, _: OperationNames) -> Self::Inner {
        let mut inner = self.rest.clone();
        inner.users.clone_from(&self.users);
        inner.images.clone_from(&self.images);
        inner.all.clone_from(&self.all);
        inner.sample = self.sample;
        inner
    }
}

impl Listings {
    /// What a listing named.
    pub fn lines(&self, listing: &Listing) -> &[Line] {
        self.rest.lines(listing)
    }
}
