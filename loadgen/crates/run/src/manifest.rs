//! Describes what ran and where, for `run.json`.

use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, SystemTime},
};

use loadgen_cluster::Cluster;
use loadgen_record::{HistoryReader, MAX_REASON, Manifest, NodeManifest};
use loadgen_scenario::Scenario;
use loadgen_workload::population;
use veil_client::Client;
use veil_env::os_error::plain;
use veil_types::NodeId;

use crate::{RunOptions, commit, machine};

/// How long a node of an existing cluster may take to report its number.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Why a run is not complete, until it says otherwise.
const UNFINISHED: &str = "it did not finish: its process was killed, or has crashed";

/// The maximum length of the error texts, bytes; readers of a manifest refuse longer ones.
const MAX_LISTED: usize = MAX_REASON / 2;

/// Shortens a list of errors: thousands of faults may have failed for the same reason.
pub(crate) fn in_short(failures: &[String]) -> String {
    let mut told = String::new();
    for (place, failure) in failures.iter().enumerate() {
        let failure = plain(failure);
        let behind = if told.is_empty() { 0 } else { 2 };
        if told.len() + behind + failure.len() > MAX_LISTED {
            let cut: String = failure.chars().take((MAX_LISTED - told.len()) / 4).collect();
            let left = failures.len() - place;
            return format!("{told}{}{cut}… and {left} more", if behind == 0 { "" } else { "; " });
        }
        told.push_str(if behind == 0 { "" } else { "; " });
        told.push_str(&failure);
    }
    told
}

/// The manifest of a run whose load is about to begin. The run itself began at `began`.
pub(crate) fn unfinished(options: &RunOptions, folder: &Path, began: SystemTime) -> Manifest {
    let RunOptions { scenario, name, .. } = options;
    Manifest {
        format: loadgen_record::formats::MANIFEST.written.into(),
        name: folder.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default(),
        scenario: name.clone(),
        seed: scenario.seed,
        driver: options
            .nodes
            .as_ref()
            .map_or(scenario.cluster.driver.name(), |_| Manifest::EXISTING)
            .to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: commit::of_this_build(),
        build: if cfg!(debug_assertions) { "debug" } else { "release" }.to_owned(),
        started: humantime::format_rfc3339_seconds(began).to_string(),
        load_began: None,
        load_s: scenario.load.length().as_secs_f64(),
        users: users(scenario),
        complete: false,
        interrupted: Some(UNFINISHED.to_owned()),
        machine: machine::describe(),
        nodes: Vec::new(),
        generators: scenario.load.generators,
        history: None,
        containers: None,
        limits: None,
        cluster_bytes: None,
        server_version: None,
        links: None,
        first_request_s: None,
        stood_still_s: None,
        clock_error_s: None,
    }
}

/// How many users are registered before the load. The standard workloads have none.
pub(crate) fn users(scenario: &Scenario) -> u32 {
    if scenario.cluster.custom.is_some() { 0 } else { population(&scenario.load) }
}

/// The time from the beginning of the run to its first request, s. The load began `start` after the run.
pub(crate) fn first_request_s(history: &Path, start: Duration) -> Option<f64> {
    // The records from before the load come first, with negative times.
    let first = HistoryReader::open(history).ok()?.next()?.ok()?;
    Some(start.as_secs_f64() + first.at_ns() as f64 / 1e9)
}

/// The number of the node at each address.
pub(crate) async fn node_ids(client: &Client, cluster: Option<&dyn Cluster>) -> BTreeMap<String, NodeId> {
    if let Some(cluster) = cluster {
        return cluster.members().iter().map(|member| (member.client.clone(), member.id)).collect();
    }
    let mut ids = BTreeMap::new();
    for address in client.nodes() {
        if let Ok(status) = client.node(address).status(TIMEOUT).await {
            ids.insert(address.clone(), status.node);
        }
    }
    ids
}

/// Adds the nodes, and what the cluster says of itself.
pub(crate) fn add_nodes(
    manifest: &mut Manifest,
    addresses: &[String],
    ids: &BTreeMap<String, NodeId>,
    cluster: Option<&dyn Cluster>,
) {
    let members = cluster.map(Cluster::members).unwrap_or_default();
    let describe = |address: &String| NodeManifest {
        id: ids.get(address).copied().unwrap_or_default(),
        client_address: address.clone(),
        peer_address: members.iter().find(|member| &member.client == address).map(|m| m.cluster.clone()),
        container: None,
        log: cluster.and(ids.get(address)).map(|id| format!("nodes/n{id}/log.txt")),
    };
    manifest.nodes = addresses.iter().map(describe).collect();
    let Some(description) = cluster.map(Cluster::describe) else { return };
    for node in &mut manifest.nodes {
        node.container = description.container_names.get(&node.id).cloned();
    }
    manifest.containers = description.containers;
    manifest.limits = description.limits;
    manifest.cluster_bytes = description.cluster_bytes;
    manifest.server_version = description.server_version;
    manifest.links = Some(description.links.to_owned());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_went_wrong_a_thousand_times_is_told_as_far_as_it_can_be_read() {
        let few = ["fault 0: no".to_owned(), "fault 1: Permission denied (os error 13)".to_owned()];
        assert_eq!(in_short(&few), "fault 0: no; fault 1: permission denied");
        let many: Vec<String> =
            (0..5_000).map(|fault| format!("fault {fault}: n1 is affected already")).collect();
        let told = in_short(&many);
        assert!(told.len() <= MAX_REASON && told.ends_with(" more"), "{} bytes", told.len());
        let long = in_short(&["ä".repeat(MAX_REASON)]);
        assert!(long.len() <= MAX_REASON && long.ends_with("ä… and 1 more"), "{} bytes", long.len());
    }
}
