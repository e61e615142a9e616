//! Routes every connection to a node through a proxy, one for each caller and port, so that faults can shape or cut
//! each link on its own.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    path::Path,
    sync::Arc,
    time::Duration,
};

use loadgen_cluster::{
    DriverError, DriverFuture,
    error::{LocalError, at_path},
    link::{DirectedLink, Lane, Links, OUTSIDE, Proxy, lead},
    spec::{Blueprint, Placement},
};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, duplex, split},
    time::{Instant, timeout},
};
use veil_env::network::{Network, Tcp};
use veil_types::NodeId;
use veil_types::settings::Route;

use crate::fabric::Fabric;

/// The name of the port that probes connect to.
pub(crate) const CLUSTER_PORT: &str = "cluster";

/// A probe without an answer within this time has failed. The distance of its link adds to it.
pub const PROBE_TIMEOUT: Duration = Duration::from_millis(400);

/// The routes of one cluster, and the proxies behind them.
#[derive(Debug)]
pub struct Routes {
    links: Links,
    routes: BTreeMap<NodeId, Vec<Route>>,
    /// Where probes reach the cluster port at the end of each link.
    cluster_ports: BTreeMap<DirectedLink, SocketAddr>,
    proxies: Vec<Proxy>,
    /// Where the proxies listen.
    at: IpAddr,
    seed: u64,
}

impl Routes {
    /// Starts the proxies for all links between these nodes, and from outside to each node, and sets their routes. They
    /// listen on `at`, an address of this machine that the nodes can reach. `seed` decides jitter, loss and resets.
    ///
    /// # Errors
    /// When no port is free.
    pub async fn open(placements: &mut [Placement], at: IpAddr, seed: u64) -> Result<Self, DriverError> {
        let mut routes = Self::between(placements.iter().map(|placement| placement.id), at, seed);
        for Placement { id, direct, host, outside, ports, client_routes, .. } in placements.iter_mut() {
            let earlier = routes.of(OUTSIDE).len();
            for (name, port) in ports.iter() {
                let known_as =
                    |from| SocketAddr::new(if from == OUTSIDE { *outside } else { *host }, *port).to_string();
                routes.add_port(*id, SocketAddr::new(*direct, *port), name == CLUSTER_PORT, known_as).await?;
            }
            *client_routes = routes.of(OUTSIDE)[earlier..].to_vec();
        }
        for placement in placements {
            placement.routes = routes.of(placement.id).to_vec();
        }
        Ok(routes)
    }

    fn between(nodes: impl Iterator<Item = NodeId>, at: IpAddr, seed: u64) -> Self {
        let ends: Vec<NodeId> = nodes.chain([OUTSIDE]).collect();
        let routes = ends.iter().map(|end| (*end, Vec::new())).collect();
        Self {
            links: Links::between(&ends),
            routes,
            cluster_ports: BTreeMap::new(),
            proxies: Vec::new(),
            at,
            seed,
        }
    }

    /// Gives every caller a route to a port of the node `to`.
    async fn add_port(
        &mut self,
        to: NodeId,
        target: SocketAddr,
        is_probed: bool,
        known_as: impl Fn(NodeId) -> String,
    ) -> Result<(), DriverError> {
        let callers: Vec<NodeId> = self.routes.keys().copied().collect();
        for from in callers {
            let Some(lanes) = self.links.lanes((from, to)) else { continue };
            let via = self.add_proxy(target, lanes).await?.to_string();
            self.routes.entry(from).or_default().push(Route { to: known_as(from), via });
            if let Some(lanes) = self.links.probe_lanes((from, to)).filter(|_| is_probed) {
                let address = self.add_proxy(target, lanes).await?;
                self.cluster_ports.insert((from, to), address);
            }
        }
        Ok(())
    }

    async fn add_proxy(
        &mut self,
        target: SocketAddr,
        (there, back): (Lane, Lane),
    ) -> Result<SocketAddr, DriverError> {
        // Each proxy has its own random numbers.
        let seed = self.seed.wrapping_add(self.proxies.len() as u64);
        let proxy = Proxy::start(self.at, target, there, back, seed).await;
        let proxy = proxy.map_err(|source| LocalError::Port { address: self.at, source })?;
        let address = proxy.address();
        self.proxies.push(proxy);
        Ok(address)
    }

    /// The routes that a node, or [`OUTSIDE`], must use.
    pub fn of(&self, from: NodeId) -> &[Route] {
        self.routes.get(&from).map_or(&[], Vec::as_slice)
    }

    /// The links, which faults change.
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// Where probes reach the cluster port at the end of a link.
    pub fn cluster_port(&self, link: DirectedLink) -> Option<SocketAddr> {
        self.cluster_ports.get(&link).copied()
    }
}

impl Fabric for Routes {
    fn name(&self) -> &'static str {
        loadgen_cluster::PROXIED
    }

    fn links(&self) -> &Links {
        &self.links
    }

    fn probe<'a>(
        &'a self,
        link: DirectedLink,
        system: &'a dyn Blueprint,
    ) -> DriverFuture<'a, Option<Duration>> {
        let address = self.cluster_port(link);
        Box::pin(async move { Ok(probe(&self.links, link, system, Arc::new(Tcp::default()), address).await) })
    }
}

/// Times the system's handshake with a cluster port. If either is unknown, it tests the link alone.
pub(crate) async fn probe(
    links: &Links,
    link: DirectedLink,
    system: &dyn Blueprint,
    network: Arc<dyn Network>,
    address: Option<SocketAddr>,
) -> Option<Duration> {
    match address.and_then(|address| system.handshake(network, address.to_string(), links.shape(link))) {
        Some(handshake) => handshake.await,
        None => echo(links, link).await,
    }
}

/// How long a byte takes along a link and back; `None` if it does not arrive.
async fn echo(links: &Links, link: DirectedLink) -> Option<Duration> {
    let (there, back) = links.probe_lanes(link)?;
    let (mut caller, near) = duplex(1);
    let (far, mut callee) = duplex(1);
    let began = Instant::now();
    let echoed = timeout(PROBE_TIMEOUT + links.shape(link).opening_delay(), async {
        caller.write_u8(0).await?;
        let byte = callee.read_u8().await?;
        callee.write_u8(byte).await?;
        caller.read_u8().await
    });
    let mut rng = ChaCha8Rng::seed_from_u64(link.0);
    tokio::select! {
        biased;
        _ = lead(split(near), split(far), there, back, &mut rng) => None,
        echoed = echoed => matches!(echoed, Ok(Ok(_))).then(|| began.elapsed()),
    }
}

/// The socket address that this text stands for.
pub fn parse(address: &str) -> Result<SocketAddr, DriverError> {
    address.parse().map_err(std::io::Error::other).map_err(at_path(Path::new(address)))
}
