//! Finds the TCP connections of a namespace, and remembers those that were dropped.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    net::{IpAddr, SocketAddr},
    time::{Duration, Instant},
};

use super::{
    link::{Cut, Link},
    packet::{Flow, Segment},
};

/// How long connections that were reset are remembered. After that, the kernels answer for them.
const RESET_PERIOD: Duration = Duration::from_secs(2);
const ESTABLISHED: &str = "01";
const LISTEN: &str = "0A";

/// The connections in this thread's namespace, from the local end.
pub(super) fn established() -> io::Result<Vec<Flow>> {
    sockets(ESTABLISHED)
}

/// The ports on which other hosts can reach a server in it.
pub(super) fn listening() -> io::Result<Vec<u16>> {
    Ok(sockets(LISTEN)?
        .iter()
        .filter(|(local, _)| !local.ip().is_loopback())
        .map(|(local, _)| local.port())
        .collect())
}

fn sockets(state: &str) -> io::Result<Vec<Flow>> {
    let mut table = fs::read_to_string("/proc/thread-self/net/tcp")?;
    // The kernel may lack IPv6.
    table += &fs::read_to_string("/proc/thread-self/net/tcp6").unwrap_or_default();
    Ok(table.lines().filter_map(|row| parse_row(row, state)).collect())
}

fn parse_row(row: &str, state: &str) -> Option<Flow> {
    let mut columns = row.split_whitespace().skip(1);
    let flow = (parse_address(columns.next()?)?, parse_address(columns.next()?)?);
    (columns.next()? == state).then_some(flow)
}

/// The address consists of 32-bit words in the machine's byte order.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (address, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..address.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(address.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let address = match bytes.first_chunk::<16>() {
        Some(octets) => IpAddr::from(*octets).to_canonical(),
        None => IpAddr::from(*bytes.first_chunk::<4>()?),
    };
    Some(SocketAddr::new(address, u16::from_str_radix(port, 16).ok()?))
}

/// The connections whose packets no longer pass, in either direction.
#[derive(Default)]
pub(super) struct Dropped {
    flows: BTreeMap<Flow, (Link, Cut)>,
    /// When those that were reset are forgotten.
    pub(super) expiry: Option<Instant>,
}

impl Dropped {
    /// Returns whether the connection has worked until now.
    pub(super) fn insert(&mut self, link: Link, flow: Flow, cut: Cut, now: Instant) -> bool {
        if cut == Cut::Reset {
            self.expiry = Some(now + RESET_PERIOD);
        }
        self.flows.insert((flow.1, flow.0), ((link.1, link.0), cut));
        self.flows.insert(flow, (link, cut)).is_none()
    }

    /// How the connection of this segment was dropped, if it was. A new one may use the same ports.
    pub(super) fn check(&mut self, segment: Segment) -> Option<Cut> {
        let (from, to) = segment.flow;
        if segment.opens_connection() {
            self.flows.remove(&(from, to));
            self.flows.remove(&(to, from));
        }
        self.flows.get(&segment.flow).map(|(_, cut)| *cut)
    }

    pub(super) fn has_any(&self, link: Link) -> bool {
        self.flows.values().any(|(other, _)| *other == link)
    }

    /// Forgets the connections that were reset, once that is due. Returns their links.
    pub(super) fn expire(&mut self, now: Instant) -> BTreeSet<Link> {
        if self.expiry.take_if(|expiry| *expiry <= now).is_none() {
            return BTreeSet::new();
        }
        self.flows.extract_if(.., |_, (_, cut)| *cut == Cut::Reset).map(|(_, (link, _))| link).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::{link::Host, packet::Packet};

    #[test]
    #[cfg(target_endian = "little")]
    fn a_mapped_address_is_that_of_its_packets() {
        let row = "0: 0000000000000000FFFF000001004D0A:0050 0000000000000000FFFF000002004D0A:1388";
        let flow = ("10.77.0.1:80".parse().unwrap(), "10.77.0.2:5000".parse().unwrap());
        assert_eq!(parse_row(&format!("{row} 01"), ESTABLISHED), Some(flow));
        assert_eq!(parse_row(&format!("{row} 06"), ESTABLISHED), None);
    }

    #[test]
    fn a_silent_drop_lasts_until_its_ports_are_reused() {
        let [silent, reset] = [1, 2].map(|port| Packet::example(0, port).segment().unwrap());
        let now = Instant::now();
        let mut dropped = Dropped::default();
        dropped.insert((Host(1), Host(2)), silent.flow, Cut::Silent, now);
        dropped.insert((Host(1), Host(2)), reset.flow, Cut::Reset, now);
        dropped.expire(now + RESET_PERIOD);
        assert_eq!([dropped.check(silent), dropped.check(reset)], [Some(Cut::Silent), None]);
        let mut syn = Packet::example(0, 1).bytes().to_vec();
        syn[33] = 2;
        assert_eq!(dropped.check(Packet::new(syn).unwrap().segment().unwrap()), None);
        assert!(!dropped.has_any((Host(2), Host(1))));
    }
}
