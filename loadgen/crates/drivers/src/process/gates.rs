//! Leads every connection to a server of another system through the link proxy, so that faults can shape or cut each
//! link on its own.
//!
//! All servers know each other by the same addresses, so these do not say who connects. Each server therefore listens
//! at an IP address of its own, and connects from there. Everybody knows it at [`LOOPBACK`], where gates listen on the
//! same ports. A server that cannot choose from where it connects uses a SOCKS proxy that no other server uses.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use loadgen_cluster::{
    DriverError,
    error::LocalError,
    link::{ACCEPT_PAUSE, Links, OUTSIDE, lead_to},
};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use veil_types::{Member, NodeId};

use super::LOOPBACK;
use crate::routes::{PROBE_TIMEOUT, parse};

/// The gates of all servers. Dropping this closes them, and all connections through them.
#[derive(Debug)]
pub(super) struct Gates {
    ways: Arc<Ways>,
    /// Where each server is known to the others.
    cluster: BTreeMap<NodeId, SocketAddr>,
    /// The SOCKS proxy of each server.
    socks: BTreeMap<NodeId, SocketAddr>,
    /// Makes a server answer when another one has connected.
    greeting: &'static str,
    _accepting: JoinSet<()>,
}

/// A place where connections arrive.
#[derive(Debug, Clone, Copy)]
enum Gate {
    /// A port of a server.
    Port(u16),
    /// The SOCKS proxy of a server.
    Socks(NodeId),
}

impl Gates {
    /// Opens the gates of these servers. `greeting` makes a server answer a connection from another one; empty if it
    /// speaks first. `seed` decides jitter, loss and resets.
    ///
    /// # Errors
    /// When a port is taken.
    pub(super) async fn open(
        members: &[Member],
        greeting: &'static str,
        seed: u64,
    ) -> Result<Self, DriverError> {
        let nodes: Vec<NodeId> = std::iter::once(OUTSIDE).chain(members.iter().map(|m| m.id)).collect();
        let (mut servers, mut cluster) = (BTreeMap::new(), BTreeMap::new());
        for member in members {
            let others = parse(&member.cluster)?;
            servers.insert(parse(&member.client)?.port(), member.id);
            servers.insert(others.port(), member.id);
            cluster.insert(member.id, others);
        }
        let mut gates: Vec<(u16, Gate)> = servers.keys().map(|port| (*port, Gate::Port(*port))).collect();
        gates.extend(members.iter().map(|member| (0, Gate::Socks(member.id))));
        let ways = Arc::new(Ways { links: Links::between(&nodes), servers });
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (mut socks, mut accepting) = (BTreeMap::new(), JoinSet::new());
        for (port, gate) in gates {
            let taken = |source: io::Error| LocalError::Port { address: LOOPBACK, source };
            let listener = TcpListener::bind((LOOPBACK, port)).await.map_err(taken)?;
            if let Gate::Socks(server) = gate {
                socks.insert(server, listener.local_addr().map_err(taken)?);
            }
            accepting.spawn(accept(listener, gate, ways.clone(), ChaCha8Rng::from_rng(&mut rng)));
        }
        Ok(Self { ways, cluster, socks, greeting, _accepting: accepting })
    }

    /// The links, which faults change.
    pub(super) fn links(&self) -> &Links {
        &self.ways.links
    }

    /// The address of a server's SOCKS proxy.
    pub(super) fn socks(&self, server: NodeId) -> Option<SocketAddr> {
        self.socks.get(&server).copied()
    }

    /// How long it takes to connect from one server to another, until that one answers; `None` if it fails.
    pub(super) async fn comes_through(&self, from: NodeId, to: NodeId) -> Option<Duration> {
        let address = self.cluster.get(&to)?;
        let began = Instant::now();
        let answer = timeout(
            PROBE_TIMEOUT + self.links().shape((from, to)).opening_delay(),
            ask(from, *address, self.greeting),
        )
        .await;
        matches!(answer, Ok(Ok(_))).then(|| began.elapsed())
    }
}

/// Connects from a server to the address of another one. Returns the first byte of the answer.
async fn ask(from: NodeId, address: SocketAddr, greeting: &str) -> io::Result<u8> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::new(host(from), 0))?;
    let mut stream = socket.connect(address).await?;
    stream.write_all(greeting.as_bytes()).await?;
    stream.read_u8().await
}

/// The IP address of a server, at which it listens and from which it connects.
pub(super) fn host(server: NodeId) -> IpAddr {
    // On Linux, all of these are addresses of this machine.
    Ipv4Addr::from(u32::from(Ipv4Addr::LOCALHOST) + server as u32).into()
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
        connections.spawn(async move { ways.lead(gate, caller, address.ip(), rng).await });
    }
}

/// The ways to all servers.
#[derive(Debug)]
struct Ways {
    links: Links,
    /// The server behind each port.
    servers: BTreeMap<u16, NodeId>,
}

impl Ways {
    /// Forwards a connection from this IP address until it ends. Closes it at once if it leads nowhere.
    async fn lead(&self, gate: Gate, mut caller: TcpStream, address: IpAddr, rng: ChaCha8Rng) {
        let (from, port) = match gate {
            Gate::Port(port) => {
                let server = self.servers.values().copied().find(|server| host(*server) == address);
                (server.unwrap_or(OUTSIDE), port)
            }
            Gate::Socks(server) => match asked(&mut caller).await {
                Ok(port) => (server, port),
                Err(_) => return,
            },
        };
        let Some(to) = self.servers.get(&port).copied() else { return };
        // Servers of Galera also connect to themselves, to learn which address is their own.
        let from = if from == to { OUTSIDE } else { from };
        if let (Some(there), Some(back)) = (self.links.lane((from, to)), self.links.lane((to, from))) {
            lead_to(caller, SocketAddr::new(host(to), port), there, back, rng).await;
        }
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
    async fn gates() -> (Gates, Vec<Member>, JoinSet<()>) {
        let (members, mut servers) = (ports::members(3).unwrap(), JoinSet::new());
        for member in &members {
            let (number, port) = (member.id as u8, parse(&member.cluster).unwrap().port());
            let listener = TcpListener::bind((host(member.id), port)).await.unwrap();
            servers.spawn(async move {
                while let Ok((mut stream, _)) = listener.accept().await {
                    let _ = stream.write_all(&[number]).await;
                }
            });
        }
        (Gates::open(&members, "", 1).await.unwrap(), members, servers)
    }

    #[tokio::test]
    async fn a_cut_server_reaches_nobody_and_the_others_reach_each_other() {
        let (gates, _, _servers) = gates().await;
        let cut = [(1, 2), (2, 1), (1, 3), (3, 1)];
        // On a busy machine, an answer may take longer than one attempt.
        let reached = async |(from, to)| {
            let reaching = async { while gates.comes_through(from, to).await.is_none() {} };
            timeout(Duration::from_secs(30), reaching).await.is_ok()
        };
        for link in cut {
            assert!(reached(link).await, "{link:?}");
        }
        gates.links().change(&cut, &|shape| shape.resets += 1);
        for (from, to) in cut {
            assert!(gates.comes_through(from, to).await.is_none(), "{from} reaches {to}");
        }
        assert!(reached((2, 3)).await && reached((3, 2)).await);
    }

    #[tokio::test]
    async fn a_server_reaches_the_others_through_its_socks_proxy() {
        let (gates, members, _servers) = gates().await;
        gates.links().change(&[(1, 2)], &|shape| shape.resets += 1);
        for (to, answer) in [(1, None), (2, Some(3))] {
            let mut stream = TcpStream::connect(gates.socks(1).unwrap()).await.unwrap();
            let port = parse(&members[to].cluster).unwrap().port();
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
