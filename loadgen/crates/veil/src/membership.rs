//! Changes the members of a Veil cluster.

use loadgen_cluster::{Cluster, spec::NodeSpec};
use loadgen_scenario::fault::{FaultError, FaultFuture};
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_types::NodeId;

/// Removes a node whose data was deleted from the members, starts it, and adds it again.
///
/// This is no `Operator`, because other implementations of the released [`Cluster`] have none.
pub fn rejoin(cluster: &dyn Cluster, node: NodeId) -> FaultFuture<'_> {
    Box::pin(async move {
        let member = cluster.members().iter().find(|member| member.id == node);
        let member = member.ok_or(FaultError::NoNode { node })?.clone();
        let failed =
            |what| move |source: ClientError| FaultError::Membership { node, what, source: source.into() };
        // The others may have to elect a leader, and to send all data.
        let deadline = || Instant::now() + NodeSpec::TIMEOUT;
        let addresses = cluster.members().iter().map(|member| member.client.clone()).collect();
        let client = Client::new(cluster.network()?, addresses, 1).map_err(failed("reach the others"))?;
        client.operator().remove_member(node).deadline(deadline()).await.map_err(failed("remove it"))?;
        cluster.restart(node).await?;
        client.operator().add_member(member).deadline(deadline()).await.map_err(failed("add it"))
    })
}
