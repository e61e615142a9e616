//! Routes every connection to a node through a proxy, one for each caller and port, so that faults can shape or cut
//! each link on its own.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    path::Path,
    time::Duration,
};

use loadgen_cluster::{
    DriverError,
    error::{LocalError, at_path},
    link::{Links, OUTSIDE, Proxy, Shape},
};
use tokio::time::Instant;
use veil_config::Route;
use veil_consensus::raft::{ClusterAnswer, ClusterRequest};
use veil_env::network::Network;
use veil_types::{Member, NodeId};
use veil_wire::{connection::Connection, frame::Link};

/// A probe without an answer within this time has failed. The distance of its link adds to it.
pub const PROBE_TIMEOUT: Duration = Duration::from_millis(400);

/// The routes of one cluster, and the proxies behind them.
#[derive(Debug)]
pub struct Routes {
    links: Links,
    routes: BTreeMap<NodeId, Vec<Route>>,
    /// Where each node reaches the cluster port of each other one.
    cluster_ports: BTreeMap<(NodeId, NodeId), SocketAddr>,
    _proxies: Vec<Proxy>,
}

impl Routes {
    /// Starts the proxies for all links between these nodes, and from outside to each node. They listen on `at`, an
    /// address of this machine that the nodes can reach. `seed` decides jitter, loss and resets.
    ///
    /// # Errors
    /// When no port is free.
    pub async fn around(members: &[Member], at: IpAddr, seed: u64) -> Result<Self, DriverError> {
        let nodes: Vec<NodeId> = std::iter::once(OUTSIDE).chain(members.iter().map(|m| m.id)).collect();
        let links = Links::between(&nodes);
        let (mut routes, mut cluster_ports, mut proxies) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        for from in nodes {
            let mut own = Vec::new();
            for member in members {
                let (Some(there), Some(back)) =
                    (links.lane((from, member.id)), links.lane((member.id, from)))
                else {
                    continue;
                };
                for address in [&member.client, &member.cluster] {
                    let target = parse(address)?;
                    // Each proxy has its own random numbers.
                    let seed = seed.wrapping_add(proxies.len() as u64);
                    let proxy = Proxy::start(at, target, there.clone(), back.clone(), seed).await;
                    let proxy = proxy.map_err(|source| LocalError::Port { address: at, source })?;
                    if address == &member.cluster {
                        cluster_ports.insert((from, member.id), proxy.address());
                    }
                    own.push(Route { to: address.clone(), via: proxy.address().to_string() });
                    proxies.push(proxy);
                }
            }
            routes.insert(from, own);
        }
        Ok(Self { links, routes, cluster_ports, _proxies: proxies })
    }

    /// The routes that a node, or [`OUTSIDE`], must use.
    pub fn of(&self, from: NodeId) -> &[Route] {
        self.routes.get(&from).map_or(&[], Vec::as_slice)
    }

    /// The links, which faults change.
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// How long it takes to connect from one node to another, until that node says hello; `None` if it fails. The
    /// connection takes the same route as those of the node `from`.
    pub async fn comes_through(&self, network: &dyn Network, from: NodeId, to: NodeId) -> Option<Duration> {
        let address = self.cluster_ports.get(&(from, to))?;
        says_hello(network, &address.to_string(), &self.links.shape((from, to))).await
    }
}

/// How long the node at this cluster address takes to say hello over `network`, along a link of this shape; `None` if
/// it does not.
pub async fn says_hello(network: &dyn Network, address: &str, link: &Shape) -> Option<Duration> {
    let began = Instant::now();
    let limit = PROBE_TIMEOUT + link.opening_delay();
    let opened = Connection::<ClusterRequest, ClusterAnswer>::open(network, address, Link::Cluster, limit);
    opened.await.is_ok().then(|| began.elapsed())
}

/// The socket address that this text stands for.
pub fn parse(address: &str) -> Result<SocketAddr, DriverError> {
    address.parse().map_err(std::io::Error::other).map_err(at_path(Path::new(address)))
}
