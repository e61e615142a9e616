//! One execution of a scenario, from starting the cluster to reading it back.
//!
//! The run starts the cluster, observes it, and injects faults. The load comes from one [`generator`](loadgen_workload::generator)
//! within this process, or from several that a [`Launcher`](loadgen_cluster::pool::Launcher) starts. Their recordings are merged, so that the run
//! directory does not depend on their number.

pub mod atomicity;
mod audit;
mod available;
mod calls;
mod clocks;
mod commit;
mod deployment;
mod dry_run;
pub mod duet;
mod error;
mod failures;
mod folder;
mod gather;
pub mod injection;
mod journal;
pub mod live;
mod loading;
mod machine;
mod manifest;
pub mod observe;
mod options;
mod pool;
mod probe;
mod progress;
mod readback;
mod recovery;
mod redaction;
mod rules;
pub mod search;
mod social;
mod stages;
mod start;
mod supervision;
mod system;
mod trials;
mod watching;

use std::path::PathBuf;

pub use available::{on_this_machine, with_services};
use deployment::{Deployment, Run};
pub use dry_run::DryRun;
pub use error::RunError;
pub use folder::{
    hand_over, make as make_folder, make_output, make_private, note_results, temporary as temporary_folder,
};
pub use loadgen_cluster::retention::{HeldData, Retention};
pub use loadgen_record::is_running;
use loadgen_scenario::{Origin, Scenario, ScenarioChange};
pub use machine::describe as describe_machine;
pub use options::RunOptions;
pub use pool::{Finished, GeneratorError, Pool, Tally};
pub use progress::Step;
pub use redaction::Redaction;
use tokio::sync::watch;
pub use watching::WatchOptions;

/// Runs a scenario and records it. Returns the folder of the run.
///
/// `stop` ends the load early; the recordings are kept, and marked as incomplete. Dropping the future kills all nodes
/// and generators that were started.
///
/// # Errors
/// If the scenario cannot be carried out, or the run cannot be recorded. All nodes and generators that were started are
/// then ended.
pub async fn run(options: RunOptions, stop: watch::Receiver<bool>) -> Result<PathBuf, RunError> {
    let run = Run::begin(admit(options, &stop).await?, stop).await?;
    let deployment = Deployment::start(&run).await?;
    let reserve = folder::reserve_room(&run.folder);
    let recording = deployment.exercise(&run).await?.tear_down(&run).await;
    drop(reserve);
    recording
        .write(&run)
        .map_err(|source| RunError::Incomplete { folder: run.folder.clone(), source: source.into() })?;
    Ok(run.folder)
}

/// Settles the scenario, and refuses what cannot be carried out.
async fn admit(mut options: RunOptions, stop: &watch::Receiver<bool>) -> Result<RunOptions, RunError> {
    if let Some((addresses, _)) = options.nodes.take_if(|_| options.scenario.system().has_own_client) {
        let changes = ScenarioChange::to_running("--nodes", addresses);
        options.scenario = Scenario::parse_changed(&options.scenario.to_toml(), "the scenario", &changes)?;
    }
    let has_chaos = options.scenario.chaos.is_some();
    options.scenario = options.scenario.settle()?;
    if options.nodes.is_some() && !options.scenario.faults.is_empty() {
        return Err(RunError::NotOurs);
    }
    if options.nodes.is_some() && options.scenario.load.from == Origin::Inside {
        return Err(RunError::NoInside);
    }
    if options.nodes.is_some() && !options.scenario.system().can_attach {
        return Err(RunError::NotVeil);
    }
    // The run always starts the peers of simulated users itself, and they have data, too.
    let is_existing = options.nodes.is_some() || options.scenario.cluster.is_running();
    if is_existing && options.retention.keeps() && !options.scenario.load.has_peers() {
        return Err(RunError::NothingToKeep);
    }
    available::check(&options.scenario)?;
    let mut interrupted = stop.clone();
    if has_chaos && options.scenario.system().needs_inventory {
        tokio::select! {
            aimed = available::aim_chaos(&mut options.scenario, &options.program) => aimed?,
            _ = interrupted.wait_for(|stop| *stop) => return Err(RunError::Interrupted),
        }
    }
    Ok(options)
}
