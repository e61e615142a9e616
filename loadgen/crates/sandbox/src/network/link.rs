//! Hosts, and what can happen on the links between them.

use std::{net::Ipv4Addr, time::Duration};

use serde::{Deserialize, Serialize};

/// A host, by the last byte of its address: 1 to 254.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Host(pub u8);

impl Host {
    /// Its address, which exists only within its network.
    pub fn address(self) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, 0, self.0)
    }
}

/// The way from one host to another. The way back is another link.
pub type Link = (Host, Host);

/// How a link is cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cut {
    /// Packets are dropped.
    Silent,
    /// Packets are dropped, and each resets both ends of its TCP connection.
    Reset,
}

/// What a link does to packets. The default is nothing.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub struct Conditions {
    /// How it is cut, if it is.
    pub cut: Option<Cut>,
    /// The delay of every packet.
    pub delay: Duration,
    /// The maximum of an additional, uniformly distributed delay. Packets stay in order.
    pub jitter: Duration,
    /// The share of packets that are lost.
    pub loss: f64,
    /// The share of TCP writes that reset their connection.
    pub resets: f64,
    /// Bytes per second, with headers.
    pub rate: Option<u64>,
    /// Whether the [`Counters`] advance.
    pub is_counted: bool,
}

impl Conditions {
    pub(super) fn is_healthy(&self) -> bool {
        *self == Self::default()
    }
}

/// What a link has done to packets so far, without probes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Counters {
    /// Packets that were dropped.
    pub dropped_packets: u64,
    /// TCP connections that were reset or refused.
    pub reset_connections: u64,
    /// TCP connections that were dropped on request.
    pub dropped_connections: u64,
    /// Bytes that were let through, with headers.
    pub delayed_bytes: u64,
}

impl std::ops::AddAssign for Counters {
    fn add_assign(&mut self, other: Self) {
        self.dropped_packets += other.dropped_packets;
        self.reset_connections += other.reset_connections;
        self.dropped_connections += other.dropped_connections;
        self.delayed_bytes += other.delayed_bytes;
    }
}
