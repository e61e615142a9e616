//! The peers that were found on the local network.

use std::{
    collections::HashMap,
    net::{IpAddr, SocketAddr},
};

use super::name::is_name;

/// Maximum number of peers that are remembered. Anybody on the network can announce some.
const PEERS: usize = 1_024;
/// Maximum number of addresses of each.
const ADDRESSES: usize = 4;

/// Addresses by name.
#[derive(Debug, Default)]
pub struct FoundPeers(HashMap<String, Vec<SocketAddr>>);

impl FoundPeers {
    /// Remembers the announced addresses of a peer. Addresses of this machine only count if `here` is set: others must
    /// not make this peer connect to them.
    pub fn insert(&mut self, name: &str, port: u16, ips: impl IntoIterator<Item = IpAddr>, here: bool) {
        let is_usable = |ip: &IpAddr| match ip {
            _ if ip.is_unspecified() || ip.is_multicast() => false,
            _ if ip.is_loopback() => here,
            // These only mean something together with an interface.
            IpAddr::V6(ip) => !ip.is_unicast_link_local(),
            IpAddr::V4(ip) => !ip.is_broadcast(),
        };
        // ::ffff:127.0.0.1 is also this machine.
        let ips = ips.into_iter().map(|ip| ip.to_canonical()).filter(is_usable);
        let mut addresses: Vec<_> = ips.map(|ip| SocketAddr::new(ip, port)).collect();
        // IPv4 first: it works in more networks.
        addresses.sort();
        addresses.truncate(ADDRESSES);
        if port == 0 || addresses.is_empty() || !is_name(name) {
            self.0.remove(name);
        } else if self.0.len() < PEERS || self.0.contains_key(name) {
            self.0.insert(name.to_owned(), addresses);
        }
    }

    /// Forgets a peer that is gone.
    pub fn remove(&mut self, name: &str) {
        self.0.remove(name);
    }

    /// Whether any peers were found.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The addresses of all peers whose names begin in one of these ways.
    pub fn addresses(&self, beginnings: &[String]) -> Vec<SocketAddr> {
        let is_meant = |name: &str| beginnings.iter().any(|begin| name.starts_with(begin.as_str()));
        let mut found: Vec<_> =
            self.0.iter().filter(|(name, _)| is_meant(name)).flat_map(|(_, at)| at.clone()).collect();
        found.sort();
        found.dedup();
        found.truncate(ADDRESSES);
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(begin: &str, number: usize) -> String {
        format!("{begin}{number:0width$x}", width = 40 - begin.len())
    }

    fn ips(texts: &[&str]) -> Vec<IpAddr> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[test]
    fn only_addresses_that_lead_somewhere_else_are_used() {
        let mut found = FoundPeers::default();
        let announced = [
            "fe80::1",
            "::1",
            "127.0.0.1",
            "::ffff:127.0.0.1",
            "0.0.0.0",
            "224.0.0.1",
            "fd00::2",
            "192.0.2.7",
        ];
        found.insert(&name("ab", 1), 7300, ips(&announced), false);
        let addresses = |found: &FoundPeers| {
            found.addresses(&["ab".to_owned()]).iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(addresses(&found), ["192.0.2.7:7300", "[fd00::2]:7300"]);
        found.insert(&name("ab", 1), 7300, ips(&["127.0.0.1"]), true);
        assert_eq!(addresses(&found), ["127.0.0.1:7300"]);
        found.insert(&name("ab", 1), 7300, ips(&["127.0.0.1"]), false);
        assert!(found.is_empty());
    }

    #[test]
    fn a_flood_of_announcements_takes_little_memory() {
        let mut found = FoundPeers::default();
        for number in 0..2 * PEERS {
            found.insert(&name("ab", number), 7300, ips(&["192.0.2.7"]), false);
        }
        found.insert("anna", 7300, ips(&["192.0.2.7"]), false);
        assert_eq!(found.0.len(), PEERS);
        found.remove(&name("ab", 0));
        found.insert(&name("cd", 0), 7300, ips(&["192.0.2.8"]), false);
        assert_eq!(found.addresses(&["cd".to_owned()]).len(), 1);
    }
}
