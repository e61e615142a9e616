//! Reads IP and TCP headers, and builds resets.

use std::{
    net::{IpAddr, SocketAddr},
    ops::RangeInclusive,
};

use super::netfilter::{Ticket, octets};

/// The source ports of TCP probes, whose answers have the usual time to live. They are above Linux's ephemeral ports.
pub(super) const PROBE_PORTS: RangeInclusive<u16> = 61_100..=61_355;
/// The time to live that marks the segments which are built here.
const FORGED_TTL: u8 = 198;
/// The time to live that marks a probe behind the router. No system uses it by default.
pub(super) const PROBE_TTL: u8 = 199;

/// The length of an IPv4 or TCP header without options.
const HEADER: usize = 20;
const IPV6_HEADER: usize = 40;
/// The offset of the time to live.
pub(super) const TTL: usize = 8;
/// The same within the packet that an ICMP error quotes.
pub(super) const QUOTED_TTL: usize = HEADER + 8 + TTL;
pub(super) const ICMP: u8 = 1;
const UNREACHABLE: u8 = 3;
const ICMPV6: u8 = 58;
const NEIGHBOUR_DISCOVERY: RangeInclusive<u8> = 133..=136;
const TCP: u8 = 6;
const FIN: u8 = 0x01;
const SYN: u8 = 0x02;
const RST: u8 = 0x04;
const PSH: u8 = 0x08;
const ACK: u8 = 0x10;

/// One direction of a TCP connection: its source and its destination.
pub(super) type Flow = (SocketAddr, SocketAddr);

/// An IP packet with at least a header.
#[derive(Debug)]
pub(super) struct Packet {
    bytes: Vec<u8>,
    /// Set if the kernel holds the original.
    pub(super) ticket: Option<Ticket>,
    /// Whether a copy can take the place of the original.
    pub(super) is_copyable: bool,
}

impl Packet {
    pub(super) fn new(bytes: Vec<u8>) -> Option<Self> {
        let header = if bytes.first()? >> 4 == 6 { IPV6_HEADER } else { HEADER };
        (bytes.len() >= header).then_some(Self { bytes, ticket: None, is_copyable: false })
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    fn is_ipv6(&self) -> bool {
        self.bytes[0] >> 4 == 6
    }

    fn field<const N: usize>(&self, offset: usize) -> [u8; N] {
        std::array::from_fn(|index| self.bytes[offset + index])
    }

    pub(super) fn source(&self) -> IpAddr {
        if self.is_ipv6() { self.field::<16>(8).into() } else { self.field::<4>(12).into() }
    }

    pub(super) fn destination(&self) -> IpAddr {
        if self.is_ipv6() { self.field::<16>(24).into() } else { self.field::<4>(16).into() }
    }

    fn ttl(&self) -> u8 {
        self.bytes[if self.is_ipv6() { 7 } else { TTL }]
    }

    /// What follows the IP header, if that is the header of this protocol.
    fn payload(&self, protocol: u8) -> Option<&[u8]> {
        let ip = &self.bytes;
        if self.is_ipv6() {
            return ip.get(IPV6_HEADER..).filter(|_| ip[6] == protocol);
        }
        let fragment_offset = u16::from_be_bytes([ip[6], ip[7]]) & 0x1fff;
        ip.get(usize::from(ip[0] & 0x0f) * 4..).filter(|_| ip[9] == protocol && fragment_offset == 0)
    }

    /// Whether it is a probe, or the ICMP error that quotes one which arrived after its socket was closed.
    pub(super) fn is_probe(&self) -> bool {
        if let Some(Segment { flow: (from, to), .. }) = self.segment() {
            return PROBE_PORTS.contains(&from.port()) || PROBE_PORTS.contains(&to.port());
        }
        match self.payload(ICMP) {
            Some([UNREACHABLE, ..]) => self.bytes.get(QUOTED_TTL) == Some(&PROBE_TTL),
            _ => self.ttl() == PROBE_TTL,
        }
    }

    /// Whether it passes any fault: a reset from the link's other end, or neighbour discovery, which is IPv6's ARP.
    pub(super) fn is_exempt(&self) -> bool {
        match self.payload(ICMPV6) {
            Some([kind, ..]) => NEIGHBOUR_DISCOVERY.contains(kind),
            _ => self.ttl() == FORGED_TTL && self.segment().is_some_and(Segment::is_reset),
        }
    }

    /// Its TCP header, if it has one.
    pub(super) fn segment(&self) -> Option<Segment> {
        let tcp: &[u8; HEADER] = self.payload(TCP)?.first_chunk()?;
        Some(Segment {
            flow: (
                SocketAddr::new(self.source(), u16::from_be_bytes([tcp[0], tcp[1]])),
                SocketAddr::new(self.destination(), u16::from_be_bytes([tcp[2], tcp[3]])),
            ),
            sequence: u32::from_be_bytes([tcp[4], tcp[5], tcp[6], tcp[7]]),
            acknowledged: u32::from_be_bytes([tcp[8], tcp[9], tcp[10], tcp[11]]),
            flags: tcp[13],
        })
    }

    /// What follows its TCP header.
    pub(super) fn data(&self) -> &[u8] {
        self.payload(TCP).and_then(|tcp| tcp.get(usize::from(tcp.get(12)? >> 4) * 4..)).unwrap_or_default()
    }

    /// Segments of which at least one is outside the receiver's window. It answers with its sequence numbers, which a
    /// reset needs.
    pub(super) fn challenges(flow: Flow) -> [Self; 2] {
        [0, 1 << 31].map(|sequence| Segment { flow, sequence, acknowledged: 0, flags: ACK }.encode())
    }
}

/// The header of a TCP segment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Segment {
    pub(super) flow: Flow,
    pub(super) sequence: u32,
    acknowledged: u32,
    flags: u8,
}

impl Segment {
    pub(super) fn opens_connection(self) -> bool {
        self.flags & (SYN | ACK) == SYN
    }

    pub(super) fn is_syn(self) -> bool {
        self.flags & SYN != 0
    }

    pub(super) fn is_fin(self) -> bool {
        self.flags & FIN != 0
    }

    /// The sequence number that its sender expects next.
    pub(super) fn acknowledged(self) -> Option<u32> {
        (self.flags & ACK != 0).then_some(self.acknowledged)
    }

    /// Segments that answer this one with `data`, close the connection, and acknowledge all before `received`. The sender
    /// ignores the first if it has that already.
    pub(super) fn last_answer(self, data: &[u8], received: u32) -> [Packet; 2] {
        let flow = (self.flow.1, self.flow.0);
        let answer =
            Self { flow, sequence: self.acknowledged, acknowledged: received, flags: PSH | ACK | FIN };
        let after =
            Self { sequence: answer.sequence.wrapping_add(data.len() as u32 + 1), flags: ACK, ..answer };
        [answer.carrying(data, u16::MAX), after.carrying(&[], u16::MAX)]
    }

    pub(super) fn ends_write(self) -> bool {
        self.flags & PSH != 0
    }

    /// A reset must not be answered.
    pub(super) fn is_reset(self) -> bool {
        self.flags & RST != 0
    }

    /// A reset that the receiver accepts in place of this segment.
    pub(super) fn reset_receiver(self) -> Packet {
        Self { flags: RST | (self.flags & ACK), ..self }.encode()
    }

    /// A reset that the sender accepts as the answer to this segment.
    pub(super) fn reset_sender(self) -> Packet {
        let answer = Self {
            flow: (self.flow.1, self.flow.0),
            sequence: self.acknowledged,
            acknowledged: self.sequence.wrapping_add(u32::from(self.flags & SYN != 0)),
            flags: RST | ACK,
        };
        answer.encode()
    }

    fn encode(self) -> Packet {
        self.carrying(&[], 0)
    }

    fn carrying(self, data: &[u8], window: u16) -> Packet {
        let (from, to) = self.flow;
        let addresses = [octets(from.ip()), octets(to.ip())].concat();
        let mut tcp = [
            &from.port().to_be_bytes()[..],
            &to.port().to_be_bytes(),
            &self.sequence.to_be_bytes(),
            &self.acknowledged.to_be_bytes(),
            &[0x50, self.flags],
            &window.to_be_bytes(),
            &[0; 4],
            data,
        ]
        .concat();
        let [length, total] = [0, HEADER].map(|header| ((header + tcp.len()) as u16).to_be_bytes());
        let sum = checksum(&[&addresses[..], &[0, TCP], &length, &tcp, &[0]].concat());
        tcp[16..18].copy_from_slice(&sum.to_be_bytes());
        let ip: &[u8] = if from.is_ipv6() {
            &[0x60, 0, 0, 0, length[0], length[1], TCP, FORGED_TTL]
        } else {
            // The kernel fills in the checksum of this header.
            &[0x45, 0, total[0], total[1], 0, 0, 0, 0, FORGED_TTL, TCP, 0, 0]
        };
        Packet { bytes: [ip, &addresses, &tcp].concat(), ticket: None, is_copyable: false }
    }
}

/// The Internet checksum. An odd byte at the end is ignored.
fn checksum(bytes: &[u8]) -> u16 {
    !bytes.as_chunks().0.iter().fold(0_u16, |sum, word| {
        let (sum, carry) = sum.overflowing_add(u16::from_be_bytes(*word));
        sum + u16::from(carry)
    })
}

#[cfg(test)]
impl Packet {
    pub(super) fn write(flow: Flow, sequence: u32, acknowledged: u32, data: &[u8]) -> Self {
        Segment { flow, sequence, acknowledged, flags: PSH | ACK }.carrying(data, 0)
    }

    /// A write of 1,000 bytes, with headers, from this port.
    pub(super) fn example(sequence: u32, port: u16) -> Self {
        let flow = (([10, 77, 0, 1], port).into(), ([10, 77, 0, 2], 80).into());
        let mut packet = Segment { flow, sequence, acknowledged: 7, flags: PSH | ACK }.encode();
        packet.bytes.resize(1000, 0);
        packet
    }
}

#[cfg(test)]
impl PartialEq for Packet {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_wraps_its_carry_around() {
        assert_eq!(checksum(&[0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7]), !0xddf2);
    }

    #[test]
    fn later_fragments_udp_and_truncated_headers_are_not_segments() {
        let write = Packet::example(1, 5000);
        assert!(write.segment().unwrap().reset_sender().is_exempt() && !write.is_exempt());
        for (offset, value) in [(7, 1), (9, 17)] {
            let mut other = Packet::example(1, 5000);
            other.bytes[offset] = value;
            assert!(other.segment().is_none());
        }
        assert!(Packet::new(write.bytes[..39].to_vec()).unwrap().segment().is_none());
    }
}
