//! Which faults this machine can inject.

use std::path::Path;

use loadgen_cluster::{Driver, DriverError};
use loadgen_drivers::{clock, disks, isolated};
use loadgen_scenario::{
    Cluster, Scenario,
    custom::Source,
    fault::{
        Capability,
        table::{self, Availability},
    },
};

/// Every fault, and what keeps this machine from injecting it into the scenario's nodes. `program` is the executable
/// of the run.
pub async fn available_faults(scenario: &Scenario, program: &Path) -> Vec<Availability> {
    let cluster = &scenario.cluster;
    let network = network_obstacle(cluster, program).await;
    let mut faults = table::for_cluster(cluster);
    for fault in faults.iter_mut().filter(|fault| fault.obstacle.is_none()) {
        fault.obstacle = match fault.capability {
            Capability::Network => network.clone(),
            capability => machine_obstacle(capability, cluster),
        };
    }
    faults
}

/// Refuses a schedule that this machine cannot inject. Drivers check the network when they build it.
pub(crate) fn check(scenario: &Scenario) -> Result<(), DriverError> {
    let mut checked = Vec::new();
    for kind in scenario.faults.iter().map(|fault| &fault.kind) {
        let capability = kind.capability();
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
    let node = &cluster.custom.as_ref()?.node;
    match node.source {
        Source::Compose { .. } => {
            loadgen_docker::can_filter(program).await.err().map(|error| error.to_string())
        }
        Source::Commands if node.is_isolated() => {
            isolated::check(program).await.err().map(|_| "this machine cannot isolate nodes".to_owned())
        }
        // They can use the link proxy.
        _ => None,
    }
}
