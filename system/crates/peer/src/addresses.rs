//! Determines the addresses at which others reach this peer, and listens there.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use tokio::net::{UdpSocket, lookup_host};
use veil_env::network::{Listener, Network};
use veil_wire::limits::Limits;

use crate::PeerError;

/// How many callers may fetch something at the same time, in total and from one address.
pub const LIMITS: Limits = Limits {
    connections: 256,
    connections_per_address: 64,
    half_open: 64,
    half_open_per_address: 16,
    // Files are sent piece by piece.
    memory: 0,
    memory_per_address: 0,
};

/// Reserved addresses on the internet (RFC 5737 and RFC 3849). Packets to them take the same route as those to other
/// hosts on the internet.
const ELSEWHERE: [&str; 2] = ["192.0.2.1:9", "[2001:db8::1]:9"];

/// The addresses of this machine: first the one that is used for connections to the nodes, and probably also to other
/// peers, then those that are used for the rest of the internet. Only the first one if the cluster is on this machine.
/// None if there is no way to the nodes at the moment.
pub async fn own_addresses(nodes: &[String]) -> Vec<IpAddr> {
    let mut own = Vec::new();
    for node in nodes {
        if let Some(found) = towards(node).await {
            own.push(found);
            break;
        }
    }
    if own.first().is_some_and(|first| !first.is_loopback()) {
        for elsewhere in ELSEWHERE {
            own.extend(towards(elsewhere).await.filter(|found| !own.contains(found)));
        }
    }
    own
}

/// Asks the system which address it would use. Nothing is sent.
async fn towards(node: &str) -> Option<IpAddr> {
    let node = lookup_host(node).await.ok()?.next()?;
    let any = if node.is_ipv6() { "[::]:0" } else { "0.0.0.0:0" };
    let socket = UdpSocket::bind(any).await.ok()?;
    socket.connect(node).await.ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Where to listen if the user does not say, best first: at all addresses of this machine, unless the cluster is on it.
pub fn listen_at(own: &[IpAddr]) -> Vec<SocketAddr> {
    let addresses = match own.first() {
        Some(own) if own.is_loopback() => vec![*own],
        // The first one usually takes connections over IPv4, too. Some machines have no IPv6.
        _ => vec![Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::UNSPECIFIED.into()],
    };
    addresses.into_iter().map(|ip| SocketAddr::new(ip, 0)).collect()
}

/// Listens at the first of these addresses that can be used.
pub async fn listen(network: &dyn Network, addresses: Vec<String>) -> Result<Box<dyn Listener>, PeerError> {
    let mut failed = PeerError::Listen { address: String::new(), reason: io::ErrorKind::InvalidInput.into() };
    for address in addresses {
        match network.listen(&address).await {
            Ok(listener) => return Ok(listener),
            Err(reason) => failed = PeerError::Listen { address, reason },
        }
    }
    Err(failed)
}

/// What to announce to others, if the peer listens at `listening`: one or several addresses, separated by commas.
/// `None` if that is not known at the moment.
pub fn announced(listening: &str, own: &[IpAddr]) -> Option<String> {
    match listening.parse::<SocketAddr>() {
        Ok(address) if address.ip().is_unspecified() => {
            let is_served = |own: &&IpAddr| own.is_ipv4() || address.is_ipv6();
            let own =
                own.iter().filter(is_served).map(|own| SocketAddr::new(*own, address.port()).to_string());
            let own: Vec<_> = own.collect();
            // The cluster replaces the last one by the address from which it sees this peer. It may be that of a router.
            (!own.is_empty()).then(|| format!("{},{listening}", own.join(",")))
        }
        _ => Some(listening.to_owned()),
    }
}

/// Splits an announced address into name and address. If several users share an address, the form is `NAME@HOST:PORT`.
/// Otherwise, there is no name.
pub fn of_one(announced: &str) -> (Option<&str>, &str) {
    match announced.split_once('@') {
        Some((name, address)) => (Some(name), address),
        None => (None, announced),
    }
}

/// The addresses in a list at which a peer listens. One with a scheme, `SCHEME:ID@HOST:PORT`, names a relay instead.
pub(crate) fn dialable(announced: &str) -> impl Iterator<Item = &str> {
    announced.split(',').filter(|address| !of_one(address).0.is_some_and(|name| name.contains(':')))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ips(own: &[&str]) -> Vec<IpAddr> {
        own.iter().map(|own| own.parse().unwrap()).collect()
    }

    fn listens(own: &[&str]) -> Vec<String> {
        listen_at(&ips(own)).iter().map(ToString::to_string).collect()
    }

    #[tokio::test]
    async fn a_peer_beside_its_cluster_stays_on_this_machine() {
        let own = own_addresses(&["127.0.0.1:7101".to_owned()]).await;
        assert_eq!(own, [IpAddr::V4(Ipv4Addr::LOCALHOST)]);
        assert_eq!(listens(&["127.0.0.1"]), ["127.0.0.1:0"]);
    }

    #[tokio::test]
    async fn without_a_way_to_the_nodes_a_peer_listens_everywhere_and_tells_nothing_yet() {
        assert_eq!(own_addresses(&["no address".to_owned()]).await, ips(&[]));
        assert_eq!(listens(&[]), ["[::]:0", "0.0.0.0:0"]);
        assert_eq!(announced("[::]:7300", &[]), None);
        assert_eq!(announced("10.0.0.1:7300", &[]).unwrap(), "10.0.0.1:7300");
    }

    #[test]
    fn users_who_share_an_address_have_names() {
        assert_eq!(of_one("192.0.2.7:7300"), (None, "192.0.2.7:7300"));
        assert_eq!(of_one("anna@192.0.2.7:7300"), (Some("anna"), "192.0.2.7:7300"));
    }

    #[test]
    fn others_are_told_all_addresses_that_they_can_use() {
        let own = ips(&["192.0.2.7", "2001:db8::7"]);
        assert_eq!(listens(&["192.0.2.7"]), ["[::]:0", "0.0.0.0:0"]);
        assert_eq!(announced("0.0.0.0:7300", &own).unwrap(), "192.0.2.7:7300,0.0.0.0:7300");
        assert_eq!(announced("[::]:7300", &own).unwrap(), "192.0.2.7:7300,[2001:db8::7]:7300,[::]:7300");
        assert_eq!(announced("10.0.0.1:7300", &own).unwrap(), "10.0.0.1:7300");
        assert_eq!(announced("0.0.0.0:7300", &own[1..]), None);
    }
}
