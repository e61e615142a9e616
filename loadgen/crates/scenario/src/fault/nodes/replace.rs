//! `replace`: the node is killed, and its data is deleted. To heal this, the node is removed from the members, started
//! without data, and added again. Then the others send it all of their data.

use std::time::Duration;

use loadgen_cluster::{Cluster, DriverError};
use veil_types::NodeId;

use crate::fault::{Capability, Definition, Effect, FaultError, FaultFuture, ProcessState, Properties, Site};

/// How long a replacement may be unavailable, while it receives all data.
pub(crate) const RECOVERY: Duration = Duration::from_secs(10);

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Replace;

impl Definition for Replace {
    fn properties(&self) -> Properties {
        Properties {
            name: "replace",
            about: "SIGKILL, and its storage is gone; an empty node takes its place",
            participle: "replaced by an empty node",
            capability: Capability::Membership,
            process_state: ProcessState::Killed,
            destroys_data: true,
            has_one_target: true,
            least_nodes: 2,
            ends_tenure: true,
            silences: true,
            // The members can only be changed while all other nodes are available.
            affected: |nodes| nodes,
            least_recovery: RECOVERY,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(Replacing(site.node))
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
    cluster.members().len() > 1 && cluster.operator().is_some_and(|operator| operator.can_replace())
}

/// Replaces a node that is down, and whose data was deleted, with an empty one.
pub(crate) async fn rejoin_empty(cluster: &dyn Cluster, node: NodeId) -> Result<(), FaultError> {
    let operator =
        cluster.operator().ok_or_else(|| DriverError::new("the members of this system cannot be changed"))?;
    Ok(operator.rejoin(cluster, node).await?)
}
