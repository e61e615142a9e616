//! `disk_full`: fills up the disk; healed by freeing the space again.

use loadgen_cluster::{Cluster, DiskControl, Driver, NodeLimits};
use veil_types::NodeId;

use crate::fault::{Definition, Effect, FaultError, FaultFuture};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct DiskFull;

impl Definition for DiskFull {
    fn name(&self) -> &'static str {
        "disk_full"
    }

    fn about(&self) -> &'static str {
        "its disk is filled up"
    }

    fn participle(&self) -> &'static str {
        "left without disk space"
    }

    fn effect(&self, _: &[NodeId], node: NodeId) -> Box<dyn Effect> {
        Box::new(Filling(node))
    }

    fn unavailable(&self, driver: Driver) -> Option<&'static str> {
        let reason =
            "it needs a volume of limited size for each node, and processes share this machine's disk";
        (driver == Driver::Process).then_some(reason)
    }

    fn lacks(&self, limits: &NodeLimits) -> Option<(&'static str, &'static str)> {
        let wrong = "fills a disk of limited size, and there is no limit";
        limits.disk_bytes.is_none().then_some((wrong, "disk = \"64MiB\" or another size in [cluster]"))
    }
}

struct Filling(NodeId);

impl Filling {
    fn disks<'a>(&self, cluster: &'a dyn Cluster) -> Result<&'a dyn DiskControl, FaultError> {
        cluster.disks().ok_or(FaultError::NoDisk { node: self.0 })
    }
}

impl Effect for Filling {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move { Ok(self.disks(cluster)?.fill(self.0).await?) })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move { Ok(self.disks(cluster)?.free(self.0).await?) })
    }
}
