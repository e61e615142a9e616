//! Nothing that releases send or store is encoded differently, and a new command is marked with its cluster version.

mod conversation;
mod tracer;

use std::collections::{BTreeMap, BTreeSet};

use ring::digest::{SHA256, digest};
use serde::de::DeserializeOwned;
use veil_consensus::raft::{ClusterAnswer, ClusterRequest};
use veil_directory::{
    CLUSTER_VERSIONS, Command, PREVIOUS_CLUSTER_VERSION,
    extension::{ExtensionCommand, ExtensionReply},
};
use veil_wire::{
    client::{Answer, Asked, extension::ExtensionRequest},
    frame::Link,
};

use self::tracer::samples;

/// The encoding of every message and command, under the versions that have introduced it.
const LAYOUT: &str = include_str!("layout.txt");

/// A version of the protocol and one of the cluster.
type Versions = (u16, u16);

fn listed() -> BTreeMap<&'static str, Versions> {
    let (mut listed, mut versions) = (BTreeMap::new(), (0, 0));
    for line in LAYOUT.lines().filter(|line| !line.is_empty()) {
        match line.strip_prefix("# protocol ").and_then(|rest| rest.split_once(", cluster version ")) {
            Some((protocol, cluster)) => versions = (protocol.parse().unwrap(), cluster.parse().unwrap()),
            None => drop(listed.insert(line, versions)),
        }
    }
    listed
}

fn lines<T: DeserializeOwned>(root: &str) -> BTreeSet<String> {
    samples::<T>(root).into_iter().flat_map(|(_, lines)| lines).collect()
}

#[test]
fn everything_is_encoded_as_listed() {
    let today = [
        lines::<Asked>("Asked"),
        lines::<Answer>("Answer"),
        lines::<ClusterRequest>("to a node"),
        lines::<ClusterAnswer>("from a node"),
        lines::<Command>("Command"),
        lines::<ExtensionRequest>("Request 250"),
        lines::<ExtensionCommand>("Action 250"),
        lines::<ExtensionReply>("in Reply::Block"),
    ];
    let today: BTreeSet<&str> = today.iter().flatten().map(String::as_str).collect();
    let listed: BTreeSet<&str> = listed().into_keys().collect();
    let changed: Vec<_> = listed.difference(&today).collect();
    assert!(
        changed.is_empty(),
        "add a variant instead of changing these, see docs/internals/extending.md: {changed:#?}"
    );
    let new: Vec<_> = today.difference(&listed).collect();
    assert!(new.is_empty(), "list these at the end of layout.txt: {new:#?}");
}

#[test]
fn released_versions_stay_as_they_are() {
    // The sections up to protocol 17 and cluster version 5.
    let released = LAYOUT.split("\n# ").take(6).map(str::trim_end).collect::<Vec<_>>().join("\n");
    let hash: String =
        digest(&SHA256, released.as_bytes()).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(
        hash, "64d1a3cf7a5bc1bed70c875e3f42f88887acbdcd1c3fbd7936232a35f6d3faa7",
        "only the name of an enum or a variant may change here"
    );
}

#[test]
fn commands_know_the_cluster_version_that_they_need() {
    let listed = listed();
    let of = |lines: &BTreeSet<String>| {
        lines.iter().filter_map(|line| listed.get(line.as_str())).map(|versions| versions.1).max().unwrap()
    };
    for (command, lines) in samples::<ExtensionCommand>("Action 250") {
        assert_eq!(command.cluster_version(), of(&lines), "the row of {command:?}");
    }
    for (Command { action, .. }, lines) in samples("Command") {
        assert!(of(&lines) <= PREVIOUS_CLUSTER_VERSION, "{action:?} belongs in the table of `extension`");
    }
    assert_eq!(listed.values().max(), Some(&(Link::Client.protocols().newest, CLUSTER_VERSIONS.newest)));
}
