//! `rolling_update`: all nodes are replaced, as in a deploy. It ends when the last old one has.

use loadgen_cluster::{Cluster, DriverError, DriverFuture, Rollout};

use crate::{
    Member,
    fault::{Capability, Definition, Effect, Properties, Site, effect::DriverCalls},
};

/// It has no settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct RollingUpdate;

fn step<'a>(cluster: &'a dyn Cluster, take: fn(&'a dyn Rollout) -> DriverFuture<'a>) -> DriverFuture<'a> {
    Box::pin(async move {
        take(cluster.rollout().ok_or_else(|| DriverError::new("these nodes are no pods"))?).await
    })
}

impl Definition for RollingUpdate {
    fn properties(&self) -> Properties {
        Properties {
            name: "rolling_update",
            about: "all nodes are replaced, as in a deploy",
            participle: "replaced by a rolling update",
            capability: Capability::Rollout,
            heals_by_itself: true,
            is_tolerable: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(DriverCalls {
            node: site.node,
            inject: |cluster, _| step(cluster, Rollout::begin),
            heal: |cluster, _| step(cluster, Rollout::finish),
        })
    }

    /// It acts on all nodes, and is recorded once.
    fn own_targets(&self, _: u32) -> Option<Vec<Member>> {
        Some(vec![Member::Node(1)])
    }
}
