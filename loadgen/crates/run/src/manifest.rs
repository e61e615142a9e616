//! Describes what ran and where, for `run.json`.

use std::{
    path::Path,
    time::{Duration, SystemTime},
};

use loadgen_cluster::Cluster;
use loadgen_record::{HistoryReader, MAX_REASON, Manifest, NodeManifest};
use veil_env::os_error::plain;

use crate::{
    RunOptions, commit, machine,
    system::{NodeIds, Nodes},
};

/// Why a run is not complete, until it says otherwise.
const UNFINISHED: &str = "it did not finish: its process was killed or has crashed, or its disk was full";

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
pub(crate) fn unfinished(options: &RunOptions, folder: &Path, began: SystemTime, users: u32) -> Manifest {
    let RunOptions { scenario, name, .. } = options;
    let is_existing = options.nodes.is_some() || scenario.cluster.is_running();
    Manifest {
        format: loadgen_record::formats::MANIFEST.written.into(),
        name: folder.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default(),
        scenario: name.clone(),
        seed: scenario.seed,
        driver: if is_existing { Manifest::EXISTING } else { scenario.cluster.driver.name() }.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: commit::of(scenario),
        build: if cfg!(debug_assertions) { "debug" } else { "release" }.to_owned(),
        started: humantime::format_rfc3339_seconds(began).to_string(),
        load_began: None,
        load_s: scenario.load.length().as_secs_f64(),
        users,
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
        interruptions: Vec::new(),
    }
}

/// The time from the beginning of the run to its first request, s. The load began `start` after the run.
pub(crate) fn first_request_s(history: &Path, start: Duration) -> Option<f64> {
    // The records from before the load come first, with negative times.
    let first = HistoryReader::open(history).ok()?.next()?.ok()?;
    // In a simulation, both can be the same time, and rounding must not make that negative.
    Some((start.as_secs_f64() + first.at_ns() as f64 / 1e9).max(0.0))
}

/// Adds the nodes, and what the cluster says of itself.
pub(crate) fn add_nodes(manifest: &mut Manifest, Nodes { addresses, cluster, .. }: &Nodes, ids: &NodeIds) {
    let cluster = cluster.as_deref().filter(|_| manifest.driver != Manifest::EXISTING);
    let members = cluster.map(Cluster::members).unwrap_or_default();
    // The pods behind a Service share its address.
    let mut unlisted = Vec::from_iter(members);
    let describe = |address: &String| {
        let member = unlisted.extract_if(.., |member| &member.client == address).next();
        let id = member.map(|member| member.id).or(ids.get(address).copied());
        NodeManifest {
            id: id.unwrap_or_default(),
            client_address: address.clone(),
            peer_address: member.map(|member| member.cluster.clone()),
            container: None,
            log: cluster.and(id).map(|id| format!("nodes/n{id}/log.txt")),
        }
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
