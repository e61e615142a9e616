//! Leads every connection to a node of another system through the link proxy, so that faults can shape or cut each
//! link on its own.
//!
//! All nodes know each other by the same addresses: gates, which have the ports of the nodes at another IP address.
//! So an address that one node passes on is right for all. A gate recognises the caller by its IP address, by the SOCKS
//! proxy that it uses, or by the process that has its socket.

mod bypass;
mod callers;
mod monitor;
mod snapshot;
mod sock_diag;
#[cfg(test)]
mod tests;

use std::{
    collections::HashSet,
    future::ready,
    io,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    DriverError, DriverFuture,
    error::LocalError,
    link::{DirectedLink, Lane, Links, OUTSIDE, Port, Shape, lead_to},
    spec::{Blueprint, Placement},
};
use parking_lot::Mutex;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use rustix::process::Pid;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpSocket, TcpStream},
    task::{JoinSet, spawn_blocking},
    time::timeout,
};
use veil_env::network::{BoxedStream, Listener, Network};
use veil_types::NodeId;

use self::{bypass::has_port, callers::Callers, monitor::Monitor};
use crate::{
    fabric::Fabric,
    routes::{CLUSTER_PORT, probe},
};

pub use loadgen_cluster::spec::FOR_CLIENTS;

/// How long to look for data from a caller that is gone. What it sent has already arrived.
const PEEK_TIMEOUT: Duration = Duration::from_millis(10);

/// The gates of all nodes. Dropping this closes them, and all connections through them.
#[derive(Debug)]
pub struct Gates {
    router: Arc<Router>,
    /// Whether any link had a fault after the last change.
    has_fault: AtomicBool,
    _accepting: JoinSet<()>,
}

/// A place where connections arrive.
#[derive(Debug, Clone, Copy)]
enum Gate {
    /// A port of a node.
    Port(SocketAddr),
    /// The SOCKS proxy of a node.
    Socks(NodeId),
}

impl Gates {
    /// Opens the gates of these nodes, no two of which have the same port. A node that has no separate address for
    /// clients gets a SOCKS proxy. `seed` decides jitter, loss and resets.
    ///
    /// # Errors
    /// When a port is taken.
    pub async fn open(placements: &mut [Placement], seed: u64) -> Result<Self, DriverError> {
        let ends: Vec<NodeId> = placements.iter().map(|placement| placement.id).chain([OUTSIDE]).collect();
        let (links, mut gates) = (Links::between(&ends), Vec::new());
        for Placement { id, host, outside, ports, socks, .. } in placements.iter_mut() {
            let mut ips = vec![*host];
            if outside == host {
                let port = listen(*host, 0, Vec::new())?;
                *socks = Some(port.address());
                gates.push((Gate::Socks(*id), port));
            } else {
                ips.push(*outside);
            }
            for ip in ips {
                for (_, port) in ports.iter() {
                    let port = listen(ip, *port, links.lanes_to(*id, ends.clone()))?;
                    gates.push((Gate::Port(port.address()), port));
                }
            }
        }
        let router = Arc::new(Router {
            links,
            faultless: Links::between(&ends),
            placements: placements.to_vec(),
            callers: Callers::default(),
            monitor: Monitor::default(),
            probes: Mutex::default(),
            nodes_use_client_gates: AtomicBool::new(false),
        });
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut accepting = JoinSet::new();
        for (gate, port) in gates {
            accepting.spawn(accept(port, gate, router.clone(), ChaCha8Rng::from_rng(&mut rng)));
        }
        Ok(Self { router, has_fault: AtomicBool::new(false), _accepting: accepting })
    }

    fn placement(&self, node: NodeId) -> Result<&Placement, DriverError> {
        let found = self.router.placements.iter().find(|placement| placement.id == node);
        found.ok_or_else(|| LocalError::UnknownNode { node }.into())
    }
}

impl Fabric for Gates {
    fn name(&self) -> &'static str {
        loadgen_cluster::PROXIED
    }

    fn links(&self) -> &Links {
        &self.router.links
    }

    fn apply(&self) -> DriverFuture<'_> {
        // Connections that ended between two faults have bypassed nothing.
        let has_fault = self.links().all().any(|(_, shape)| shape.has_fault());
        if !self.has_fault.swap(has_fault, Ordering::Relaxed) {
            self.router.monitor.bypasses.lock().reset_baseline();
        }
        Box::pin(ready(Ok(())))
    }

    fn assign(&self, node: NodeId, root: Pid) {
        // The built-in systems, which have a SOCKS proxy, are set up to identify themselves.
        let Ok(Placement { direct, socks: None, .. }) = self.placement(node) else { return };
        self.router.monitor.assign(node, root);
        // A container is recognised by its address.
        if direct.is_loopback() {
            self.router.callers.assign(node, root);
        }
    }

    fn mark_ready(&self, node: NodeId) {
        self.router.monitor.mark_ready(node);
    }

    fn probe<'a>(
        &'a self,
        link: DirectedLink,
        system: &'a dyn Blueprint,
    ) -> DriverFuture<'a, Option<Duration>> {
        Box::pin(async move {
            let network =
                ProbeNetwork { source: self.placement(link.0)?.direct, router: self.router.clone() };
            let Placement { host, ports, .. } = self.placement(link.1)?;
            let port = ports.iter().find(|(name, _)| name == CLUSTER_PORT);
            let address = port.map(|(_, port)| SocketAddr::new(*host, *port));
            Ok(probe(self.links(), link, system, Arc::new(network), address).await)
        })
    }

    fn bypass(&self, link: DirectedLink) -> BoxFuture<'_, Option<String>> {
        let router = self.router.clone();
        Box::pin(async move {
            spawn_blocking(move || router.monitor.bypass(&router.placements, link)).await.ok()?
        })
    }
}

fn listen(address: IpAddr, port: u16, lanes: Vec<Lane>) -> Result<Port, DriverError> {
    Ok(Port::open((address, port).into(), lanes).map_err(|source| LocalError::Port { address, source })?)
}

async fn accept(mut port: Port, gate: Gate, router: Arc<Router>, mut rng: ChaCha8Rng) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        let (caller, source) = port.accept().await;
        connections.spawn(router.clone().forward(gate, caller, source, ChaCha8Rng::from_rng(&mut rng)));
    }
}

/// Puts each connection on its link.
#[derive(Debug)]
struct Router {
    links: Links,
    /// For nodes that connect to themselves, as some do to learn which address is their own.
    faultless: Links,
    placements: Vec<Placement>,
    callers: Callers,
    monitor: Monitor,
    /// The source addresses of probes that no gate has accepted yet.
    probes: Mutex<HashSet<SocketAddr>>,
    /// Until they do, an unidentified caller at [`FOR_CLIENTS`] is a client.
    nodes_use_client_gates: AtomicBool,
}

impl Router {
    /// Forwards a connection until it ends. Closes it at once if it leads nowhere.
    async fn forward(
        self: Arc<Self>,
        gate: Gate,
        mut caller: TcpStream,
        source: SocketAddr,
        rng: ChaCha8Rng,
    ) {
        let is_probe = self.probes.lock().remove(&source);
        let (from, port) = match gate {
            Gate::Port(address) => (self.identify(source, address).await, address.port()),
            Gate::Socks(node) => match socks_handshake(&mut caller).await {
                Ok(port) => (Some(node), port),
                Err(_) => return,
            },
        };
        let Some(callee) = self.placements.iter().find(|placement| has_port(placement, port)) else { return };
        if from.is_none() && !self.admits_unidentified(&caller, callee.id).await {
            return;
        }
        let lanes = match from.unwrap_or(OUTSIDE) {
            from if from == callee.id => self.faultless.lanes((OUTSIDE, callee.id)),
            from if is_probe => self.links.probe_lanes((from, callee.id)),
            from => self.links.lanes((from, callee.id)),
        };
        let Some(lanes) = lanes else { return };
        if let Gate::Socks(node) = gate {
            let is_refused = self.links.shape((node, callee.id)).refuses();
            let reply = [5, if is_refused { SOCKS_REFUSED } else { 0 }, 0, 1, 0, 0, 0, 0, 0, 0];
            if caller.write_all(&reply).await.is_err() || is_refused {
                return;
            }
        }
        let target = SocketAddr::new(callee.direct, port);
        let on_connect = |source| {
            self.monitor.proxied.lock().insert((source, target));
        };
        lead_to(caller, target, lanes, rng, on_connect).await;
    }

    /// Who connects from `source` to a gate; `None` if it may be any node.
    async fn identify(self: &Arc<Self>, source: SocketAddr, gate: SocketAddr) -> Option<NodeId> {
        if let Some(placement) = self.placements.iter().find(|placement| placement.direct == source.ip()) {
            return Some(placement.id);
        }
        if self.callers.is_empty() || source.ip() == FOR_CLIENTS {
            return Some(OUTSIDE);
        }
        let router = self.clone();
        let caller = spawn_blocking(move || router.callers.identify(source, gate)).await.ok().flatten();
        if gate.ip() != FOR_CLIENTS {
            return caller;
        }
        let is_node = caller.is_some_and(|caller| caller != OUTSIDE);
        let may_be_node = self.nodes_use_client_gates.fetch_or(is_node, Ordering::Relaxed);
        caller.or((!may_be_node).then_some(OUTSIDE))
    }

    /// What an unidentified caller has sent must not cross a cut. If it may escape another fault, that is a bypass.
    async fn admits_unidentified(&self, caller: &TcpStream, to: NodeId) -> bool {
        let shapes: Vec<Shape> = self.placements.iter().map(|from| self.links.shape((from.id, to))).collect();
        if shapes.iter().any(Shape::is_cut) {
            return false;
        }
        if shapes.iter().any(Shape::has_fault)
            && matches!(timeout(PEEK_TIMEOUT, caller.peek(&mut [0])).await, Ok(Ok(1)))
        {
            self.monitor.bypasses.lock().add_unidentified(to);
        }
        true
    }
}

/// Dials from the address of a node, without counting as its traffic.
struct ProbeNetwork {
    source: IpAddr,
    router: Arc<Router>,
}

impl Network for ProbeNetwork {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let address = address.parse::<SocketAddr>().map_err(io::Error::other);
        let source = SocketAddr::new(self.source, 0);
        let router = self.router.clone();
        Box::pin(async move {
            let socket = TcpSocket::new_v4()?;
            socket.bind(source)?;
            router.probes.lock().insert(socket.local_addr()?);
            Ok(Box::new(socket.connect(address?).await?) as BoxedStream)
        })
    }

    fn listen(&self, _: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        Box::pin(ready(Err(io::ErrorKind::Unsupported.into())))
    }
}

/// The reply of a SOCKS proxy whose target has refused the connection.
const SOCKS_REFUSED: u8 = 5;

/// Reads the request to a SOCKS proxy (RFC 1928), and returns the port to which the client wants to connect. The request
/// must name an IPv4 address, which does not matter.
async fn socks_handshake(client: &mut TcpStream) -> io::Result<u16> {
    let _version = client.read_u8().await?;
    let methods = client.read_u8().await?;
    client.read_exact(&mut vec![0_u8; usize::from(methods)]).await?;
    // Nobody has to log in.
    client.write_all(&[5, 0]).await?;
    // Version, command, a reserved byte, the type of the address, and the address.
    client.read_exact(&mut [0_u8; 8]).await?;
    client.read_u16().await
}
