//! `run.json`: what ran, where, and from which source.

use std::{collections::BTreeSet, path::Path};

use loadgen_cluster::{Containers, NodeLimits};
use loadgen_scenario::Load;
use serde::{Deserialize, Serialize};

use crate::{
    Bounds, HistoryCount, RecordError,
    bounds::{MAX_NAME, MAX_NODES, MAX_REASON, MAX_RECORDS, MAX_TIME_S},
    events::MAX_FAULTS,
    formats,
    interruption::Interruption,
    problems::MAX_DETAIL,
    untrusted,
};

/// The maximum size of a manifest, bytes.
pub(crate) const MAX_BYTES: u64 = 4 << 20;
/// The maximum number of processors.
const MAX_CPUS: f64 = 1e6;
/// The maximum number of interruptions.
const MAX_INTERRUPTIONS: usize = 500;

/// The description of a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Manifest {
    /// The format of the run directory; 1.
    pub format: u32,
    /// The name of the run, and of its folder.
    pub name: String,
    /// The name of the scenario file, without its extension.
    pub scenario: String,
    /// The seed that was used.
    pub seed: u64,
    /// `process`, `docker`, `hosts`, `simulated`, or [`Manifest::EXISTING`].
    pub driver: String,
    /// The version of the programs.
    pub version: String,
    /// The commit of the system under test, if known. A `+` at the end means that the tree had changes.
    pub commit: Option<String>,
    /// `release` or `debug`.
    pub build: String,
    /// When the run began: RFC 3339, UTC.
    pub started: String,
    /// The duration of all stages, in seconds.
    pub load_s: f64,
    /// The number of users that were registered before the first stage.
    pub users: u32,
    /// Why the run ended early, or did not happen as planned, if so.
    pub interrupted: Option<String>,
    /// Whether the recordings are complete, which a verdict needs.
    pub complete: bool,
    /// The machine that ran the load.
    pub machine: Machine,
    /// The nodes of the cluster.
    pub nodes: Vec<NodeManifest>,
    /// The containers of the nodes; `None` if the nodes were not containers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub containers: Option<Containers>,
    /// The limits of each node; `None` without limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<NodeLimits>,
    /// How links were routed, cut and shaped, in words, such as `direct` or `every link through the link proxy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub links: Option<String>,
    /// The version that the servers of another system report, such as `etcd Version: 3.4.23`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_version: Option<String>,
    /// The time from the start of the program to the first request of the set-up, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_request_s: Option<f64>,
    /// The longest time during the load in which the run itself stalled, in seconds. Earlier versions did not write
    /// this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stood_still_s: Option<f64>,
    /// The maximum clock error of load generators on other hosts, in seconds, after their clocks were compared with that of
    /// the run; `None` if all shared one clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_error_s: Option<f64>,
    /// How many bytes the nodes sent each other. Only simulated runs count them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_bytes: Option<u64>,
    /// The size of the history. Earlier versions did not write this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<HistoryCount>,
    /// The start of the first stage, which is the 0 of all times: RFC 3339, UTC, with milliseconds. Earlier versions
    /// did not write this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load_began: Option<String>,
    /// The number of load generators. Runs that did not record it had one.
    #[serde(default = "one")]
    pub generators: u32,
    /// The reasons in `interrupted` as data, the likely cause first: the first of each cause and member. Left out if there
    /// are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interruptions: Vec<Interruption>,
}

fn one() -> u32 {
    1
}

/// The machine that ran the load.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Machine {
    /// Name and version of the operating system.
    pub os: String,
    /// The version of the kernel.
    pub kernel: String,
    /// The CPU model.
    pub cpu: String,
    /// The number of logical CPUs.
    pub cores: usize,
    /// The size of the memory, in bytes.
    pub memory_bytes: u64,
}

/// A node of a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NodeManifest {
    /// The id of the node.
    pub id: u64,
    /// The address for clients.
    pub client_address: String,
    /// The address for other nodes; `None` for an existing cluster.
    pub peer_address: Option<String>,
    /// The name of its container, if it was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// The path of its log in the run directory, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<String>,
}

impl Manifest {
    /// The driver of an existing cluster.
    pub const EXISTING: &str = "existing";
    /// Writes the manifest, without secrets. Thousands of faults may have failed for the same reason, so only the first
    /// interruption of each cause and member is kept.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), RecordError> {
        let (mut stored, mut seen) = (self.clone(), BTreeSet::new());
        stored.interruptions.retain(|one| seen.insert((one.cause, one.member)));
        stored.interruptions.truncate(MAX_INTERRUPTIONS);
        for one in &mut stored.interruptions {
            one.detail = one.detail.chars().take(MAX_DETAIL).collect();
        }
        let secrets = loadgen_cluster::mask::Mask::of(path);
        let details = stored.interruptions.iter_mut().map(|interruption| &mut interruption.detail);
        details.chain(&mut stored.interrupted).for_each(|text| *text = secrets.redact(text));
        let text = serde_json::to_string_pretty(&stored).map_err(|e| RecordError::malformed(path, e))?;
        crate::replace::replace(path, text + "\n")
    }

    /// Reads a manifest.
    ///
    /// # Errors
    /// If the file cannot be read, or is malformed, of another format, or impossible.
    pub fn read(path: &Path) -> Result<Self, RecordError> {
        let text = untrusted::read_text(path, MAX_BYTES)?;
        formats::MANIFEST.check_json(path, &text)?;
        let manifest: Self = serde_json::from_str(&text).map_err(|e| RecordError::malformed(path, e))?;
        manifest.check(Bounds::of(path))?;
        Ok(manifest)
    }

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        for (field, name) in self.names() {
            bounds.text(field, name, MAX_NAME)?;
        }
        bounds.text("interrupted", self.interrupted.as_deref().unwrap_or_default(), MAX_REASON)?;
        bounds.text("links", self.links.as_deref().unwrap_or_default(), MAX_REASON)?;
        bounds.number("load_s", self.load_s, 0.0..=MAX_TIME_S)?;
        bounds.number("first_request_s", self.first_request_s.unwrap_or(0.0), 0.0..=MAX_TIME_S)?;
        bounds.number("stood_still_s", self.stood_still_s.unwrap_or(0.0), 0.0..=MAX_TIME_S)?;
        bounds.number("clock_error_s", self.clock_error_s.unwrap_or(0.0), 0.0..=MAX_TIME_S)?;
        let cpus = self.limits.and_then(|limits| limits.cpus).unwrap_or(0.0);
        bounds.number("limits.cpus", cpus, 0.0..=MAX_CPUS)?;
        bounds.most("generators", u64::from(self.generators), u64::from(Load::MAX_GENERATORS))?;
        bounds.count("nodes", self.nodes.len(), MAX_NODES)?;
        let most = Load::MAX_GENERATORS as usize;
        let inside = self.containers.as_ref().map_or(0, |containers| containers.generators.len());
        bounds.count("containers.generators", inside, most)?;
        if let Some(history) = &self.history {
            bounds.count("history.parts", history.parts.len(), most)?;
            for counted in history.parts.iter().chain([&history.whole]) {
                bounds.most("history.records", counted.records, MAX_RECORDS)?;
                bounds.text("history.blake3", &counted.blake3, MAX_NAME)?;
            }
        }
        bounds.count("interruptions", self.interruptions.len(), MAX_INTERRUPTIONS)?;
        for one in &self.interruptions {
            bounds.most("interruptions.fault", one.fault.unwrap_or(0) as u64, MAX_FAULTS - 1)?;
            bounds.number("interruptions.at_s", one.at_s.unwrap_or(0.0), 0.0..=MAX_TIME_S)?;
            bounds.text("interruptions.service", one.service.as_deref().unwrap_or(""), MAX_DETAIL)?;
            bounds.text("interruptions.detail", &one.detail, 4 * MAX_DETAIL)?;
        }
        Ok(())
    }

    /// The texts of the manifest with the names of their fields.
    fn names(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let machine = &self.machine;
        let always = [
            ("name", &self.name),
            ("scenario", &self.scenario),
            ("driver", &self.driver),
            ("version", &self.version),
            ("build", &self.build),
            ("started", &self.started),
            ("load_began", self.load_began.as_ref().unwrap_or(&self.started)),
            ("machine.os", &machine.os),
            ("machine.kernel", &machine.kernel),
            ("machine.cpu", &machine.cpu),
        ];
        let containers = self.containers.iter().flat_map(|containers| {
            [
                ("containers.engine", &containers.engine),
                ("containers.image", &containers.image),
                ("containers.network", &containers.network),
                ("containers.subnet", &containers.subnet),
            ]
            .into_iter()
            .chain(containers.generators.iter().map(|name| ("containers.generators", name)))
        });
        let nodes = self.nodes.iter().flat_map(|node| {
            [
                ("nodes.client_address", Some(&node.client_address)),
                ("nodes.peer_address", node.peer_address.as_ref()),
                ("nodes.container", node.container.as_ref()),
                ("nodes.log", node.log.as_ref()),
            ]
            .into_iter()
            .filter_map(|(field, name)| Some((field, name?)))
        });
        let commit = self.commit.iter().map(|commit| ("commit", commit));
        let server = self.server_version.iter().map(|version| ("server_version", version));
        always
            .into_iter()
            .chain(commit)
            .chain(server)
            .chain(containers)
            .chain(nodes)
            .map(|(field, name)| (field, name.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::interruption::Cause;

    /// A manifest from before containers, limits, links and logs were recorded.
    const OLD: &str = r#"{
  "format": 1,
  "name": "leader-kill-20261121T035007",
  "scenario": "leader-kill",
  "seed": 42,
  "driver": "process",
  "version": "0.1.0",
  "commit": "379a126b3e5658246f7c6b61187a629da6858bc1",
  "build": "release",
  "started": "2026-11-21T03:50:07Z",
  "load_s": 45.0,
  "users": 256,
  "interrupted": null,
  "complete": true,
  "machine": {
    "os": "Linux (Debian GNU/Linux 12)",
    "kernel": "6.18.44-fc-v669",
    "cpu": "AMD EPYC",
    "cores": 2,
    "memory_bytes": 25276502016
  },
  "nodes": [
    {
      "id": 1,
      "client_address": "127.0.0.1:43075",
      "peer_address": "127.0.0.1:34399"
    }
  ]
}"#;

    #[test]
    fn a_manifest_without_the_later_fields_reads_and_gains_only_the_one_generator() {
        let old: Manifest = serde_json::from_str(OLD).unwrap();
        assert_eq!((old.name.as_str(), old.nodes.len()), ("leader-kill-20261121T035007", 1));
        assert_eq!(
            (&old.containers, old.limits, &old.links, old.first_request_s),
            (&None, None, &None, None)
        );
        assert!(old.nodes.iter().all(|node| node.container.is_none() && node.log.is_none()));
        assert_eq!(old.generators, 1);
        let stated = OLD.replace("\n  ]\n}", "\n  ],\n  \"generators\": 1\n}");
        assert_eq!(serde_json::to_string_pretty(&old).unwrap(), stated);
    }

    #[test]
    fn what_containers_add_is_read_back() {
        let mut manifest: Manifest = serde_json::from_str(OLD).unwrap();
        manifest.containers = Some(Containers {
            engine: "Docker 20.10.24, API 1.41".into(),
            image: "sha256:2fb1".into(),
            image_bytes: 9_000_000,
            network: "veil-1".into(),
            subnet: "172.30.0.0/24".into(),
            generators: vec!["veil-1-g1".into()],
        });
        manifest.limits =
            Some(NodeLimits { cpus: Some(0.5), memory_bytes: Some(256 << 20), disk_bytes: None });
        manifest.links = Some("direct, cut by iptables".into());
        manifest.server_version = Some("etcd Version: 3.4.23".into());
        manifest.first_request_s = Some(1.25);
        manifest.nodes[0].container = Some("0123456789ab".into());
        manifest.nodes[0].log = Some("nodes/n1/log.txt".into());
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("run.json");
        manifest.write(&path).unwrap();
        assert_eq!(Manifest::read(&path).unwrap(), manifest);
    }

    #[test]
    fn the_first_interruption_of_each_cause_and_member_is_read_back() {
        let manifest: Manifest = serde_json::from_str(OLD).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let restart = Interruption {
            member: Some(2),
            fault: Some(7),
            at_s: Some(1.5),
            ..Interruption::new(Cause::NotStarted, "no")
        };
        let mut all = vec![Interruption::new(Cause::FaultFailed, "€".repeat(2000)); 1000];
        all.push(restart.clone());
        let read_back = |interruptions| {
            let path = folder.path().join("run.json");
            Manifest { interruptions, ..manifest.clone() }.write(&path).unwrap();
            Manifest::read(&path)
        };
        assert_eq!(read_back(all).unwrap().interruptions[1..], *std::slice::from_ref(&restart));
        let error = read_back(vec![Interruption { at_s: Some(1e99), ..restart }]).unwrap_err();
        assert!(error.to_string().contains("interruptions.at_s"));
    }
}
