//! What callers ask about the cluster of a scenario, whichever system it runs.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use crate::{
    Cluster, Database, Distance, Driver, NodeLimits, SlowDisk, System, UserSystem, VeilSettings,
    client::{Client, Driving, OperationNames, Request, Route},
    node::{Node, Source},
    rules::DataRule,
    secrets::Secrets,
    workload::{Model, Workload},
};

impl Cluster {
    /// Processes on this machine, without resource limits or distance.
    pub fn new(system: System, nodes: u32) -> Self {
        Self {
            system,
            nodes,
            driver: Driver::Process,
            hosts: Vec::new(),
            image: None,
            limits: NodeLimits::default(),
            distance: Distance::default(),
        }
    }

    /// The user's description of the system, unless that is built in. To learn one fact, ask for that fact.
    pub fn user_system(&self) -> Option<&UserSystem> {
        if let System::User(system) = &self.system { Some(system) } else { None }
    }

    pub(crate) fn user_system_mut(&mut self) -> Option<&mut UserSystem> {
        if let System::User(system) = &mut self.system { Some(system) } else { None }
    }

    pub(crate) fn veil(&self) -> Option<&VeilSettings> {
        if let System::Veil(settings) = &self.system { Some(settings) } else { None }
    }

    /// The number of nodes without a vote. They are numbered after the others.
    pub fn workers(&self) -> u32 {
        self.veil().map_or(0, |veil| veil.workers)
    }

    /// The number of nodes, with or without a vote.
    pub fn size(&self) -> u32 {
        self.nodes + self.workers()
    }

    /// The node whose disk is slow for the whole run.
    pub fn slow_disk(&self) -> Option<SlowDisk> {
        self.veil()?.slow_disk
    }

    /// The database in which the nodes keep their log.
    pub fn store(&self) -> Option<&Database> {
        self.veil()?.store.as_ref()
    }

    /// Whether the run gives the nodes certificates.
    pub(crate) fn has_tls(&self) -> bool {
        self.veil().is_some_and(|veil| veil.tls)
    }

    pub(crate) fn runs_commands(&self) -> bool {
        self.workload().is_some_and(|workload| workload.model == Model::Commands)
    }

    pub(crate) fn operation_names(&self) -> OperationNames {
        self.user_system().map(UserSystem::operation_names).unwrap_or_default()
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
        Some(&self.user_system()?.node)
    }

    /// `[client]`, unless the system is built in.
    pub fn client(&self) -> Option<&Client> {
        Some(&self.user_system()?.client)
    }

    /// `[workload]`, unless the system is built in.
    pub fn workload(&self) -> Option<&Workload> {
        Some(&self.user_system()?.workload)
    }

    /// `[workload]`, to change it.
    pub fn workload_mut(&mut self) -> Option<&mut Workload> {
        Some(&mut self.user_system_mut()?.workload)
    }

    /// The folder to which the paths of `[node]` and `[client]` are relative.
    pub fn folder(&self) -> Option<&Path> {
        Some(&self.user_system()?.folder)
    }

    /// That folder, to change it.
    pub fn folder_mut(&mut self) -> Option<&mut PathBuf> {
        Some(&mut self.user_system_mut()?.folder)
    }

    /// What the nodes of `[node]` are started from.
    pub fn source(&self) -> Option<&Source> {
        Some(&self.node()?.source)
    }

    /// The Compose services that are its nodes, in their order.
    pub(crate) fn node_services(&self) -> &[String] {
        self.source().map_or(&[], Source::services)
    }

    /// Whether the nodes are services of a Compose project.
    pub fn is_compose(&self) -> bool {
        matches!(self.source(), Some(Source::Compose(_)))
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
        self.client().is_some_and(|client| client.fails_over) || self.has_manifests()
    }

    /// Whether the nodes are the pods behind a Service, which Kubernetes replaces by itself.
    pub fn has_manifests(&self) -> bool {
        matches!(self.source(), Some(Source::Manifests(_)))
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
        self.user_system().is_some_and(UserSystem::has_rules)
    }

    /// The rules for stored data.
    pub fn data_rules(&self) -> &[DataRule] {
        self.user_system().map_or(&[], |system| &system.data_rules)
    }

    /// What has to be kept out of a run's files and output.
    pub fn secrets(&self) -> Secrets {
        self.user_system().map(UserSystem::secrets).unwrap_or_default()
    }

    /// Leaves out `node.prepare`, because an earlier run has done that.
    pub fn skip_prepare(&mut self) {
        if let Some(system) = self.user_system_mut() {
            system.node.skip_prepare();
        }
    }
}
