//! The address of a peer behind a router. Others have to connect to the router, whose address only the cluster sees.

use std::net::{IpAddr, SocketAddr};

/// Completes the addresses that a peer [announces](super::Request::Announce). Among them, `0.0.0.0:PORT` and `[::]:PORT`
/// stand for the address from which the cluster sees the peer connect. They are left out if it is not known, or on the
/// loopback interface, or is announced as well.
pub fn with_seen(announced: &str, seen: Option<IpAddr>) -> String {
    let complete = |address: &str| match address.parse::<SocketAddr>() {
        Ok(any) if any.ip().is_unspecified() => {
            // A peer that listens on 0.0.0.0 cannot be reached over IPv6.
            let seen = seen.filter(|seen| !seen.is_loopback() && (seen.is_ipv4() || any.is_ipv6()))?;
            let seen = SocketAddr::new(seen, any.port()).to_string();
            (!announced.split(',').any(|other| other == seen)).then_some(seen)
        }
        _ => Some(address.to_owned()),
    };
    let complete: Vec<_> = announced.split(',').filter_map(complete).collect();
    complete.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_that_the_cluster_sees_is_told_once_and_only_if_others_can_use_it() {
        let (router, own) = ("203.0.113.9", "192.168.1.7:7300");
        for (announced, seen, expected) in [
            ("192.168.1.7:7300,0.0.0.0:7300", Some(router), "192.168.1.7:7300,203.0.113.9:7300"),
            ("192.168.1.7:7300,[::]:7300", Some(router), "192.168.1.7:7300,203.0.113.9:7300"),
            ("192.168.1.7:7300,[::]:7300", Some("2001:db8::9"), "192.168.1.7:7300,[2001:db8::9]:7300"),
            ("192.168.1.7:7300,0.0.0.0:7300", Some("2001:db8::9"), own),
            ("192.168.1.7:7300,[::]:7300", Some("192.168.1.7"), own),
            ("192.168.1.7:7300,[::]:7300", Some("127.0.0.1"), own),
            ("192.168.1.7:7300,[::]:7300", None, own),
            ("[::]:7300", None, ""),
            // Addresses that the user has chosen stay as they are.
            ("ben.example.org:7300,iroh:7@h:1", Some(router), "ben.example.org:7300,iroh:7@h:1"),
        ] {
            let seen = seen.map(|seen| seen.parse().unwrap());
            assert_eq!(with_seen(announced, seen), expected, "{announced} seen at {seen:?}");
        }
    }
}
