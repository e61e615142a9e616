//! `drop_connections`: the node's open connections end while new ones work, as when a NAT or a load balancer forgets them.

use std::time::Duration;

use futures_util::future::try_join_all;
use loadgen_cluster::{
    Cluster, LinkNeeds,
    link::{DirectedLink, OUTSIDE},
};
use veil_types::NodeId;

use super::probe::{self, both_ways};
use crate::{
    fault::{Capability, Definition, Dice, Effect, FaultFuture, FaultKey, Healthy, Properties, Site},
    keys::format::*,
};

/// How much longer chaos lets a system recover from a silent drop, which only its timeouts can detect.
const DETECTION: Duration = Duration::from_secs(10);

/// How the connections end.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct DropConnections {
    /// Whether both ends get a reset. Otherwise nothing arrives any more, even after the heal.
    pub reset: bool,
    /// Whether the clients are part of the system, and are treated like its nodes.
    pub includes_clients: bool,
}

impl DropConnections {
    fn between(self, node: NodeId, others: &[NodeId]) -> Dropping {
        Dropping {
            node,
            frees_clients: !self.reset && others.contains(&OUTSIDE),
            others: others.iter().filter(|other| **other != node).map(|other| (*other, self.reset)).collect(),
        }
    }
}

impl Definition for DropConnections {
    fn properties(&self) -> Properties {
        Properties {
            name: "drop_connections",
            about: "its open connections end for good, while new ones work",
            participle: "disconnected",
            takes_ends: true,
            capability: Capability::Network,
            link_needs: LinkNeeds::Breaks,
            suits_peers: true,
            may_hit_majority: true,
            added_recovery: if self.reset { Duration::ZERO } else { DETECTION },
            dead_connection_timeout: (!self.reset).then_some(Duration::from_secs(60)),
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        let mut dropping = self.between(site.node, &site.members());
        if site.with.is_none() {
            // The stale connections of any other client would be charged to the system.
            dropping.others.push((OUTSIDE, self.reset || !self.includes_clients));
        }
        Box::new(dropping)
    }

    fn resolve(&mut self, cluster: &crate::Cluster) -> Result<(), (String, String)> {
        self.includes_clients = cluster.system.properties().includes_client;
        Ok(())
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        let about = "whether [connections](scenarios.md#dropped-connections) end with a reset, or silently";
        vec![FaultKey::field("reset", &mut self.reset, flag().or_omitted(false), about)]
    }

    fn draw(&mut self, dice: &mut Dice) {
        self.reset = dice.among([false, false, true]);
        self.includes_clients = dice.includes_clients;
    }
}

/// The effect of this fault.
struct Dropping {
    node: NodeId,
    /// Each with whether its connections are reset.
    others: Vec<(NodeId, bool)>,
    /// Whether the heal resets the connections of clients.
    frees_clients: bool,
}

impl Effect for Dropping {
    fn links(&self) -> Vec<DirectedLink> {
        both_ways(self.node, self.others.iter().map(|(other, _)| *other))
    }

    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            let mut dropping = Vec::new();
            for (other, is_reset) in &self.others {
                dropping.push(cluster.drop_connections((self.node, *other), *is_reset));
            }
            try_join_all(dropping).await?;
            Ok(())
        })
    }

    /// Frees the clients, because the run's probes and final reads are among them.
    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            if self.frees_clients {
                cluster.drop_connections((self.node, OUTSIDE), true).await?;
            }
            Ok(())
        })
    }

    /// Checks that new connections can be opened.
    fn verify_healed<'a>(&'a self, cluster: &'a dyn Cluster, healthy: Healthy<'a>) -> FaultFuture<'a> {
        Box::pin(async move { probe::all(cluster, &self.links(), healthy).await })
    }
}
