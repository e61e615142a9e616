//! The effect of `bit_rot`. The node is restarted, so that it reads the damage, and may refuse its data.
//!
//! A real node is restarted at the injection. Its caches would hide the damage, and many servers only read their files
//! after they have begun to listen.

use std::sync::OnceLock;

use loadgen_cluster::{
    Cluster,
    disk::{Corruption, FaultyDisks},
    error::without_hints,
    evidence::{Observation, finding},
};
use veil_types::NodeId;

use super::machine::{EXIT_GRACE, Observations, exit_within, machines, quote_log};
use crate::fault::{
    Effect, FaultError, FaultFuture, Site,
    nodes::replace::{can_replace, rejoin_empty},
};

pub(super) struct Rotting {
    node: NodeId,
    files: String,
    how: Corruption,
    /// Why the node has not started.
    refusal: OnceLock<String>,
    observed: Observations,
}

impl Rotting {
    pub(super) fn new(site: &Site, files: &str, how: Corruption) -> Self {
        Self {
            node: site.node,
            files: files.to_owned(),
            how,
            refusal: OnceLock::new(),
            observed: Observations::default(),
        }
    }

    /// Starts a real node. One that does not get ready is left down.
    async fn try_start(&self, cluster: &dyn Cluster) -> Result<(), FaultError> {
        if self.refusal.get().is_none()
            && let Err(error) = cluster.restart(self.node).await
        {
            self.refusal.get_or_init(|| without_hints(error));
            cluster.kill(self.node).await?;
        }
        Ok(())
    }

    /// Brings a real node back if it has refused its data.
    async fn recover(&self, cluster: &dyn Cluster, disks: &dyn FaultyDisks) -> Result<(), FaultError> {
        let refusal = match self.refusal.get() {
            Some(why) => Some(why.clone()),
            None => exit_within(cluster, self.node, EXIT_GRACE).await,
        };
        disks.excuse(self.node, false);
        let Some(why) = refusal else {
            self.observed.add([Observation::text(finding::ACCEPTED, "the node runs with these files")]);
            return Ok(());
        };
        self.observed.add([quote_log("refused", &why)]);
        if cluster.members().len() >= 3 && can_replace(cluster) {
            self.replace(cluster).await?;
            self.observed.add([Observation::text("replaced", "an empty node took its place")]);
            return Ok(());
        }
        self.observed.add(disks.repair(self.node).await?);
        Ok(cluster.restart(self.node).await?)
    }

    async fn replace(&self, cluster: &dyn Cluster) -> Result<(), FaultError> {
        cluster.wipe(self.node).await?;
        rejoin_empty(cluster, self.node).await
    }
}

impl Effect for Rotting {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            let node = self.node;
            let Some(disks) = cluster.faulty_disks() else {
                return Ok(machines(cluster, node)?.flip_bit(node).await?);
            };
            self.observed.add(disks.find_bypass(node, cluster.pids(node).await).await?);
            let stopped = cluster.stop(node).await;
            disks.excuse(node, true);
            self.observed.add(disks.corrupt(node, self.files.clone(), self.how).await?);
            self.try_start(cluster).await?;
            Ok(stopped?)
        })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            if let Some(disks) = cluster.faulty_disks() {
                return self.recover(cluster, disks).await;
            }
            // The node may have ended by itself, if it has read the bit.
            cluster.stop(self.node).await?;
            self.heal_while_down(cluster).await
        })
    }

    fn heal_while_down<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            if let Some(disks) = cluster.faulty_disks() {
                self.try_start(cluster).await?;
                return self.recover(cluster, disks).await;
            }
            if machines(cluster, self.node)?.try_restart(self.node).await? {
                return Ok(());
            }
            self.replace(cluster).await
        })
    }

    fn take_observations(&self) -> Vec<Observation> {
        self.observed.take()
    }
}
