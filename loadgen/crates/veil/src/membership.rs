//! Changes the members of a Veil cluster.

use std::future::ready;

use loadgen_cluster::{
    Cluster, DriverError, DriverFuture, Operator, error::LocalError, evidence::Observation, operator::Action,
    spec::NodeSpec,
};
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_types::NodeId;

/// Administers a cluster through Veil's own client.
pub(crate) struct VeilOperator;

impl Operator for VeilOperator {
    /// Only the user's own system has commands.
    fn perform(&self, _: Action, _: NodeId) -> DriverFuture<'_> {
        Box::pin(ready(Ok(())))
    }

    fn can_replace(&self) -> bool {
        true
    }

    fn rejoin<'a>(&'a self, cluster: &'a dyn Cluster, node: NodeId) -> DriverFuture<'a> {
        Box::pin(async move {
            let member = cluster.members().iter().find(|member| member.id == node);
            let member = member.ok_or(LocalError::UnknownNode { node })?.clone();
            let failed = |what| {
                move |error: ClientError| {
                    DriverError::new(format!("node n{node} cannot be replaced: cannot {what}: {error}"))
                }
            };
            // The others may have to elect a leader, and to send all data.
            let deadline = || Instant::now() + NodeSpec::TIMEOUT;
            let addresses = cluster.members().iter().map(|member| member.client.clone()).collect();
            let client = Client::new(cluster.network()?, addresses, 1).map_err(failed("reach the others"))?;
            client.operator().remove_member(node).deadline(deadline()).await.map_err(failed("remove it"))?;
            cluster.restart(node).await?;
            client.operator().add_member(member).deadline(deadline()).await.map_err(failed("add it"))
        })
    }

    fn take_effects(&self, _: &str, _: NodeId) -> Vec<Observation> {
        Vec::new()
    }
}
