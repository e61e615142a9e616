//! `power_cut`: the node's machine loses its power. Its connections stay open at the other ends. Healed by a restart
//! from the same folder.

use loadgen_cluster::{Cluster, evidence::Observation};
use veil_types::NodeId;

use super::machine::{Observations, machines};
use crate::fault::{Capability, Definition, Effect, FaultFuture, ProcessState, Properties, Site};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct PowerCut;

impl Definition for PowerCut {
    fn properties(&self) -> Properties {
        Properties {
            name: "power_cut",
            about: "it loses power and what it has not synced; started again from its folder",
            participle: "left without power",
            capability: Capability::Power,
            process_state: ProcessState::Killed,
            is_local_outage: true,
            ends_tenure: true,
            silences: true,
            may_hit_majority: true,
            waits_for_files: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(PowerLoss { node: site.node, observed: Observations::default() })
    }
}

struct PowerLoss {
    node: NodeId,
    observed: Observations,
}

impl Effect for PowerLoss {
    fn arm<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            let Some(disks) = cluster.faulty_disks() else { return Ok(()) };
            cluster.halt(self.node).await?;
            self.observed.add(disks.find_bypass(self.node, cluster.pids(self.node).await).await?);
            Ok(disks.freeze(self.node).await?)
        })
    }

    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            match cluster.faulty_disks() {
                Some(_) => Ok(cluster.kill(self.node).await?),
                None => Ok(machines(cluster, self.node)?.cut_power(self.node).await?),
            }
        })
    }

    fn complete<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            if let Some(disks) = cluster.faulty_disks() {
                self.observed.add(disks.crash(self.node).await?);
            }
            Ok(())
        })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            cluster.restart(self.node).await?;
            if let Some(disks) = cluster.faulty_disks() {
                // Recovery shows which files hold data.
                self.observed.add(disks.find_bypass(self.node, cluster.pids(self.node).await).await?);
            }
            Ok(())
        })
    }

    fn take_observations(&self) -> Vec<Observation> {
        self.observed.take()
    }
}
