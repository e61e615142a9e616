//! What a run asks of any system under test.

use std::{collections::BTreeMap, future::ready};

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::Cluster;
use loadgen_record::{Readback, StageSample};
use tokio::time::Instant;
use veil_client::ClientError;
use veil_types::NodeId;

use crate::observe::Observer;

/// The number of the node at each address.
pub(crate) type NodeIds = BTreeMap<String, NodeId>;

/// The requests that a run itself sends to the nodes, in the protocol of their system.
pub(crate) trait SystemUnderTest: Send + Sync {
    /// The addresses at which the nodes serve clients.
    fn addresses(&self) -> Vec<String>;

    /// Begins to observe the nodes. Times are relative to `start`.
    fn observe(&self, start: Instant) -> Result<Observer, ClientError>;

    /// Asks which node is at which address.
    fn ids(&self) -> LocalBoxFuture<'_, NodeIds>;

    /// The final state of every node.
    fn read_back<'a>(&'a self, ids: &'a NodeIds) -> LocalBoxFuture<'a, Readback>;

    /// How long writes spent in each stage, if the system reports it.
    fn stages<'a>(&'a self, _: &'a NodeIds) -> LocalBoxFuture<'a, Vec<StageSample>> {
        Box::pin(ready(Vec::new()))
    }

    /// What has kept these requests from being answered, if that is the fault of the scenario.
    fn failure(&self) -> Option<String> {
        None
    }
}

pub(crate) fn member_ids(cluster: &dyn Cluster) -> NodeIds {
    cluster.members().iter().map(|member| (member.client.clone(), member.id)).collect()
}

pub(crate) fn client_addresses(cluster: &dyn Cluster) -> Vec<String> {
    cluster.members().iter().map(|member| member.client.clone()).collect()
}
