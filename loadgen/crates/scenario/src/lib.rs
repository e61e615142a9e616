//! Scenario files: the cluster, the load, the faults, and the criteria for a pass.
//!
//! [`Scenario::load`] reads a file and fills in the defaults. [`Scenario::to_toml`] writes a scenario with all
//! defaults. Errors name the line, the key and what was expected: see [`ScenarioError`].

mod change;
mod chaos;
mod check;
pub mod client;
mod cluster;
mod distance;
mod document;
mod error;
mod experiment;
pub mod fault;
mod file;
mod inventory;
pub mod keys;

mod limit;
mod limit_resource;
mod limit_text;
mod load;
mod member;
mod migration;
pub mod node;
mod operation;
pub mod random;
pub mod rules;
pub mod schema;
pub mod secrets;
mod settle;
mod shipped;
mod system;
mod system_properties;
mod tables;
mod target;
pub mod template;
#[cfg(test)]
mod tests;
mod user_system;
pub mod workload;

pub use change::{Edit, ScenarioChange};
pub use chaos::Chaos;
pub use check::HistoryCheck;
pub use distance::Distance;
pub use error::ScenarioError;
pub use experiment::{Combination, Experiment};
pub use file::ScenarioText;
pub use inventory::{Inventory, MemberInfo, Obstacle, UnknownService};
pub use limit::{Comparison, FailoverFigure, Implied, Limit, Metric, Window};
pub use limit_resource::{NodeResource, ResourceMetric, ResourceStatistic};
pub use limit_text::LimitError;
pub use load::{Arrival, FlowLoad, Images, Load, Origin, SplitError, Stage};
pub use loadgen_cluster::{Driver, Host, NodeLimits, NodePrograms, SlowDisk};
pub use member::Member;
pub use operation::{OperationId, OperationKind, OutcomeKind};
pub use system::{
    BuiltInServer, Coordinator, Database, EtcdRead, EtcdSettings, GaleraSettings, MariaDbFlush,
    MariaDbSettings, MariaDbUpdate, Policy, System, VeilSettings,
};
pub use system_properties::SystemProperties;
pub use tables::hunt::{Accepted, HuntSettings, Reproduces};
pub use target::{After, Fault, Target, Trigger, When};
pub use user_system::UserSystem;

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

impl Scenario {
    /// What its operations are called.
    pub fn operation_names(&self) -> client::OperationNames {
        self.cluster.operation_names()
    }

    /// The name of one of its operations.
    pub fn operation_name(&self, operation: OperationId) -> &'static str {
        self.operation_names().of(operation)
    }

    /// Its operations in the order of tables: each flow followed by its steps, and then the others as the file has them.
    pub fn operations_in_order(&self) -> Vec<OperationId> {
        let names = self.operation_names();
        let named = self.cluster.client().and_then(|client| client.named.as_ref());
        let written = named.iter().flat_map(|named| &named.written).filter_map(|name| names.exactly(name));
        let mut all = Vec::new();
        let mut built_in = OperationKind::KNOWN.map(OperationId::from);
        built_in.sort();
        for id in written.chain(names.own().map(|(id, _)| id)).chain(built_in) {
            if self.load.flows.contains_key(&id) && !self.load.sends(id) {
                continue;
            }
            all.push(id);
            all.extend(self.load.flows.get(&id).iter().flat_map(|flow| &flow.steps));
        }
        let mut seen = std::collections::BTreeSet::new();
        all.retain(|id| seen.insert(*id));
        all
    }

    /// Whether its workload is `commands`, so that it has no requests.
    pub fn runs_commands(&self) -> bool {
        self.cluster.runs_commands()
    }

    /// Whether checkers read its history. Those of Veil always do, even if they are not required.
    pub fn checks_history(&self) -> bool {
        self.system().keeps_directory || !self.pass.history.is_empty()
    }

    /// The maximum number of operations of its load.
    pub fn max_operations(&self) -> u64 {
        if self.checks_history() { Load::MAX_OPERATIONS } else { Load::MAX_UNCHECKED_OPERATIONS }
    }
}

/// The cluster that a run starts.
#[derive(Debug, Clone, PartialEq)]
pub struct Cluster {
    /// The system that its nodes run.
    pub system: System,
    /// The number of nodes with a vote: 1, 3 or 5; of the user's system, 1 to 9.
    pub nodes: u32,
    /// How nodes are started.
    pub driver: Driver,
    /// The hosts on which the driver `hosts` places nodes. Other drivers ignore them.
    pub hosts: Vec<Host>,
    /// The image with this executable, for the driver `kubernetes`; `None` for that of this release.
    pub image: Option<String>,
    /// The resource limits of each node. They do not apply to processes.
    pub limits: NodeLimits,
    /// The round trips between nodes, and to the clients.
    pub distance: Distance,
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
    /// By how much the error rate of a request may rise for good, as a share of its requests.
    pub error_tolerance: Option<f64>,
    /// How many times slower a request may become for good.
    pub latency_tolerance: Option<f64>,
}
