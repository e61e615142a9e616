//! Turns a resolved configuration into that of a private copy, which can run beside the original. No I/O.

mod confinement;
mod discovery;
mod mounts;
mod networks;
mod ports;
mod services;
mod subnets;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    net::IpAddr,
    path::{Path, PathBuf},
};

use ipnet::IpNet;
use loadgen_cluster::compose::{Egress, External};
use serde_json::{Value, json};

pub(super) use self::{
    mounts::{Data, Seed},
    services::{NAMESPACES, canonical_image},
};
use crate::json::{entries, take};

/// The services, networks or volumes of a configuration, by their keys.
type Table = BTreeMap<String, Value>;

/// What a plan depends on, apart from the configuration.
pub(super) struct Inputs<'a> {
    /// The name of the run's project.
    pub(super) project: &'a str,
    /// The name of the user's project.
    pub(super) original: &'a str,
    /// The labels of everything that the run creates.
    pub(super) labels: &'a HashMap<String, String>,
    /// The service of each node.
    pub(super) nodes: &'a [String],
    /// The active profiles; `*` stands for all.
    pub(super) profiles: &'a [String],
    pub(super) external: External,
    pub(super) egress: Egress,
    /// The services that may open the copy.
    pub(super) unconfined: &'a [String],
    /// The folder for private copies of data.
    pub(super) store: &'a Path,
    /// Whether a path is a socket, a device or the like, which cannot be copied.
    pub(super) is_special: fn(&Path) -> bool,
    /// Whether a path is a socket, or a folder with one.
    pub(super) has_socket: fn(&Path) -> bool,
    /// Resolves symbolic links, which would lead out of a copy and back to the original.
    pub(super) resolve: fn(&Path) -> PathBuf,
    pub(super) exists: fn(&Path) -> bool,
    /// Whether a port of this machine is free: for UDP, or else for TCP.
    pub(super) is_free: fn(u16, bool) -> bool,
    /// The ports at which the scenario's client and commands may connect to this machine.
    pub(super) local_ports: &'a [u16],
    /// Whether the scenario runs programs of its own, whose addresses are unknown.
    pub(super) has_programs: bool,
    /// The subnets that are in use.
    pub(super) taken: &'a [IpNet],
    /// Where the search for free subnets starts, so that simultaneous runs rarely collide.
    pub(super) offset: u8,
}

impl Inputs<'_> {
    fn label(&self, object: &mut Value) {
        for (name, value) in self.labels {
            match &mut object["labels"] {
                Value::Array(labels) => labels.push(format!("{name}={value}").into()),
                labels => labels[name] = json!(value),
            }
        }
    }

    /// Makes a volume or a network the run's own.
    fn own(&self, key: &str, object: &mut Value) {
        take(object, "external");
        object["name"] = format!("{}_{key}", self.project).into();
        self.label(object);
    }

    fn stored(&self, seed: usize) -> PathBuf {
        self.store.join(seed.to_string())
    }
}

/// A container of the project.
#[derive(Debug, Clone)]
pub(crate) struct Container {
    /// Its service, as the user's file names it.
    pub(crate) service: String,
    /// The name of the service, with a suffix such as `-2` for further replicas.
    pub(crate) name: String,
    /// Its name in the engine.
    pub(crate) container: String,
    /// Where clients reach it, also after a restart. Every node has one.
    pub(crate) address: Option<IpAddr>,
    /// Its addresses in all networks; none if its network namespace is not the run's.
    pub(crate) addresses: Vec<IpAddr>,
}

/// A private copy of a project.
#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) config: Value,
    pub(super) nodes: Vec<Container>,
    pub(super) others: Vec<Container>,
    pub(super) subnets: Vec<IpNet>,
    pub(super) gateways: Vec<IpAddr>,
    /// The names of the networks from which this machine must not be reached.
    pub(super) closed_networks: Vec<String>,
    /// The external volumes that confined services mount read-only, each with such a service. They must have no socket.
    pub(super) read_volumes: BTreeMap<String, String>,
    /// What the store has to hold, each under its index.
    pub(super) seeds: Vec<Seed>,
    /// The private tag for each image that the project builds, by its canonical name.
    pub(super) tags: BTreeMap<String, String>,
    /// What the run does differently.
    pub(super) warnings: BTreeSet<String>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum PlanError {
    #[error("node.services: there is no service {service}; the Compose project has {known}")]
    UnknownService { service: String, known: String },
    #[error(
        "the copy of the project could reach your data or other hosts: {openings}. Remove these settings for the test, or \
         allow them with node.unconfined = {services:?}"
    )]
    Unconfined { openings: String, services: Vec<String> },
    #[error("node.services names {0} more often than it has replicas; raise its deploy.replicas")]
    TooFewReplicas(String),
    #[error(
        "node.services: {0} has no address of its own because of network_mode; remove that key, or choose another service"
    )]
    NoAddress(String),
    #[error(
        "{service} connects to host.docker.internal:{port}, which would be your own stack: the run does not publish that port, because {why}; use the name of the service instead"
    )]
    UsesPublishedPort { service: String, port: u16, why: &'static str },
    #[error(
        "the client or a command connects to localhost:{port}, which would be your own stack: the run does not publish that port, because {why}; use the node's `host` and `port` instead"
    )]
    ClientUsesPublishedPort { port: u16, why: &'static str },
    #[error(
        "no private subnet is free for the network {0}; remove unused networks, or give it a smaller subnet"
    )]
    NoSubnet(String),
    #[error("the network {0} has too few addresses for its services; give it a larger subnet")]
    SubnetFull(String),
}

impl Plan {
    pub(super) fn new(config: &Value, inputs: &Inputs) -> Result<Self, PlanError> {
        let mut plan = Self { config: config.clone(), ..Self::default() };
        take(&mut plan.config, "name");
        let mut services = services::active(table(&config["services"]), inputs)?;
        ports::isolate(&mut services, inputs, &mut plan.warnings)?;
        discovery::hide(&mut services, inputs, &mut plan.warnings);
        plan.tags = services::tag_builds(&mut services, inputs);
        mounts::isolate(&mut plan, &mut services, inputs);
        services::redirect_references(&mut services);
        confinement::check(&services, &plan.config["volumes"], inputs)?;
        plan.read_volumes = confinement::read_volumes(&services, &plan.config["volumes"], inputs);
        plan.others = services::isolate(&mut services, inputs);
        networks::isolate(&mut plan, &mut services, inputs)?;
        if inputs.egress.closed_by().is_some() {
            services.values_mut().for_each(confinement::close);
        }
        plan.config["services"] = json!(services);
        for service in inputs.nodes {
            let index = plan.others.iter().position(|container| container.service == *service);
            let node = plan.others.remove(index.ok_or_else(|| PlanError::TooFewReplicas(service.clone()))?);
            if node.address.is_none() {
                return Err(PlanError::NoAddress(node.service));
            }
            plan.nodes.push(node);
        }
        Ok(plan)
    }
}

fn table(value: &Value) -> Table {
    entries(value).map(|(key, value)| (key.clone(), value.clone())).collect()
}

/// The name of a volume or a network, if it is external.
pub(super) fn external_name(key: &str, object: &Value) -> Option<String> {
    let external = &object["external"];
    let name = external["name"].as_str().or(object["name"].as_str()).unwrap_or(key);
    (*external == true || external.is_object()).then(|| name.to_owned())
}
