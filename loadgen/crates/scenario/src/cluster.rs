//! The cluster of a scenario, and what callers ask about it, whichever system it runs.

use std::{collections::BTreeMap, path::Path, time::Duration};

use crate::{
    Coordinator, Custom, Database, Distance, Driver, Host, NodeLimits, NodePrograms, Policy, SlowDisk,
    System,
    client::{Client, Driving, OperationNames, Request, Route},
    node::{Node, Source},
    rules::DataRule,
    secrets::Secrets,
    workload::Workload,
};

/// The cluster that a run starts.
#[derive(Debug, Clone, PartialEq)]
pub struct Cluster {
    /// The system that its nodes run.
    pub system: System,
    /// The number of nodes with a vote: 1, 3 or 5; of a custom system, 1 to 9.
    pub nodes: u32,
    /// The number of further nodes without a vote. They seal images, and are numbered after the others.
    pub workers: u32,
    /// How nodes are started.
    pub driver: Driver,
    /// The hosts on which the driver `hosts` places nodes. Other drivers ignore them.
    pub hosts: Vec<Host>,
    /// Whether links use TLS. Plain TCP is only allowed for nodes on loopback.
    pub tls: bool,
    /// The resource limits of each node. They do not apply to processes.
    pub limits: NodeLimits,
    /// A node whose disk is slow, if one is.
    pub slow_disk: Option<SlowDisk>,
    /// How a node is chosen to seal an image.
    pub policy: Policy,
    /// How much longer each image occupies a sealing thread.
    pub simulated_work: Duration,
    /// Who assigns sealing tasks.
    pub coordinator: Coordinator,
    /// The database in which the nodes keep their log; `None` if they replicate it among themselves.
    pub store: Option<Database>,
    /// The executables of the nodes.
    pub programs: NodePrograms,
    /// The round trips between nodes, and to the clients.
    pub distance: Distance,
    /// Nodes, client and workload, if the system is [`System::Custom`].
    pub custom: Option<Box<Custom>>,
}

impl Cluster {
    pub(crate) fn operation_names(&self) -> OperationNames {
        self.custom.as_ref().map(|custom| custom.operation_names()).unwrap_or_default()
    }

    /// Whether the scenario names nodes that are already running.
    pub fn is_running(&self) -> bool {
        self.node().is_some_and(Node::is_running)
    }

    /// Whether a run can tell which node leads.
    pub fn names_leader(&self) -> bool {
        self.client().is_none_or(|client| client.has_status)
    }

    /// `[node]`, unless the system is built in.
    pub fn node(&self) -> Option<&Node> {
        Some(&self.custom.as_ref()?.node)
    }

    /// `[client]`, unless the system is built in.
    pub fn client(&self) -> Option<&Client> {
        Some(&self.custom.as_ref()?.client)
    }

    /// `[workload]`, unless the system is built in.
    pub fn workload(&self) -> Option<&Workload> {
        Some(&self.custom.as_ref()?.workload)
    }

    /// Whether Veil brings the nodes, the client and the workload itself.
    pub fn is_built_in(&self) -> bool {
        self.custom.is_none()
    }

    /// The folder to which the paths of `[node]` and `[client]` are relative.
    pub fn folder(&self) -> Option<&Path> {
        Some(&self.custom.as_ref()?.folder)
    }

    /// What the nodes of `[node]` are started from.
    pub fn source(&self) -> Option<&Source> {
        Some(&self.node()?.source)
    }

    /// Whether the nodes are services of a Compose project.
    pub fn is_compose(&self) -> bool {
        matches!(self.source(), Some(Source::Compose { .. }))
    }

    /// Whether each node has a network namespace of its own.
    pub fn is_isolated(&self) -> bool {
        self.node().is_some_and(Node::is_isolated)
    }

    /// Whether the nodes are the user's commands, and use the network of this machine.
    pub fn has_commands_on_shared_network(&self) -> bool {
        self.source() == Some(&Source::Commands) && !self.is_isolated()
    }

    /// Which node gets a request of `[client]`.
    pub fn route(&self) -> Option<Route> {
        Some(self.client()?.route)
    }

    /// Whether a client turns to another node by itself.
    pub fn fails_over(&self) -> bool {
        self.client().is_some_and(|client| client.fails_over)
    }

    /// Whether operations have the user's own names, and not those of a standard workload.
    pub fn has_named_requests(&self) -> bool {
        self.client().is_some_and(|client| client.named.is_some())
    }

    /// The templates of `[client.http]`, by name.
    pub fn http_requests(&self) -> Option<&BTreeMap<&'static str, Request>> {
        match &self.client()?.driving {
            Driving::Http(requests) => Some(requests),
            Driving::Program { .. } => None,
        }
    }

    /// How long the system may take to recover, if `[client]` says so.
    pub fn convergence(&self) -> Option<Duration> {
        Some(self.client()?.timeouts.convergence)
    }

    /// Whether the scenario states rules of its own, so that each of its runs has properties.
    pub fn has_rules(&self) -> bool {
        self.custom.as_ref().is_some_and(|custom| custom.has_rules())
    }

    /// The rules for stored data.
    pub fn data_rules(&self) -> &[DataRule] {
        self.custom.as_ref().map_or(&[], |custom| &custom.data_rules)
    }

    /// What has to be kept out of a run's files and output.
    pub fn secrets(&self) -> Secrets {
        self.custom.as_ref().map(|custom| custom.secrets()).unwrap_or_default()
    }

    /// Leaves out `node.prepare`, because an earlier run has done that.
    pub fn skip_prepare(&mut self) {
        self.custom.iter_mut().for_each(|custom| custom.node.skip_prepare());
    }
}
