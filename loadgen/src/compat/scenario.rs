//! Scenarios, with their loads and limits.

use std::{collections::BTreeMap, path::Path, time::Duration};

use loadgen_scenario::{
    Arrival, Comparison, Coordinator, Custom, Database, Distance, Driver, FailoverFigure, HistoryCheck, Host,
    Images, Implied, LimitError, NodeLimits, NodePrograms, OperationKind, Origin, OutcomeKind, Policy,
    ScenarioChange, ScenarioError, SlowDisk, SplitError, Stage, System, Window, legacy,
};
use loadgen_veil::settings;
use veil_config::CoordinatorConfig;
use veil_election::balance::PolicyName;
use veil_types::text::folded;

use super::{
    convert::{OperationNames, Released, convert, regrouped, released},
    fault::{Chaos, Fault},
};

/// A complete scenario. Defaults are filled in, and every value has been checked.
#[derive(Debug, Clone, PartialEq)]
pub struct Scenario {
    /// The seed of arrival times, users, operations and random targets.
    pub seed: u64,
    /// The cluster to start.
    pub cluster: Cluster,
    /// The load, and its operations.
    pub load: Load,
    /// The faults, sorted by time. `fault[0]` in a limit is the first one here.
    pub faults: Vec<Fault>,
    /// How to draw `faults` at random; see [`Scenario::settle`].
    pub chaos: Option<Chaos>,
    /// The criteria for a pass.
    pub pass: Pass,
}

impl Released for Scenario {
    type Inner = loadgen_scenario::Scenario;

    /// There are only placeholders for 20 named requests, so the rarest of more are reported together.
    fn from_inner(mut inner: Self::Inner) -> Self {
        let all = inner.operation_names();
        if let Some(named) = inner.cluster.custom.as_mut().and_then(|custom| custom.client.named.as_mut()) {
            let limited = inner.pass.limits.iter().filter_map(|limit| limit.operation);
            legacy::group_rarest(named, &Vec::from_iter(limited.map(|id| folded(all.of(id)))));
        }
        let grouped = inner.operation_names();
        for (id, weight) in std::mem::take(&mut inner.load.mix) {
            let sum = inner.load.mix.entry(regrouped(id, all, grouped)).or_default();
            *sum = weight.max(sum.saturating_add(weight).min(1_000_000));
        }
        for limit in &mut inner.pass.limits {
            limit.operation = limit.operation.map(|id| regrouped(id, all, grouped));
        }
        Self {
            seed: inner.seed,
            cluster: Released::from_inner(inner.cluster),
            load: released(inner.load),
            faults: released(inner.faults),
            chaos: released(inner.chaos),
            pass: released(inner.pass),
        }
    }

    fn to_inner_with(&self, _: OperationNames) -> Self::Inner {
        Self::Inner {
            seed: self.seed,
            cluster: self.cluster.to_inner(),
            load: loadgen_scenario::Load {
                flows: self.cluster.custom.as_ref().map(|custom| custom.flow_loads()).unwrap_or_default(),
                ..self.load.to_inner_with(self.names())
            },
            faults: self.faults.to_inner(),
            chaos: self.chaos.to_inner(),
            pass: self.pass.to_inner_with(self.names()),
        }
    }

    fn names(&self) -> OperationNames {
        self.cluster.custom.as_ref().map(|custom| custom.operation_names()).unwrap_or_default()
    }
}

impl Scenario {
    /// The highest seed. TOML has no larger whole numbers.
    pub const MAX_SEED: u64 = loadgen_scenario::Scenario::MAX_SEED;

    /// Reads the scenario file at `path`. A relative folder of images is one beside that file.
    ///
    /// # Errors
    /// If the file cannot be read, or is not a valid scenario.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        loadgen_scenario::Scenario::load(path).map(released)
    }

    /// Reads a scenario from its `text`; errors call it `file`.
    ///
    /// # Errors
    /// If the text is not a valid scenario.
    pub fn parse(text: &str, file: &str) -> Result<Self, ScenarioError> {
        loadgen_scenario::Scenario::parse(text, file).map(released)
    }

    /// Reads a scenario from its `text`, with some changes; errors call the text `file`.
    ///
    /// # Errors
    /// If the text, or the result of the changes, is not a valid scenario.
    pub fn parse_changed(text: &str, file: &str, changes: &[ScenarioChange]) -> Result<Self, ScenarioError> {
        loadgen_scenario::Scenario::parse_changed(text, file, changes).map(released)
    }

    /// Checks that every limit can be meant, that the driver supports every fault and the origin of the load, and that
    /// nothing leaves this machine unencrypted. Then draws the random parts of the fault schedule. `faults` of the result contains the complete
    /// schedule, so that writing the scenario to a file and running it repeats the same faults.
    ///
    /// # Errors
    /// If the driver cannot do what the scenario asks for. The error names the key.
    pub fn settle(self) -> Result<Self, ScenarioError> {
        self.to_inner().settle().map(released)
    }

    /// The scenario as a file that [`Scenario::parse`] reads back to an equal one. Repeated faults
    /// are written one by one.
    pub fn to_toml(&self) -> String {
        self.to_inner().to_toml()
    }
}

/// The text of a scenario that has not been parsed yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScenarioText(loadgen_scenario::ScenarioText);

impl ScenarioText {
    /// Opens a file. `-` is standard input. If there is no such file, a bare name is that of a shipped scenario.
    ///
    /// # Errors
    /// If it cannot be read, or is too large.
    pub fn open(path: &Path) -> Result<Self, ScenarioError> {
        loadgen_scenario::ScenarioText::open(path).map(Self)
    }

    /// The text itself.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Reads the scenario, with some changes.
    ///
    /// # Errors
    /// If the text, or the result of the changes, is not a valid scenario.
    pub fn scenario(&self, changes: &[ScenarioChange]) -> Result<Scenario, ScenarioError> {
        self.0.scenario(changes).map(released)
    }

    /// Reads everything that the scenario stands for, with some changes.
    ///
    /// # Errors
    /// As for [`Self::scenario`], for every combination of the values in `[matrix]`.
    pub fn experiment(&self, changes: &[ScenarioChange]) -> Result<Experiment, ScenarioError> {
        self.0.experiment(changes).map(released)
    }
}

/// One combination of the values in `[matrix]`.
#[derive(Debug, Clone, PartialEq)]
pub struct Combination {
    /// The keys of the matrix with their values in this combination, as text.
    pub settings: BTreeMap<String, String>,
    /// The scenario with these values.
    pub scenario: Scenario,
}

convert!(Combination = loadgen_scenario::Combination { settings; scenario });

/// Everything that a scenario stands for: a single run, unless it has `[matrix]` or `repeat`.
#[derive(Debug, Clone, PartialEq)]
pub struct Experiment {
    /// In the order in which the matrix lists the values. Without a matrix, there is one.
    pub combinations: Vec<Combination>,
    /// The number of runs for each combination.
    pub repeat: usize,
}

convert!(Experiment = loadgen_scenario::Experiment { repeat; combinations });

impl Experiment {
    /// The maximum number of runs.
    pub const MAX_RUNS: usize = loadgen_scenario::Experiment::MAX_RUNS;

    /// The number of runs.
    pub fn runs(&self) -> usize {
        self.to_inner().runs()
    }

    /// The scenario, if it stands for a single run.
    ///
    /// # Errors
    /// If the scenario stands for several runs.
    pub fn only(self) -> Result<Scenario, ScenarioError> {
        self.to_inner().only().map(released)
    }
}

/// The load of a scenario.
#[derive(Debug, Clone, PartialEq)]
pub struct Load {
    /// The number of simulated users.
    pub clients: u32,
    /// The number of load generators that share the users.
    pub generators: u32,
    /// Where the load generators run.
    pub from: Origin,
    /// How gaps between operations are drawn.
    pub arrival: Arrival,
    /// The maximum number of operations in flight. Beyond it, operations that are due are shed.
    pub max_in_flight: u32,
    /// When an operation without an answer is given up, counted from its due time.
    pub timeout: Duration,
    /// The stages, in order.
    pub stages: Vec<Stage>,
    /// Relative frequency of each operation, zeros included; at least one is above zero.
    pub mix: BTreeMap<OperationKind, u32>,
    /// Where the photos come from.
    pub images: Images,
    /// Whether users ask all nodes at once, instead of only the leader.
    pub multicast: bool,
}

convert!(Load = loadgen_scenario::Load {
    clients, generators, from, arrival, max_in_flight, timeout, stages, images, multicast; mix
} + { flows: BTreeMap::new(), request_ids: true, photo_size: None });

impl Load {
    /// The maximum number of load generators.
    pub const MAX_GENERATORS: u32 = loadgen_scenario::Load::MAX_GENERATORS;
    /// The maximum number of operations of a run with history checks, which keep all of them in memory.
    pub const MAX_OPERATIONS: u64 = loadgen_scenario::Load::MAX_OPERATIONS;

    /// Whether this number of generators can share the load.
    ///
    /// # Errors
    /// If one of them would have nothing to do.
    pub fn can_be_split(&self, generators: u32) -> Result<(), SplitError> {
        self.to_inner().can_be_split(generators)
    }

    /// Whether simulated users pass on images to each other, which requires peers.
    pub fn has_peers(&self) -> bool {
        self.to_inner().has_peers()
    }

    /// How long all stages last.
    pub fn length(&self) -> Duration {
        self.to_inner().length()
    }

    /// Whether an operation that is due this many nanoseconds after the start of the first stage is measured.
    /// Operations in warm-up stages and during the set-up are not.
    pub fn is_measured(&self, due_ns: i64) -> bool {
        self.to_inner().is_measured(due_ns)
    }

    /// The rate at the time `at` from the start of the first stage, operations per second; 0 after the last one.
    pub fn rate_at(&self, at: Duration) -> f64 {
        self.to_inner().rate_at(at)
    }

    /// The stage at the time `at` from the start of the first one, and how long it has lasted then; `None` if all
    /// stages are over.
    pub fn stage_at(&self, at: Duration) -> Option<(&Stage, Duration)> {
        let mut into = at;
        for stage in &self.stages {
            match into.checked_sub(stage.length) {
                None => return Some((stage, into)),
                Some(beyond) => into = beyond,
            }
        }
        None
    }
}

/// The checks and limits that a run has to pass.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Pass {
    /// Checks of the history, by name.
    pub history: Vec<HistoryCheck>,
    /// Limits on figures, such as latencies.
    pub limits: Vec<Limit>,
    /// The conditions that apply by default.
    pub implied: Vec<Implied>,
}

convert!(Pass = loadgen_scenario::Pass { history, implied; limits } + { error_tolerance: None, latency_tolerance: None });

/// One limit: `metric comparison value [@ scope, …]`.
#[derive(Debug, Clone, PartialEq)]
pub struct Limit {
    /// As written in the scenario.
    pub text: String,
    /// The measured value. A limit on a resource of the nodes has a placeholder here: only its text says what it measures.
    pub metric: Metric,
    /// How it is compared.
    pub comparison: Comparison,
    /// The bound: milliseconds for times, a plain number for counts and ratios.
    pub value: f64,
    /// Which operations count.
    pub window: Window,
}

impl Released for Limit {
    type Inner = loadgen_scenario::Limit;

    fn from_inner(inner: Self::Inner) -> Self {
        use loadgen_scenario::Metric as Inner;
        let metric = match inner.metric {
            Inner::Fault { index, figure } => Metric::Fault { index, figure },
            Inner::Faults { figure, quantile } => Metric::Faults { figure, quantile },
            Inner::Elections => Metric::Elections,
            Inner::Distinguishable => Metric::Distinguishable,
            Inner::OkRatio => Metric::OkRatio,
            Inner::Count(outcome) => Metric::Count(outcome),
            Inner::Latency { quantile } => Metric::Latency { operation: released(inner.operation), quantile },
            Inner::Resource(_) => Metric::Count(OutcomeKind::Shed),
        };
        Self {
            text: inner.text,
            metric,
            comparison: inner.comparison,
            value: inner.value,
            window: inner.window,
        }
    }

    /// What has no field here is read from the text.
    fn to_inner_with(&self, names: OperationNames) -> Self::Inner {
        let parsed = Self::Inner::parse(&self.text, usize::MAX, names).ok();
        let resource = parsed.as_ref().and_then(Self::Inner::resource);
        Self::Inner {
            text: self.text.clone(),
            metric: resource.map_or(self.metric.unrestricted(), loadgen_scenario::Metric::Resource),
            operation: match self.metric {
                Metric::Latency { operation, .. } => operation.to_inner_with(names),
                _ => parsed.and_then(|parsed| parsed.operation),
            },
            comparison: self.comparison,
            value: self.value,
            window: self.window,
            excludes_stalls: self.excludes_stalls(),
        }
    }
}

impl Limit {
    /// Parses a limit for a scenario with this number of `faults`.
    ///
    /// # Errors
    /// If the text is not a limit, or names a fault that does not exist.
    pub fn parse(text: &str, faults: usize) -> Result<Self, LimitError> {
        loadgen_scenario::Limit::parse(text, faults, OperationNames::default()).map(released)
    }

    /// Checks that the limit can be meant for this load. This is no part of [`Self::parse`], so that recorded runs with
    /// such limits can be read.
    ///
    /// # Errors
    /// If it cannot. The error has the spelling that was probably intended.
    pub fn check(&self, load: &Load) -> Result<(), LimitError> {
        self.to_inner().check(&load.to_inner(), OperationNames::default())
    }

    /// Whether it has the scope `unstalled`, which leaves out the times in which the machine itself stalled.
    pub fn excludes_stalls(&self) -> bool {
        self.text
            .split('@')
            .skip(1)
            .flat_map(|scopes| scopes.split(','))
            .any(|scope| folded(scope) == "unstalled")
    }

    /// Whether it can be judged without knowing what faults did to the service, in a scenario with this number of `faults`.
    pub fn is_about_load(&self, faults: usize) -> bool {
        self.to_inner().is_about_load(faults)
    }
}

/// The metrics for limits.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Metric {
    /// `fault[*].unavailable`, `fault[0].elect`: a failover figure of every fault, or of one.
    /// Each fault that has the figure must satisfy the limit.
    Fault {
        /// Zero-based; `None` is `*`.
        index: Option<usize>,
        /// The failover figure that is limited.
        figure: FailoverFigure,
    },
    /// `fault[*].unavailable.p50`: a quantile of a failover figure, over all faults that have it.
    Faults {
        /// The failover figure that is limited.
        figure: FailoverFigure,
        /// 0.5, 0.9, 0.99, 0.999 or 1 (max).
        quantile: f64,
    },
    /// `elections`: the number of observed leaders of a higher term, without the first leader.
    Elections,
    /// `distinguishable`: the number of faults whose effect can be distinguished from no fault.
    Distinguishable,
    /// `ok_ratio`: the share of offered operations that were answered.
    OkRatio,
    /// `ok`, `failed`, `unknown`, `shed`: the number of operations with this outcome.
    Count(OutcomeKind),
    /// `view.p99`, or `p99` for all operations together.
    Latency {
        /// `None` is all operations.
        operation: Option<OperationKind>,
        /// 0.5, 0.9, 0.99, 0.999 or 1 (max).
        quantile: f64,
    },
}

impl Metric {
    /// Whether it is only defined if there are faults.
    pub fn is_about_faults(self) -> bool {
        self.unrestricted().is_about_faults()
    }

    fn unrestricted(self) -> loadgen_scenario::Metric {
        use loadgen_scenario::Metric as Inner;
        match self {
            Self::Fault { index, figure } => Inner::Fault { index, figure },
            Self::Faults { figure, quantile } => Inner::Faults { figure, quantile },
            Self::Elections => Inner::Elections,
            Self::Distinguishable => Inner::Distinguishable,
            Self::OkRatio => Inner::OkRatio,
            Self::Count(outcome) => Inner::Count(outcome),
            Self::Latency { quantile, .. } => Inner::Latency { quantile },
        }
    }
}

/// The cluster that a run starts.
#[derive(Debug, Clone, PartialEq)]
pub struct Cluster {
    /// The system that its nodes run.
    pub system: System,
    /// The number of nodes with a vote: 1, 3 or 5; of a custom system, 1 to 9.
    pub nodes: u32,
    /// The number of further nodes without a vote. They seal images, and are numbered after the others.
    pub workers: u32,
    /// How nodes are started.
    pub driver: Driver,
    /// The hosts on which the driver `hosts` places nodes. Other drivers ignore them.
    pub hosts: Vec<Host>,
    /// Whether links use TLS. Plain TCP is only allowed for nodes on loopback.
    pub tls: bool,
    /// The resource limits of each node. They do not apply to processes.
    pub limits: NodeLimits,
    /// A node whose disk is slow, if one is.
    pub slow_disk: Option<SlowDisk>,
    /// How a node is chosen to seal an image.
    pub policy: PolicyName,
    /// How much longer each image occupies a sealing thread.
    pub simulated_work: Duration,
    /// Who assigns sealing tasks.
    pub coordinator: CoordinatorConfig,
    /// The database in which the nodes keep their log; `None` if they replicate it among themselves.
    pub store: Option<Database>,
    /// The executables of the nodes.
    pub programs: NodePrograms,
    /// The round trips between nodes, and to the clients.
    pub distance: Distance,
    /// Nodes, client and workload, if the system is [`System::Custom`].
    pub custom: Option<Box<Custom>>,
}

convert!(Cluster = loadgen_scenario::Cluster {
    system, nodes, workers, driver, hosts, tls, limits, slow_disk, simulated_work, store, programs, distance, custom;
    policy, coordinator
});

impl Released for PolicyName {
    type Inner = Policy;

    fn from_inner(inner: Policy) -> Self {
        settings::policy(inner)
    }

    fn to_inner_with(&self, _: OperationNames) -> Policy {
        Policy(self.name())
    }
}

impl Released for CoordinatorConfig {
    type Inner = Coordinator;

    fn from_inner(inner: Coordinator) -> Self {
        settings::coordinator(inner)
    }

    fn to_inner_with(&self, _: OperationNames) -> Coordinator {
        Coordinator { strategy: self.strategy.name(), detect: self.detect, timing: self.timing() }
    }
}
