//! The effect of the faults under which a disk misbehaves until it is healed.

use loadgen_cluster::{
    Cluster,
    disk::{DiskFault, FaultyDisks},
    evidence::Observation,
};
use veil_env::disk::DiskTrouble;
use veil_types::NodeId;

use super::machine::{Observations, machines, quote_log};
use crate::fault::{Effect, FaultError, FaultFuture};

pub(super) fn disturbance(node: NodeId, fault: DiskFault) -> Box<dyn Effect> {
    Box::new(Disturbance { node, fault, observed: Observations::default() })
}

struct Disturbance {
    node: NodeId,
    fault: DiskFault,
    observed: Observations,
}

impl Disturbance {
    /// Injects or heals it on a simulated disk, or on a volume of limited size.
    async fn set_unmounted(&self, cluster: &dyn Cluster, is_active: bool) -> Result<(), FaultError> {
        let node = self.node;
        let trouble = match self.fault {
            DiskFault::Hang(stall) => DiskTrouble::Hangs(stall),
            DiskFault::Error => DiskTrouble::Fails,
            DiskFault::SlowSync(_) => return Err(FaultError::NoMachine { node }),
            DiskFault::Full => {
                let disks = cluster.disks().ok_or(FaultError::NoDisk { node })?;
                return Ok(if is_active { disks.fill(node) } else { disks.free(node) }.await?);
            }
        };
        Ok(machines(cluster, node)?.disturb_disk(node, is_active.then_some(trouble)).await?)
    }

    /// Heals the disk, and restarts the node if it has exited. A later exit is left to the run's supervisor.
    async fn heal_mounted(&self, cluster: &dyn Cluster, disks: &dyn FaultyDisks) -> Result<(), FaultError> {
        self.observed.add(disks.heal(self.node, self.fault).await?);
        let exit = cluster.reap(self.node).await;
        disks.excuse(self.node, false);
        if let Some(log) = exit {
            self.observed.add([quote_log("exited", &log)]);
            cluster.restart(self.node).await?;
        }
        Ok(())
    }
}

impl Effect for Disturbance {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            let Some(disks) = cluster.faulty_disks() else { return self.set_unmounted(cluster, true).await };
            // Lets the driver notice an earlier crash, which this fault does not explain.
            cluster.processes(self.node).await;
            disks.excuse(self.node, true);
            self.observed.add(disks.find_bypass(self.node, cluster.pids(self.node).await).await?);
            Ok(disks.inject(self.node, self.fault).await?)
        })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            if let Some(disks) = cluster.faulty_disks() {
                return self.heal_mounted(cluster, disks).await;
            }
            self.set_unmounted(cluster, false).await?;
            if self.fault == DiskFault::Error {
                // The node may still be about to end.
                cluster.stop(self.node).await?;
                cluster.restart(self.node).await?;
            }
            Ok(())
        })
    }

    fn heal_while_down<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        match cluster.faulty_disks() {
            Some(disks) => Box::pin(self.heal_mounted(cluster, disks)),
            None => Box::pin(self.set_unmounted(cluster, false)),
        }
    }

    fn take_observations(&self) -> Vec<Observation> {
        self.observed.take()
    }
}
