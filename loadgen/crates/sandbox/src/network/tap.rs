//! Takes packets from the router of a private network.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    os::fd::{AsFd, BorrowedFd, OwnedFd},
};

use rustix::net::{AddressFamily, SendFlags, SocketFlags, SocketType, ipproto, sendto, socket_with};

use super::{
    forwarder::Wire,
    link::{Host, Link},
    packet::Packet,
    topology::{Router, TAP},
};
use crate::sys::PacketRing;

pub(super) struct Tap {
    router: Router,
    input: PacketRing,
    output: OwnedFd,
    hosts: Vec<Host>,
    /// Whether all links stay diverted.
    is_watching: bool,
}

impl Tap {
    /// The caller must be in the router's namespace.
    pub(super) fn open(router: Router, hosts: Vec<Host>) -> io::Result<Self> {
        let output =
            socket_with(AddressFamily::INET, SocketType::RAW, SocketFlags::CLOEXEC, Some(ipproto::RAW))?;
        Ok(Self { router, input: PacketRing::open(TAP)?, output, hosts, is_watching: false })
    }
}

impl AsFd for Tap {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.input.as_fd()
    }
}

impl Wire for Tap {
    fn divert(&mut self, link: Link, is_diverted: bool) -> io::Result<()> {
        self.router.divert(link, is_diverted || self.is_watching)
    }

    fn watch(&mut self, _: Vec<u16>) -> io::Result<()> {
        self.is_watching = true;
        let mut links = self.hosts.iter().flat_map(|from| self.hosts.iter().map(|to| (*from, *to)));
        links.try_for_each(|link| self.router.divert(link, true))
    }

    fn receive(&mut self) -> Option<(Link, Packet)> {
        loop {
            if let Some(packet) = Packet::new(self.input.receive()?)
                && let (IpAddr::V4(from), IpAddr::V4(to)) = (packet.source(), packet.destination())
            {
                return Some(((Host(from.octets()[3]), Host(to.octets()[3])), packet));
            }
        }
    }

    fn send(&self, packet: Packet) {
        let _ = sendto(
            &self.output,
            packet.bytes(),
            SendFlags::empty(),
            &SocketAddr::new(packet.destination(), 0),
        );
    }
}
