//! Takes packets where they enter or leave an existing namespace. Its devices and routes stay as they are.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::{IpAddr, SocketAddr},
    os::fd::{AsFd, BorrowedFd},
};

use socket2::{Domain, Socket, Type};

use super::{
    forwarder::Wire,
    link::{Host, Link},
    netfilter::{Direction, MARK, PacketQueue, Rules, enlarge_buffers},
    packet::Packet,
};

pub(super) struct Interceptor {
    host: Host,
    peers: BTreeMap<IpAddr, Host>,
    diverted: BTreeSet<Link>,
    /// The ports of this host's servers, if their calls are observed.
    ports: Option<Vec<u16>>,
    queue: PacketQueue,
    ipv4: Family,
    ipv6: Option<Family>,
}

/// What each IP version needs.
struct Family {
    rules: Rules,
    output: Socket,
}

impl Family {
    fn open(domain: Domain) -> io::Result<Self> {
        let output = Socket::new(domain, Type::RAW.nonblocking(), Some(libc::IPPROTO_RAW.into()))?;
        output.set_mark(MARK)?;
        enlarge_buffers(&output)?;
        Ok(Self { rules: Rules::create(domain == Domain::IPV6)?, output })
    }
}

impl Interceptor {
    /// The caller must be in the namespace of this host.
    pub(super) fn open(host: Host, has_ipv6: bool) -> io::Result<Self> {
        Ok(Self {
            host,
            peers: BTreeMap::new(),
            diverted: BTreeSet::new(),
            ports: None,
            queue: PacketQueue::bind()?,
            ipv4: Family::open(Domain::IPV4)?,
            ipv6: has_ipv6.then(|| Family::open(Domain::IPV6)).transpose()?,
        })
    }

    pub(super) fn peer(&self, address: IpAddr) -> Option<Host> {
        self.peers.get(&address).copied()
    }

    /// Returns whether they have changed.
    pub(super) fn set_peers(&mut self, peers: BTreeMap<IpAddr, Host>) -> io::Result<bool> {
        if peers == self.peers {
            return Ok(false);
        }
        self.peers = peers;
        self.update_rules(Direction::In)?;
        self.update_rules(Direction::Out).map(|()| true)
    }

    fn link(&self, direction: Direction, peer: Host) -> Link {
        if direction == Direction::In { (peer, self.host) } else { (self.host, peer) }
    }

    fn update_rules(&self, direction: Direction) -> io::Result<()> {
        // Loss and rates apply to single segments. Observing does not need them.
        self.queue.set_segmented(!self.diverted.is_empty())?;
        let diverted =
            self.peers.iter().filter(|(_, peer)| self.diverted.contains(&self.link(direction, **peer)));
        let addresses = Vec::from_iter(diverted.map(|(address, _)| *address));
        self.ipv6
            .iter()
            .chain([&self.ipv4])
            .try_for_each(|family| family.rules.replace(direction, &addresses, self.ports.as_deref()))
    }
}

impl AsFd for Interceptor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.queue.as_fd()
    }
}

impl Wire for Interceptor {
    fn divert(&mut self, link: Link, is_diverted: bool) -> io::Result<()> {
        let has_changed = if is_diverted { self.diverted.insert(link) } else { self.diverted.remove(&link) };
        let direction = if link.1 == self.host { Direction::In } else { Direction::Out };
        if has_changed { self.update_rules(direction) } else { Ok(()) }
    }

    fn watch(&mut self, ports: Vec<u16>) -> io::Result<()> {
        self.ports = Some(ports);
        self.update_rules(Direction::Out)?;
        self.update_rules(Direction::In)
    }

    fn receive(&mut self) -> Option<(Link, Packet)> {
        loop {
            let (direction, bytes, ticket) = self.queue.receive()?;
            let Some(mut packet) = Packet::new(bytes) else { continue };
            let address = if direction == Direction::In { packet.source() } else { packet.destination() };
            let Some(peer) = self.peer(address).filter(|_| !packet.is_exempt()) else {
                ticket.accept();
                continue;
            };
            let is_routable = !matches!(address, IpAddr::V6(address) if address.is_unicast_link_local());
            packet.is_copyable = direction == Direction::Out
                && is_routable
                && !ticket.is_offloaded
                && packet.segment().is_some();
            packet.ticket = Some(ticket);
            return Some((self.link(direction, peer), packet));
        }
    }

    fn send(&self, packet: Packet) {
        if let Some(ticket) = packet.ticket {
            return ticket.accept();
        }
        let receiver = SocketAddr::new(packet.destination(), 0);
        let family = self.ipv6.as_ref().filter(|_| receiver.is_ipv6()).unwrap_or(&self.ipv4);
        let _ = family.output.send_to(packet.bytes(), &receiver.into());
    }
}
