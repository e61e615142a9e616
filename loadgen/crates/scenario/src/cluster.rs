//! What callers ask about the cluster of a scenario, whichever system it runs.

use std::{collections::BTreeMap, path::Path, time::Duration};

use crate::{
    Cluster,
    client::{Client, Driving, OperationNames, Request, Route},
    node::{Node, Source},
    rules::DataRule,
    secrets::Secrets,
    workload::Workload,
};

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
