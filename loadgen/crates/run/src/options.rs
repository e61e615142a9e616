//! The options of a run.

use std::{path::PathBuf, sync::Arc};

use loadgen_cluster::{Cluster, access::NodeAccess, retention::Retention};
use loadgen_scenario::Scenario;

use crate::{WatchOptions, duet::Duet, search::Search};

/// What to run, and where to record it.
#[derive(Debug, Clone)]
pub struct RunOptions {
    /// The scenario to run.
    pub scenario: Scenario,
    /// The name of the scenario file, without folder and extension. Run folders are named after it.
    pub name: String,
    /// The folder in which the run directory is created.
    pub out: PathBuf,
    /// The addresses of an existing cluster, and how to access it. If `None`, a cluster is started.
    pub nodes: Option<(Vec<String>, NodeAccess)>,
    /// Nodes that speak Veil's protocol, with a driver of the caller's. They take the place of those of the scenario's driver.
    pub cluster: Option<Arc<dyn Cluster>>,
    /// The executable that acts as a node, see `loadgen_cli::node`, and as a generator, see
    /// [`loadgen_workload::generator::child`].
    pub program: PathBuf,
    /// What becomes of the nodes' data folders.
    pub retention: Retention,
    /// Wait for an idle disk before the load. A run whose latencies nobody judges need not.
    pub flush: bool,
    /// Hold all faults back until a write has succeeded.
    pub awaits_writes: bool,
    /// Also record latencies in a separate file, for other tools. The history contains them anyway.
    pub latencies: bool,
    /// Copy the scenario's programs into the run directory. Without this, only the system under test reads them.
    pub copies_sources: bool,
    /// How the load is watched.
    pub watch: WatchOptions,
    /// The search of which the run is a part.
    pub search: Option<Arc<dyn Search>>,
    /// The link to another run that gets the same load at the same time.
    pub duet: Option<Arc<Duet>>,
}

impl RunOptions {
    /// A run that starts its own cluster, measures latencies, and removes the nodes' data.
    pub fn new(scenario: Scenario, name: String, out: PathBuf, program: PathBuf) -> Self {
        Self {
            scenario,
            name,
            out,
            nodes: None,
            cluster: None,
            program,
            retention: Retention::Remove,
            flush: true,
            awaits_writes: false,
            latencies: true,
            copies_sources: true,
            watch: WatchOptions::default(),
            search: None,
            duet: None,
        }
    }

    /// The search, if it chooses the trials.
    pub(crate) fn chooser(&self) -> Option<&Arc<dyn Search>> {
        self.search.as_ref().filter(|search| search.chooses_trials())
    }

    /// Whether faults wait for the steady state.
    pub(crate) fn has_trials(&self) -> bool {
        self.chooser().is_some() || self.scenario.faults.iter().any(loadgen_scenario::Fault::begins_trial)
    }
}
