//! `replace`: the node is killed, and its data is deleted. To heal this, the node is removed from the members, started
//! without data, and added again. Then the others send it all of their data.

use std::time::Duration;

use loadgen_cluster::{Cluster, operator::Action, spec::NodeSpec};
use tokio::time::Instant;
use veil_client::Client;
use veil_types::NodeId;

use crate::fault::{Capability, Definition, Effect, FaultError, FaultFuture, ProcessState};

/// How long the others may take to remove or add the node. They may have to elect a leader, and to send all data.
const TIMEOUT: Duration = NodeSpec::TIMEOUT;
/// How long a replacement may be unavailable, while it receives all data.
pub(crate) const RECOVERY: Duration = Duration::from_secs(10);

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Replace;

impl Definition for Replace {
    fn name(&self) -> &'static str {
        "replace"
    }

    fn about(&self) -> &'static str {
        "SIGKILL, and its storage is gone; an empty node takes its place"
    }

    fn participle(&self) -> &'static str {
        "replaced by an empty node"
    }

    fn capability(&self) -> Capability {
        Capability::Membership
    }

    fn process_state(&self) -> ProcessState {
        ProcessState::Killed
    }

    fn destroys_data(&self) -> bool {
        true
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(Replacing(node))
    }

    fn has_one_target(&self) -> bool {
        true
    }

    fn least_nodes(&self) -> u32 {
        2
    }

    fn ends_tenure(&self) -> bool {
        true
    }

    fn silences(&self) -> bool {
        true
    }

    /// The members can only be changed while all other nodes are available.
    fn affected(&self, nodes: usize) -> usize {
        nodes
    }

    fn recovery(&self, usually: Duration) -> Duration {
        usually.max(RECOVERY)
    }
}

struct Replacing(NodeId);

impl Effect for Replacing {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            cluster.kill(self.0).await?;
            Ok(cluster.wipe(self.0).await?)
        })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(rejoin_empty(cluster, self.0))
    }
}

/// Whether an empty node is known to get its data back from the others.
pub(crate) fn can_replace(cluster: &dyn Cluster) -> bool {
    let is_veil = cluster.states().is_none();
    cluster.members().len() > 1 && cluster.operator().map_or(is_veil, |operator| operator.can_replace())
}

/// Replaces a node that is down, and whose data was deleted, with an empty one.
pub(crate) async fn rejoin_empty(cluster: &dyn Cluster, node: NodeId) -> Result<(), FaultError> {
    let Some(operator) = cluster.operator() else { return rejoin_veil(cluster, node).await };
    operator.perform(Action::Remove, node).await?;
    operator.perform(Action::Add, node).await?;
    cluster.restart(node).await?;
    Ok(operator.perform(Action::Join, node).await?)
}

/// This is no `Operator`, because other implementations of the released [`Cluster`] have none.
async fn rejoin_veil(cluster: &dyn Cluster, node: NodeId) -> Result<(), FaultError> {
    let member = cluster.members().iter().find(|member| member.id == node);
    let member = member.ok_or(FaultError::NoNode { node })?.clone();
    let failed = |what: &'static str| move |source| FaultError::Membership { node, what, source };
    let addresses = cluster.members().iter().map(|member| member.client.clone()).collect();
    let client = Client::new(cluster.network()?, addresses, 1).map_err(failed("reach the others"))?;
    let removed = client.operator().remove_member(node).deadline(Instant::now() + TIMEOUT).await;
    removed.map_err(failed("remove it"))?;
    cluster.restart(node).await?;
    let added = client.operator().add_member(member).deadline(Instant::now() + TIMEOUT).await;
    added.map_err(failed("add it"))
}
