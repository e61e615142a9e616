//! Finds out which faults this machine can inject into which members.

use std::path::Path;

use loadgen_cluster::{Driver, DriverError, error::at_path};
use loadgen_drivers::{clock, disks, isolated};
use loadgen_scenario::{Cluster, Inventory, Obstacle, Scenario, fault::Capability, node::Source};

use crate::{RunError, RunOptions, progress::Step, redaction::Redaction, system};

/// The members of the scenario's system, and what this machine can do to each. A Compose project is started for that.
/// `program` is the executable of the run.
///
/// # Errors
/// If the project does not start.
async fn survey(scenario: &Scenario, program: &Path) -> Result<Inventory, RunError> {
    let inventory = on_this_machine(&scenario.cluster, program).await;
    if !inventory.has_project() {
        return Ok(inventory);
    }
    let _step = Step::begin("starting the project once, to see its services");
    let folder = crate::folder::temporary("veil-survey-").map_err(at_path(&std::env::temp_dir()))?;
    let quiet = Scenario { faults: Vec::new(), chaos: None, ..scenario.clone() }.settle()?;
    let options = RunOptions::new(quiet, String::new(), folder.path().to_owned(), program.to_owned());
    let redaction = Redaction::new(scenario, folder.path())?;
    let system = match system::start(&options, folder.path()).await {
        Ok(system) => system,
        Err(error) => {
            // The error may point to a log.
            let _ = folder.keep();
            return Err(redaction.error(error));
        }
    };
    let Some(cluster) = system.nodes().cluster.clone() else { return Ok(inventory) };
    let inventory = with_services(inventory, &*cluster).await;
    drop(system);
    cluster.end().await;
    Ok(inventory?)
}

/// What can be told without a start.
pub async fn on_this_machine(cluster: &Cluster, program: &Path) -> Inventory {
    let mut inventory = Inventory::new(cluster);
    let mut checked = Vec::new();
    for kind in cluster.fault_types() {
        let capability = kind.requirement();
        if checked.contains(&capability) || inventory.common_obstacle(&kind).is_some() {
            continue;
        }
        checked.push(capability);
        let obstacle = match capability {
            Capability::Calls if cluster.driver == Driver::Docker => {
                loadgen_drivers::docker::can_filter(program).await.err().map(|error| error.to_string())
            }
            Capability::Network | Capability::Calls => network_obstacle(cluster, program).await,
            _ => machine_obstacle(capability, cluster),
        };
        if let Some(reason) = obstacle {
            inventory.deny(capability, reason);
        }
    }
    inventory
}

/// Adds what a running cluster shows.
pub async fn with_services(
    inventory: Inventory,
    cluster: &dyn loadgen_cluster::Cluster,
) -> Result<Inventory, DriverError> {
    crate::search::Members::of(cluster).await.complete(inventory).map_err(DriverError::new)
}

/// Fits the schedule that chaos has drawn to the members of the user's system.
pub(crate) async fn aim_chaos(scenario: &mut Scenario, program: &Path) -> Result<(), RunError> {
    let mut inventory = Inventory::new(&scenario.cluster);
    if inventory.has_project() {
        if inventory.named_targets().is_none() {
            loadgen_console::remark(
                "note: chaos hits the nodes; node.targets = [\"*\"] adds the other services",
            );
        }
        inventory = survey(scenario, program).await?;
    }
    // A schedule must not depend on the machine.
    for kind in scenario.faults.iter().map(|fault| &fault.kind) {
        if let Some(Obstacle::Missing(why)) = inventory.common_obstacle(kind) {
            return Err(
                DriverError::new(format!("cannot inject {} on this machine: {why}", kind.name())).into()
            );
        }
    }
    let mut aimed = scenario.faults.clone();
    inventory.aim(&mut aimed, scenario.seed);
    if aimed.is_empty() && !scenario.faults.is_empty() {
        check_members(scenario, &inventory)?;
        return Err(DriverError::new("node.targets: no fault of [chaos] can hit these services").into());
    }
    if let dropped @ 1.. = scenario.faults.len() - aimed.len() {
        loadgen_console::aside(format_args!(
            "warning: chaos leaves out {dropped} of its faults, which can hit no member; `evaluation try -v` says why"
        ));
    }
    scenario.faults = aimed;
    Ok(())
}

/// Refuses a fault that its target cannot take.
pub(crate) fn check_members(scenario: &Scenario, inventory: &Inventory) -> Result<(), DriverError> {
    let any_applies = scenario.faults.iter().any(|fault| inventory.refusal(fault).is_none());
    for (index, fault) in scenario.faults.iter().enumerate() {
        let Some((member, obstacle)) = inventory.refusal(fault) else { continue };
        let text =
            format!("fault[{index}]: cannot inject {} into {}: {obstacle}", fault.kind.name(), member.label);
        // Earlier releases drew such faults, and their findings must still replay.
        if obstacle != Obstacle::Alone || !any_applies {
            return Err(DriverError::new(text));
        }
        loadgen_console::aside(format_args!("warning: {text}"));
    }
    Ok(())
}

/// Refuses a schedule that this machine cannot inject. Drivers check the network when they build it.
pub(crate) fn check(scenario: &Scenario) -> Result<(), DriverError> {
    let mut checked = Vec::new();
    for kind in scenario.faults.iter().map(|fault| &fault.kind) {
        let capability = kind.requirement();
        if checked.contains(&capability) {
            continue;
        }
        checked.push(capability);
        if let Some(why) = machine_obstacle(capability, &scenario.cluster) {
            return Err(DriverError::new(format!("cannot inject {} on this machine: {why}", kind.name())));
        }
    }
    Ok(())
}

fn machine_obstacle(capability: Capability, cluster: &Cluster) -> Option<String> {
    let checked = match capability {
        _ if capability.needs_mount(cluster) => disks::check(cluster.driver == Driver::Docker),
        Capability::Clock if cluster.driver != Driver::Simulated => {
            clock::check(cluster.driver == Driver::Docker)
        }
        _ => Ok(()),
    };
    checked.err().map(|error| error.to_string())
}

async fn network_obstacle(cluster: &Cluster, program: &Path) -> Option<String> {
    let node = cluster.node()?;
    match node.source {
        Source::Compose(_) => {
            loadgen_drivers::docker::can_filter(program).await.err().map(|error| error.to_string())
        }
        Source::Commands if node.is_isolated() => {
            isolated::check(program).await.err().map(|_| "this machine cannot isolate nodes".to_owned())
        }
        // They can use the link proxy.
        _ => None,
    }
}
