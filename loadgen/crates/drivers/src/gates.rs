//! Leads every connection to a node of another system through the link proxy, so that faults can shape or cut each
//! link on its own.
//!
//! All nodes know each other by the same addresses: gates, which have the ports of the nodes at another IP address.
//! So an address that one node passes on is right for all. A gate recognises the caller by its IP address, by the SOCKS
//! proxy that it uses, or by the process that has its socket.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use loadgen_cluster::{
    DriverError,
    error::LocalError,
    link::{ACCEPT_PAUSE, Links, OUTSIDE, lead, lead_to},
    spec::Placement,
};
use parking_lot::Mutex;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use rustix::process::Pid;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, duplex, split},
    net::{TcpListener, TcpSocket, TcpStream},
    task::{JoinSet, spawn_blocking},
    time::{Instant, sleep, timeout},
};
use veil_types::NodeId;

use crate::{procfs, routes::PROBE_TIMEOUT};

/// The address of the gates for clients, whose callers need not be looked up.
pub const FOR_CLIENTS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 200));

/// The gates of all nodes. Dropping this closes them, and all connections through them.
#[derive(Debug)]
pub struct Gates {
    ways: Arc<Ways>,
    /// The SOCKS proxy of each node.
    socks: BTreeMap<NodeId, SocketAddr>,
    _accepting: JoinSet<()>,
}

/// A place where connections arrive.
#[derive(Debug, Clone, Copy)]
enum Gate {
    /// A port of a node.
    Port(u16),
    /// The same for clients.
    Outside(u16),
    /// The SOCKS proxy of a node.
    Socks(NodeId),
}

impl Gates {
    /// Opens the gates of these nodes, no two of which have the same port. `seed` decides jitter, loss and resets.
    ///
    /// # Errors
    /// When a port is taken.
    pub async fn open(placements: &[Placement], seed: u64) -> Result<Self, DriverError> {
        let mut gates = Vec::new();
        for Placement { id, host, outside, ports, .. } in placements {
            gates.extend(ports.iter().map(|(_, port)| (*host, *port, Gate::Port(*port))));
            if outside != host {
                gates.extend(ports.iter().map(|(_, port)| (*outside, *port, Gate::Outside(*port))));
            } else {
                gates.push((*host, 0, Gate::Socks(*id)));
            }
        }
        let nodes: Vec<NodeId> =
            std::iter::once(OUTSIDE).chain(placements.iter().map(|placement| placement.id)).collect();
        let (links, placements) = (Links::between(&nodes), placements.to_vec());
        let ways = Arc::new(Ways { links, placements, supervisors: Mutex::default(), is_used: false.into() });
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (mut socks, mut accepting) = (BTreeMap::new(), JoinSet::new());
        for (address, port, gate) in gates {
            let taken = |source: io::Error| LocalError::Port { address, source };
            let listener = TcpListener::bind((address, port)).await.map_err(taken)?;
            if let Gate::Socks(node) = gate {
                socks.insert(node, listener.local_addr().map_err(taken)?);
            }
            accepting.spawn(accept(listener, gate, ways.clone(), ChaCha8Rng::from_rng(&mut rng)));
        }
        Ok(Self { ways, socks, _accepting: accepting })
    }

    /// The links, which faults change.
    pub fn links(&self) -> &Links {
        &self.ways.links
    }

    /// The address of a node's SOCKS proxy.
    pub(crate) fn socks(&self, node: NodeId) -> Option<SocketAddr> {
        self.socks.get(&node).copied()
    }

    /// From now on, connections of the descendants of this process are those of the node.
    pub(crate) fn assign(&self, node: NodeId, supervisor: Pid) {
        self.ways.supervisors.lock().insert(node, supervisor);
    }

    /// How long it takes to connect from one process to the last port of another, until that one answers `greeting`;
    /// `None` if it fails.
    pub(crate) async fn greet(&self, from: &Placement, to: &Placement, greeting: &str) -> Option<Duration> {
        let asking = async {
            let socket = TcpSocket::new_v4()?;
            socket.bind(SocketAddr::new(from.direct, 0))?;
            let port = to.ports.last().map_or(0, |(_, port)| *port);
            let mut stream = socket.connect(SocketAddr::new(to.host, port)).await?;
            stream.write_all(greeting.as_bytes()).await?;
            stream.read_u8().await
        };
        self.time(from.id, to.id, asking).await
    }

    /// How long a byte takes from one node to another and back, for nodes whose protocol is unknown; `None` if it does
    /// not arrive. This only tests the link, so `direct` has to say whether `from` has a connection to `to` that bypasses
    /// it.
    ///
    /// # Errors
    /// If faults of this link do not affect the nodes.
    pub async fn echo(
        &self,
        from: NodeId,
        to: NodeId,
        direct: Option<SocketAddr>,
    ) -> Result<Option<Duration>, DriverError> {
        let advice =
            "a node must advertise `{{ host }}`, and reach the others at their `host` in `{{ nodes }}`";
        if let Some(address) = direct {
            let reason =
                format!("n{from} reaches n{to} at {address}, where network faults have no effect: {advice}");
            return Err(DriverError::new(reason));
        }
        if self.links().shape((from, to)).is_cut() && !self.ways.is_used.load(Ordering::Relaxed) {
            return Err(DriverError::new(format!("no node has used the links that were cut: {advice}")));
        }
        let (Some(there), Some(back)) = (self.links().lane((from, to)), self.links().lane((to, from))) else {
            return Ok(None);
        };
        let ((mut caller, near), (far, mut callee)) = (duplex(1), duplex(1));
        let echoed = async {
            caller.write_u8(0).await?;
            let byte = callee.read_u8().await?;
            callee.write_u8(byte).await?;
            caller.read_u8().await
        };
        let mut rng = ChaCha8Rng::seed_from_u64(from);
        let asking = async {
            tokio::select! {
                biased;
                _ = lead(split(near), split(far), there, back, &mut rng) => Err(io::ErrorKind::ConnectionReset.into()),
                echoed = echoed => echoed,
            }
        };
        Ok(self.time(from, to, asking).await)
    }

    async fn time(
        &self,
        from: NodeId,
        to: NodeId,
        asking: impl Future<Output = io::Result<u8>>,
    ) -> Option<Duration> {
        let began = Instant::now();
        let answer = timeout(PROBE_TIMEOUT + self.links().shape((from, to)).opening_delay(), asking).await;
        matches!(answer, Ok(Ok(_))).then(|| began.elapsed())
    }
}

async fn accept(listener: TcpListener, gate: Gate, ways: Arc<Ways>, mut rng: ChaCha8Rng) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        let Ok((caller, address)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let (ways, rng) = (ways.clone(), ChaCha8Rng::from_rng(&mut rng));
        connections.spawn(async move { ways.lead(gate, caller, address, rng).await });
    }
}

/// The ways to all nodes.
#[derive(Debug)]
struct Ways {
    links: Links,
    placements: Vec<Placement>,
    /// The ancestor of the processes of each node that is recognised by them.
    supervisors: Mutex<BTreeMap<NodeId, Pid>>,
    /// Whether a node has ever connected to another one.
    is_used: AtomicBool,
}

impl Ways {
    /// Forwards a connection from this address until it ends. Closes it at once if it leads nowhere.
    async fn lead(&self, gate: Gate, mut caller: TcpStream, address: SocketAddr, rng: ChaCha8Rng) {
        let (from, port) = match gate {
            Gate::Outside(port) => (Some(OUTSIDE), port),
            Gate::Port(port) => (self.caller(address, port).await, port),
            Gate::Socks(node) => match asked(&mut caller).await {
                Ok(port) => (Some(node), port),
                Err(_) => return,
            },
        };
        let has_port = |placement: &&Placement| placement.ports.iter().any(|(_, own)| *own == port);
        let Some(Placement { id: to, direct, .. }) = self.placements.iter().find(has_port) else { return };
        // What an unknown caller has sent must not cross a cut.
        if from.is_none() && self.links.all().any(|((_, end), shape)| end == *to && shape.is_cut()) {
            return;
        }
        // Some nodes also connect to themselves, to learn which address is their own.
        let from = from.filter(|from| from != to).unwrap_or(OUTSIDE);
        self.is_used.fetch_or(from != OUTSIDE, Ordering::Relaxed);
        if let (Some(there), Some(back)) = (self.links.lane((from, *to)), self.links.lane((*to, from))) {
            lead_to(caller, SocketAddr::new(*direct, port), there, back, rng).await;
        }
    }

    /// Who connects from this address to a gate; `None` if it has already closed its socket.
    async fn caller(&self, address: SocketAddr, gate: u16) -> Option<NodeId> {
        if let Some(placement) = self.placements.iter().find(|placement| placement.direct == address.ip()) {
            return Some(placement.id);
        }
        let supervisors = self.supervisors.lock().clone();
        if supervisors.is_empty() {
            return Some(OUTSIDE);
        }
        let looking = spawn_blocking(move || {
            let is_it = |socket: &procfs::Socket| socket.local == address && socket.remote.port() == gate;
            let inode = || procfs::sockets(std::process::id().into()).find(is_it).map(|socket| socket.inode);
            let open = inode().filter(|inode| *inode != 0)?;
            let has_it =
                |root: Pid| procfs::descendants(root).iter().any(|process| process.sockets().contains(&open));
            let node = supervisors.into_iter().find(|(_, root)| has_it(*root)).map(|(node, _)| node);
            // A node may have closed it meanwhile.
            node.or_else(|| (inode() == Some(open)).then_some(OUTSIDE))
        });
        looking.await.ok().flatten()
    }
}

/// Agrees to what the client of a SOCKS proxy asks for (RFC 1928), and returns the port to which it wants to connect.
/// It must name an IPv4 address, which does not matter.
async fn asked(client: &mut TcpStream) -> io::Result<u16> {
    let _version = client.read_u8().await?;
    let methods = client.read_u8().await?;
    client.read_exact(&mut vec![0_u8; usize::from(methods)]).await?;
    // Nobody has to log in.
    client.write_all(&[5, 0]).await?;
    // Version, command, a reserved byte, the type of the address, and the address.
    client.read_exact(&mut [0_u8; 8]).await?;
    let port = client.read_u16().await?;
    client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
    Ok(port)
}

#[cfg(test)]
mod tests {
    use loadgen_systems::ports;

    use super::*;

    /// The gates of three servers, each of which says its number to other servers that connect.
    async fn gates() -> (Gates, Vec<Placement>, JoinSet<()>) {
        let (mut placements, mut servers) = (Vec::new(), JoinSet::new());
        for (id, port) in (1..).zip(ports::free(3).unwrap()) {
            let (host, bind) = (Ipv4Addr::LOCALHOST.into(), Ipv4Addr::new(127, 0, 0, 1 + id).into());
            let listener = TcpListener::bind((bind, port)).await.unwrap();
            servers.spawn(async move {
                while let Ok((mut stream, _)) = listener.accept().await {
                    let _ = stream.write_all(&[id]).await;
                }
            });
            let (ports, dir, data) = (vec![(String::new(), port)], String::new(), String::new());
            placements.push(Placement {
                id: id.into(),
                bind,
                direct: bind,
                host,
                outside: host,
                ports,
                dir,
                data,
            });
        }
        (Gates::open(&placements, 1).await.unwrap(), placements, servers)
    }

    #[tokio::test]
    async fn a_cut_server_reaches_nobody_and_the_others_reach_each_other() {
        let (gates, placements, _servers) = gates().await;
        let greet = |from: NodeId, to: NodeId| {
            gates.greet(&placements[from as usize - 1], &placements[to as usize - 1], "")
        };
        let cut = [(1, 2), (2, 1), (1, 3), (3, 1)];
        // On a busy machine, an answer may take longer than one attempt.
        let reached = async |(from, to)| {
            let reaching = async { while greet(from, to).await.is_none() {} };
            timeout(Duration::from_secs(30), reaching).await.is_ok()
        };
        for link in cut {
            assert!(reached(link).await, "{link:?}");
        }
        gates.links().change(&cut, &|shape| shape.resets += 1);
        for (from, to) in cut {
            assert!(greet(from, to).await.is_none(), "{from} reaches {to}");
        }
        assert!(reached((2, 3)).await && reached((3, 2)).await);
    }

    #[tokio::test]
    async fn a_server_reaches_the_others_through_its_socks_proxy() {
        let (gates, placements, _servers) = gates().await;
        gates.links().change(&[(1, 2)], &|shape| shape.resets += 1);
        for (to, answer) in [(1, None), (2, Some(3))] {
            let mut stream = TcpStream::connect(gates.socks(1).unwrap()).await.unwrap();
            let port = placements[to].ports[0].1;
            // What Go sends.
            stream.write_all(&[5, 1, 0]).await.unwrap();
            assert_eq!(stream.read_u16().await.unwrap(), 0x0500);
            stream.write_all(&[5, 1, 0, 1, 192, 0, 2, 1]).await.unwrap();
            stream.write_all(&port.to_be_bytes()).await.unwrap();
            let mut agreed = [0; 10];
            stream.read_exact(&mut agreed).await.unwrap();
            assert_eq!(agreed[..2], [5, 0]);
            assert_eq!(stream.read_u8().await.ok(), answer);
        }
    }
}
