//! The nodes and services of a running cluster, and their names.

use loadgen_cluster::{Cluster, process_name};
use veil_types::NodeId;

use crate::member::SERVICE_PREFIX;

/// Where a fault acts.
pub struct Site<'a> {
    /// Its target.
    pub node: NodeId,
    /// The cluster.
    pub topology: &'a Topology,
    /// The other ends of the links to which the key `with` limits it. They may include the clients.
    pub with: Option<Vec<NodeId>>,
}

impl Site<'_> {
    /// The members whose links to the target it may change.
    pub fn members(&self) -> Vec<NodeId> {
        self.with.clone().unwrap_or_else(|| self.topology.all())
    }
}

/// Everything in a cluster that has links.
#[derive(Debug, Clone, Default)]
pub struct Topology {
    /// The nodes, in order.
    pub nodes: Vec<NodeId>,
    /// The other containers of a Compose project. Replicas have the same name.
    pub services: Vec<(NodeId, String)>,
}

impl Topology {
    /// That of a running cluster.
    pub fn of(cluster: &dyn Cluster) -> Self {
        Self {
            nodes: cluster.members().iter().map(|member| member.id).collect(),
            services: cluster.services(),
        }
    }

    /// Nodes and services.
    pub fn all(&self) -> Vec<NodeId> {
        self.nodes.iter().copied().chain(self.services.iter().map(|(id, _)| *id)).collect()
    }

    /// The node with this name, or else the containers of the service.
    pub fn named(&self, name: &str) -> Vec<NodeId> {
        if let Some(node) = self.nodes.iter().find(|node| process_name(**node) == name) {
            return vec![*node];
        }
        let name = name.strip_prefix(SERVICE_PREFIX).unwrap_or(name);
        self.services.iter().filter(|(_, service)| service == name).map(|(id, _)| *id).collect()
    }
}
