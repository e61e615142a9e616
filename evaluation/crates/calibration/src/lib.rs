//! Scripted systems, for tests. One speaks Veil's protocol on a simulated clock, does what its [`Script`] says, and keeps a
//! ledger of what it did. The load generator, the faults and the recording around it are the real ones. It stores
//! nothing, so the checks of a run say nothing about it.

mod cluster;
mod node;
mod script;

use std::{
    error::Error,
    path::{Path, PathBuf},
    sync::Arc,
};

use loadgen_run::{RunOptions, live::DisplayMode};
use loadgen_scenario::Scenario;
use tokio::sync::watch;

use self::cluster::ScriptedCluster;
pub use self::script::{Effect, Failover, Latency, Ledger, Outage, Script, Served};

/// Runs a scenario against a scripted system. Returns the run directory, which is in `out`, and what really happened.
///
/// # Errors
/// If the run cannot be carried out.
pub fn run(script: &Script, scenario: Scenario, out: &Path) -> Result<(PathBuf, Ledger), Box<dyn Error>> {
    let (nodes, seed) = (scenario.cluster.nodes, scenario.seed);
    let mut options = RunOptions::new(scenario, "scripted".to_owned(), out.to_owned(), PathBuf::new());
    options.watch.shown = DisplayMode::Not;
    let (_running, stop) = watch::channel(false);
    let live = async || {
        let cluster = Arc::new(ScriptedCluster::start(script.clone(), nodes, seed).await?);
        let folder = loadgen_run::run(RunOptions { cluster: Some(cluster.clone()), ..options }, stop).await?;
        Ok::<_, loadgen_run::RunError>((folder, cluster.ledger()))
    };
    Ok(loadgen_veil::in_simulation(seed, |_| {}, live)??)
}
