//! Where the run took place, in words; the same in every format.

use loadgen_record::{
    Containers, Manifest, NodeLimits, NodeManifest,
    quantity::time,
    read::{NodeLog, RunDirectory},
};
use loadgen_scenario::{System, SystemProperties};

use crate::words;

/// The facts about a run in the order of reports, each with a name and a value.
pub fn facts(run: &RunDirectory) -> Vec<(&'static str, String)> {
    let m = &run.manifest;
    let machine = &m.machine;
    let users = match run.scenario.cluster.workload() {
        Some(workload) => format!("workload {}", workload.model.name()),
        None => format!("{} users registered before it", m.users),
    };
    let mut facts = vec![
        ("scenario", format!("{}, seed {}", m.scenario, m.seed)),
        (
            "driver",
            format!(
                "{}, {}{}",
                m.driver,
                loadgen_record::quantity::counted(m.nodes.len() as u64, "node"),
                of_system(&run.scenario.cluster.system)
            ),
        ),
    ];
    if let Some(database) = run.scenario.cluster.store() {
        facts.push(("log", format!("in a database: {}", database.text())));
    }
    if let Some(version) = &m.server_version {
        facts.push(("server", version.clone()));
    }
    if let Some(Containers { engine, image, image_bytes, network, subnet, generators }) = &m.containers {
        facts.push(("engine", engine.clone()));
        // Kubernetes does not tell the size.
        let size = (*image_bytes > 0).then(|| format!(", {}", words::bytes(*image_bytes)));
        facts.push(("image", format!("{image}{}", size.unwrap_or_default())));
        facts.push(("network", format!("{network}, {subnet}")));
        if !generators.is_empty() {
            facts.push(("load generators", generators.join(", ")));
        }
    }
    if let Some(limits) = &m.limits {
        facts.push(("limits per node", limits_of_a_node(limits)));
    }
    if let Some(links) = &m.links {
        facts.push(("links", links.clone()));
    }
    if let Some(error_s) = m.clock_error_s {
        let error = time(error_s * 1e3);
        facts.push(("clocks", format!("compared over the network, times may be wrong by up to {error}")));
    }
    facts.extend([
        ("version", format!("{}, {} build", m.version, m.build)),
        ("commit", m.commit.clone().unwrap_or_else(|| "unknown".to_owned())),
        ("started", m.started.clone()),
    ]);
    if let Some(seconds) = m.first_request_s {
        facts.push(("first request", format!("{seconds:.1} s after the program was started")));
    }
    facts.extend([
        ("load", format!("{} s, {users}, {}", m.load_s, origin(m))),
        (
            "machine",
            format!("{}, {} cores, {}", machine.cpu, machine.cores, words::bytes(machine.memory_bytes)),
        ),
        ("system", format!("{}, kernel {}", machine.os, machine.kernel)),
    ]);
    facts
}

/// The system that the nodes ran, unless it was Veil.
fn of_system(system: &System) -> String {
    let SystemProperties { has_product_name, is_default, .. } = system.properties();
    if has_product_name && !is_default { format!(" of {}", system.name()) } else { String::new() }
}

/// Where the load came from.
fn origin(manifest: &Manifest) -> String {
    let inside = manifest.containers.as_ref().is_some_and(|containers| !containers.generators.is_empty());
    let place = if inside { "in the nodes' network" } else { "on this machine" };
    match manifest.generators {
        1 => format!("from one load generator {place}"),
        several => format!("from {several} load generators {place}"),
    }
}

fn limits_of_a_node(limits: &NodeLimits) -> String {
    let parts: Vec<String> = [
        limits.cpus.map(|cpus| format!("{cpus} CPUs")),
        limits.memory_bytes.map(|bytes| format!("{} of memory", words::bytes(bytes))),
        limits.disk_bytes.map(|bytes| format!("{} of disk", words::bytes(bytes))),
    ]
    .into_iter()
    .flatten()
    .collect();
    if parts.is_empty() { "none".to_owned() } else { parts.join(", ") }
}

/// Which columns the table of nodes needs.
#[derive(Debug, Clone, Copy)]
pub struct NodeColumns {
    /// The nodes' addresses for one another.
    pub peers: bool,
    /// The names of the containers.
    pub containers: bool,
    /// The links to the logs.
    pub logs: bool,
}

impl NodeColumns {
    /// The columns that at least one node has a value for.
    pub fn of(manifest: &Manifest) -> Self {
        let any = |has: fn(&NodeManifest) -> bool| manifest.nodes.iter().any(has);
        Self {
            peers: any(|n| n.peer_address.is_some()),
            containers: any(|n| n.container.is_some()),
            logs: any(|n| n.log.is_some()),
        }
    }
}

/// A node's log, as one cell of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum LogCell {
    /// The node has no log.
    None,
    /// The log has this path, relative to the run directory, and this size.
    Link { path: String, size: String },
    /// It cannot be shown: where it should be, and why not.
    Missing { path: String, why: String },
}

impl LogCell {
    /// The log of a node.
    pub fn of(run: &RunDirectory, node: &NodeManifest) -> Self {
        match (run.logs.get(&node.id), &node.log) {
            (Some(NodeLog { path, tail: Ok(tail) }), _) => {
                let size = if tail.bytes == 0 { "empty".to_owned() } else { words::bytes(tail.bytes) };
                Self::Link { path: path.clone(), size }
            }
            (Some(NodeLog { path, tail: Err(why) }), _) => {
                Self::Missing { path: path.clone(), why: why.clone() }
            }
            (None, Some(path)) => Self::Missing { path: path.clone(), why: "not read".to_owned() },
            (None, None) => Self::None,
        }
    }
}
