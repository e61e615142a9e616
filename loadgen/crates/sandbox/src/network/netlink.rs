//! The few requests of rtnetlink(7) that the network needs.

use std::{
    io,
    net::Ipv4Addr,
    os::fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd},
};

use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with};

const CREATE: i32 = libc::NLM_F_CREATE | libc::NLM_F_EXCL;
const INET: u8 = libc::AF_INET as u8;
const VETH_INFO_PEER: u16 = 1;
const FRA_IIFNAME: u16 = 3;
const FRA_TABLE: u16 = 15;
const FR_ACT_TO_TBL: u8 = 1;
/// The length of `nlmsghdr`.
pub(super) const HEADER: usize = 16;
/// The length of `ndmsg`.
const NEIGHBOUR: usize = 12;

/// One end of a veth pair.
pub(super) struct Device<'a> {
    pub(super) index: u32,
    pub(super) name: &'a str,
    pub(super) mac: [u8; 6],
    pub(super) namespace: BorrowedFd<'a>,
}

impl Device<'_> {
    fn encode(&self) -> Vec<u8> {
        [
            link_header(self.index, libc::IFF_NOARP),
            text(libc::IFLA_IFNAME, self.name),
            attribute(libc::IFLA_ADDRESS, &self.mac),
            attribute(libc::IFLA_NET_NS_FD, &self.namespace.as_raw_fd().to_ne_bytes()),
        ]
        .concat()
    }
}

/// Configures the namespace in which it was opened.
pub(super) struct Netlink(OwnedFd);

impl Netlink {
    pub(super) fn open() -> io::Result<Self> {
        Ok(Self(socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, None)?))
    }

    /// Adds a pair without ARP: each end addresses its frames to its own MAC address.
    pub(super) fn add_veth(&self, device: &Device<'_>, peer: &Device<'_>) -> io::Result<()> {
        let data = attribute(libc::IFLA_INFO_DATA, &attribute(VETH_INFO_PEER, &peer.encode()));
        let info = attribute(libc::IFLA_LINKINFO, &[text(libc::IFLA_INFO_KIND, "veth"), data].concat());
        self.request("add a veth device", libc::RTM_NEWLINK, CREATE, &[device.encode(), info])
    }

    pub(super) fn set_up(&self, device: u32) -> io::Result<()> {
        self.request("bring a device up", libc::RTM_NEWLINK, 0, &[link_header(device, libc::IFF_UP)])
    }

    pub(super) fn add_address(&self, device: u32, address: Ipv4Addr, prefix: u8) -> io::Result<()> {
        let header = [[INET, prefix, 0, libc::RT_SCOPE_UNIVERSE], device.to_ne_bytes()].concat();
        let body = [header, attribute(libc::IFA_LOCAL, &address.octets())];
        self.request("add an address", libc::RTM_NEWADDR, CREATE, &body)
    }

    /// Looks up packets from a device in this table first.
    pub(super) fn add_rule(&self, device: &str, table: u32) -> io::Result<()> {
        let header = vec![INET, 0, 0, 0, 0, 0, 0, FR_ACT_TO_TBL, 0, 0, 0, 0];
        let body = [header, text(FRA_IIFNAME, device), attribute(FRA_TABLE, &table.to_ne_bytes())];
        self.request("add a routing rule", libc::RTM_NEWRULE, CREATE, &body)
    }

    pub(super) fn add_route(&self, table: u32, to: Ipv4Addr, device: u32) -> io::Result<()> {
        self.request("add a route", libc::RTM_NEWROUTE, CREATE, &route(table, to, device))
    }

    pub(super) fn delete_route(&self, table: u32, to: Ipv4Addr, device: u32) -> io::Result<()> {
        self.request("delete a route", libc::RTM_DELROUTE, 0, &route(table, to, device))
    }

    /// Drops the packets that wait for the hardware address of one of these neighbours.
    pub(super) fn drop_unresolved(&self, addresses: &[Vec<u8>]) -> io::Result<()> {
        for entry in self.dump(libc::RTM_GETNEIGH, &[0; NEIGHBOUR])? {
            if let Some((header, attributes)) = entry.split_at_checked(NEIGHBOUR)
                && header[8..10] == libc::NUD_INCOMPLETE.to_ne_bytes()
                && let Some(address) = find_attribute(attributes, libc::NDA_DST)
                && addresses.iter().any(|wanted| wanted == address)
            {
                let body = [header.to_vec(), attribute(libc::NDA_DST, address)];
                // The entry or its device may be gone by now.
                let _ = self.request("delete a neighbour", libc::RTM_DELNEIGH, 0, &body);
            }
        }
        Ok(())
    }

    /// The bodies of all answers.
    fn dump(&self, kind: u16, body: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        rustix::io::write(&self.0, &message(kind, libc::NLM_F_DUMP, body))?;
        let mut bodies = Vec::new();
        let mut buffer = vec![0_u8; 64 << 10];
        loop {
            let received = rustix::io::read(&self.0, &mut buffer[..])?;
            let mut rest = &buffer[..received];
            while let Some(&[a, b, c, d, kind @ ..]) = rest.first_chunk::<6>() {
                if matches!(i32::from(u16::from_ne_bytes(kind)), libc::NLMSG_DONE | libc::NLMSG_ERROR) {
                    return Ok(bodies);
                }
                let length = u32::from_ne_bytes([a, b, c, d]) as usize;
                bodies.push(rest.get(HEADER..length).ok_or(io::ErrorKind::InvalidData)?.to_vec());
                rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
            }
        }
    }

    fn request(&self, action: &str, kind: u16, flags: i32, body: &[Vec<u8>]) -> io::Result<()> {
        rustix::io::write(&self.0, &message(kind, flags | libc::NLM_F_ACK, &body.concat()))?;
        // The rest of the answer repeats the request, and is discarded.
        let mut answer = [0_u8; HEADER + 4];
        rustix::io::read(&self.0, &mut answer)?;
        let [.., a, b, c, d] = answer;
        match i32::from_ne_bytes([a, b, c, d]) {
            0 => Ok(()),
            code => {
                let error = io::Error::from_raw_os_error(-code);
                Err(io::Error::new(error.kind(), format!("cannot {action}: {error}")))
            }
        }
    }
}

impl AsFd for Netlink {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

pub(super) fn message(kind: u16, flags: i32, body: &[u8]) -> Vec<u8> {
    let length = (HEADER + body.len()) as u32;
    let flags = (flags | libc::NLM_F_REQUEST) as u16;
    [&length.to_ne_bytes()[..], &kind.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8], body].concat()
}

/// The value of the first attribute of this kind.
pub(super) fn find_attribute(mut attributes: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let [a, b, c, d] = *attributes.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([a, b]));
        let value = attributes.get(4..length)?;
        if u16::from_ne_bytes([c, d]) == kind {
            return Some(value);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
}

/// An `ifinfomsg` that sets these flags and leaves the others.
fn link_header(device: u32, flags: i32) -> Vec<u8> {
    [[0; 4], device.to_ne_bytes(), flags.to_ne_bytes(), flags.to_ne_bytes()].concat()
}

fn route(table: u32, to: Ipv4Addr, device: u32) -> [Vec<u8>; 4] {
    [
        vec![INET, 32, 0, 0, 0, libc::RTPROT_STATIC, libc::RT_SCOPE_LINK, libc::RTN_UNICAST, 0, 0, 0, 0],
        attribute(libc::RTA_TABLE, &table.to_ne_bytes()),
        attribute(libc::RTA_DST, &to.octets()),
        attribute(libc::RTA_OIF, &device.to_ne_bytes()),
    ]
}

pub(super) fn text(kind: u16, value: &str) -> Vec<u8> {
    attribute(kind, &[value.as_bytes(), &[0]].concat())
}

pub(super) fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut bytes = [&(4 + value.len() as u16).to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}
