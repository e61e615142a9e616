//! The process that disturbs the links of an existing network namespace, such as a container's. It needs
//! `CAP_NET_ADMIN` and `CAP_NET_RAW` there, and no other program.
//!
//! It reads a [`Setup`] and then [`Request`]s, each as a JSON line `[number, message]`, and answers each with
//! `[number, result]`, not always in order. It ends with its input, and all packets pass from then on.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write as _},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
    process::ExitCode,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use loadgen_calls::control::Command;
use rustix::thread::{UnshareFlags, move_into_link_name_space};
use serde::{Deserialize, Serialize};
use socket2::{Domain, Socket, Type};

use super::{
    connections,
    forwarder::Forwarder,
    interceptor::Interceptor,
    link::{Conditions, Cut, Host, Link},
    netfilter::octets,
    netlink::Netlink,
    observer::Observer,
    packet::{Flow, PROBE_PORTS},
};
use crate::sys;

/// The first message. The answer lists the namespace's link-local IPv6 addresses.
#[derive(Debug, Serialize, Deserialize)]
pub struct Setup {
    /// The namespace.
    pub place: Place,
    /// What links call it.
    pub host: Host,
    /// Decides random effects.
    pub seed: u64,
    /// If the calls to this host are to be observed, the ID of each host in their events.
    pub observed: Option<BTreeMap<Host, u64>>,
}

/// The namespace in which an agent works.
#[derive(Debug, Serialize, Deserialize)]
pub enum Place {
    /// The one in which it was started.
    Current,
    /// An empty one, to test the kernel.
    New,
    /// That of the process with this ID, provided that it has this address.
    Process(i64, IpAddr),
}

/// Any later message.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Sets the addresses of all hosts, and the conditions of links from or to this one.
    Set(BTreeMap<IpAddr, Host>, Vec<(Link, Conditions)>),
    /// Ends the TCP connections with a host for good, and asks for their local and remote addresses. They are counted on
    /// the link to it. If that host's agent has answered with some, they are given: then it ends only those, and
    /// counts none.
    DropConnections(Host, Cut, Vec<(SocketAddr, SocketAddr)>),
    /// Asks for the counters of these links.
    Counters(Vec<Link>),
    /// Asks how long it takes to open a TCP connection, within a timeout; `None` if that fails. It is not counted.
    Probe(SocketAddr, Duration),
    /// Asks for the events of calls, after this command.
    Calls(Command),
    /// Asks for the local and remote addresses of the connections on which a call is held or lost.
    Stalled,
}

/// The main function of an agent.
pub fn main() -> ExitCode {
    serve().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

fn serve() -> io::Result<()> {
    let mut lines = io::stdin().lines();
    let (number, setup): (u64, Setup) =
        serde_json::from_str(&lines.next().ok_or(io::ErrorKind::UnexpectedEof)??)?;
    let started = start(&setup);
    let link_local = Vec::from_iter(ipv6_addresses().into_iter().filter(Ipv6Addr::is_unicast_link_local));
    answer(number, started.as_ref().map(|_| link_local))?;
    let forwarder = started?;
    for (line, port) in lines.zip(PROBE_PORTS.cycle()) {
        let (number, request) = serde_json::from_str(&line?)?;
        match request {
            Request::Set(peers, links) => answer(number, set(&forwarder, &setup, peers, links))?,
            Request::Stalled => answer(number, io::Result::Ok(forwarder.stalled()))?,
            Request::Calls(command) => answer(number, forwarder.execute(command))?,
            Request::DropConnections(peer, cut, counted) => {
                answer(number, drop_connections(&forwarder, (setup.host, peer), cut, &counted))?;
            }
            Request::Counters(links) => {
                let counters = Vec::from_iter(links.into_iter().map(|link| forwarder.counters(link)));
                answer(number, io::Result::Ok(counters))?;
            }
            Request::Probe(address, timeout) => {
                thread::Builder::new()
                    .spawn(move || answer(number, io::Result::Ok(probe(port, address, timeout).ok())))?;
            }
        }
    }
    Ok(())
}

fn answer(number: u64, result: Result<impl Serialize, impl ToString>) -> io::Result<()> {
    writeln!(io::stdout(), "{}", serde_json::to_string(&(number, result.map_err(|error| error.to_string())))?)
}

fn start(Setup { place, host, seed, observed }: &Setup) -> io::Result<Arc<Forwarder<Interceptor>>> {
    match place {
        Place::Current => {}
        Place::New => sys::unshare(UnshareFlags::NEWNET)?,
        Place::Process(pid, address) => enter(*pid, *address)?,
    }
    let has_ipv6 = ipv6_addresses().iter().any(|address| !address.is_loopback());
    let interceptor = Interceptor::open(*host, has_ipv6).map_err(|error| {
        io::Error::other(format!(
            "cannot intercept packets: {error}. That takes the capabilities NET_ADMIN and NET_RAW, and the kernel \
             modules nf_tables, nft_compat, xt_NFQUEUE and nfnetlink_queue"
        ))
    })?;
    let observer = observed.clone().map(|members| Observer::new(members, Some(*host)));
    let forwarder = Arc::new(Forwarder::new(interceptor, *seed, observer)?);
    let running = forwarder.clone();
    thread::Builder::new().spawn(move || {
        let Err(error) = running.run();
        // Otherwise slow links would turn into cuts that nobody knows of.
        let _ = writeln!(io::stderr(), "cannot forward packets: {error}");
        std::process::exit(1)
    })?;
    Ok(forwarder)
}

/// The ID may come from another PID namespace, so this makes sure that it leads to the right network.
fn enter(pid: i64, address: IpAddr) -> io::Result<()> {
    let namespace = File::open(format!("/proc/{pid}/ns/net"))?;
    let is_own = namespace.metadata()?.ino() == fs::metadata("/proc/self/ns/net")?.ino();
    move_into_link_name_space(namespace.as_fd(), None)?;
    if is_own || UdpSocket::bind((address, 0)).is_err() {
        return Err(io::Error::other(format!(
            "process {pid} has no network of its own with the address {address}"
        )));
    }
    Ok(())
}

fn ipv6_addresses() -> Vec<Ipv6Addr> {
    let table = fs::read_to_string("/proc/thread-self/net/if_inet6").unwrap_or_default();
    table
        .lines()
        .filter_map(|line| u128::from_str_radix(line.get(..32)?, 16).ok())
        .map(Ipv6Addr::from)
        .collect()
}

fn set(
    forwarder: &Forwarder<Interceptor>,
    setup: &Setup,
    peers: BTreeMap<IpAddr, Host>,
    links: Vec<(Link, Conditions)>,
) -> io::Result<()> {
    let is_cut =
        |host: &Host| links.iter().any(|((_, to), conditions)| to == host && conditions.cut.is_some());
    let unreachable =
        Vec::from_iter(peers.iter().filter(|(_, host)| is_cut(host)).map(|(address, _)| octets(*address)));
    let has_new_peers = forwarder.wire().set_peers(peers)?;
    if has_new_peers && setup.observed.is_some() {
        forwarder.add_servers(setup.host, &connections::listening()?)?;
    }
    links.into_iter().try_for_each(|(link, conditions)| forwarder.set(link, conditions))?;
    // What was sent before the cut to a host that is down would arrive as soon as that starts.
    Netlink::open()?.drop_unresolved(&unreachable)
}

fn drop_connections(
    forwarder: &Forwarder<Interceptor>,
    link: Link,
    cut: Cut,
    counted: &[Flow],
) -> io::Result<Vec<Flow>> {
    let mut flows = connections::established()?;
    flows.retain(|(_, remote)| forwarder.wire().peer(remote.ip()) == Some(link.1));
    // A client may have reconnected since then.
    flows.retain(|(local, remote)| counted.is_empty() || counted.contains(&(*remote, *local)));
    forwarder.drop_connections(link, &flows, cut, counted.is_empty()).map(|()| flows)
}

fn probe(port: u16, address: SocketAddr, timeout: Duration) -> io::Result<Duration> {
    let any = if address.is_ipv6() { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.bind(&SocketAddr::new(any, port).into())?;
    let began = Instant::now();
    socket.connect_timeout(&address.into(), timeout)?;
    Ok(began.elapsed())
}
