//! What a search, such as a hunt, sees of a run in progress, and how it steers that.

use std::{collections::BTreeMap, fmt::Debug, path::Path, time::Duration};

use loadgen_cluster::{
    Cluster,
    compose::{MissingPart, Part},
};
pub use loadgen_data::Learned;
use loadgen_judge::service::Answers;
use loadgen_record::{
    calls::CallCount, file_operations::FileOperationCount, properties::Property, trials::TrialRecord,
};
use loadgen_scenario::{Fault, Inventory, UnknownService, fault::CallName};
use serde::{Deserialize, Serialize};
use veil_types::NodeId;

/// The search of which a run is a part.
pub trait Search: Debug + Send + Sync {
    /// Whether the trials come from [`Self::next_trial`]. The scenario's faults then only name the types for which every
    /// member is prepared.
    fn chooses_trials(&self) -> bool;

    /// The faults of the next trial; `None` ends the run, whose directory is `run`. Without faults, it is asked again
    /// a little later. This may block.
    fn next_trial(&self, run: &Path, status: Status) -> Option<Vec<Fault>>;

    /// What it knows and allows beyond the scenario.
    fn terms(&self) -> Terms {
        Terms::default()
    }

    /// A fault that it has chosen has just been injected.
    fn hear_injected(&self) {}

    /// Whether the trials go on although this property is violated.
    fn tolerates(&self, property: &Property) -> bool;

    /// Whether the rate is above that of the user's scenario.
    fn has_raised_rate(&self) -> bool;

    /// Whether the run is to learn rules from the databases of its system.
    fn learns(&self) -> bool {
        false
    }

    /// Takes those rules after the load, or the reason why there are none.
    fn hear_learned(&self, _: Result<Learned, String>) {}
}

/// What a search tells a run whose trials it chooses.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Terms {
    /// For how long the system is watched at least before the first fault.
    pub warm_up: Duration,
    /// The answers of controls to the requests that change with the age of the system, by name.
    pub controlled: BTreeMap<String, Answers>,
    /// Whether other runs use what `node.prepare` has made, so that a control must not make it again.
    pub is_prepared: bool,
    /// For how long the run may gather answers after its last trial; `None` for as long as it takes.
    pub closing: Option<Duration>,
}

/// A system in its steady state.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Status {
    /// The trial from which it has recovered, or the start.
    pub trial: TrialRecord,
    /// How many operations have ended.
    pub operations: u64,
    /// How many of them did not succeed.
    pub errors: u64,
    /// How long the load has lasted, s.
    pub elapsed_s: f64,
    /// About how long it takes to see that every request works, s.
    pub closing_s: f64,
    /// How long a control of the exits so far would have to be, s.
    pub control_s: Option<f64>,
    /// Whether there is a rule that only the end of the run can evaluate, such as an `eventually_` command.
    pub has_last_rules: bool,
    /// What faults can hit now.
    pub members: Members,
    /// The file operations since the start.
    pub files: Vec<FileOperationCount>,
    /// The calls since the start.
    pub calls: Vec<CallCount>,
    /// Which of them have followed which.
    pub sequences: Vec<CallSequence>,
    /// For each fault of the trial, whether it has waited in vain for its file operation or its call.
    pub missed: Vec<bool>,
}

/// How often a call has come just after another between the same two members.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CallSequence {
    /// The later one.
    pub call: CallName,
    /// The name of the earlier one.
    pub follows: String,
    /// How often.
    pub count: u64,
}

/// What only a running cluster shows of its members.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Members {
    /// The containers that are not nodes.
    pub services: Vec<(NodeId, String)>,
    /// What each member lacks.
    pub missing: Vec<MissingPart>,
}

impl Members {
    pub(crate) async fn of(cluster: &dyn Cluster) -> Self {
        let services = cluster.services();
        let mut missing = cluster.missing_parts().to_vec();
        for (member, _) in &services {
            if cluster.has_exited(*member).await {
                let reason = "it is a job that has ended".to_owned();
                missing.push(MissingPart { member: *member, part: Part::Process, reason });
            }
        }
        Self { services, missing }
    }

    /// Adds them to what the scenario tells.
    ///
    /// # Errors
    /// If `node.targets` names another service.
    pub fn complete(&self, inventory: Inventory) -> Result<Inventory, UnknownService> {
        inventory.with_services(&self.services, &self.missing)
    }
}
