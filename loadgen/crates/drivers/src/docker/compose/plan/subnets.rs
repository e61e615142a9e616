//! Finds free subnets, and moves addresses from one subnet to another.

use std::net::IpAddr;

use ipnet::IpNet;

/// Private ranges, in the order of preference. The engine's own pools come last.
const RANGES: [&str; 5] = ["10.214.0.0/16", "10.128.0.0/9", "172.16.0.0/12", "192.168.0.0/16", "fd76::/16"];

pub(super) fn is_free(subnet: IpNet, taken: &[IpNet]) -> bool {
    !taken.iter().any(|other| other.contains(&subnet) || subnet.contains(other))
}

/// A free subnet with this prefix length. The search in each range starts at `offset`.
pub(super) fn find(is_ipv6: bool, prefix: u8, taken: &[IpNet], offset: u8) -> Option<IpNet> {
    let ranges = RANGES.iter().filter_map(|range| range.parse::<IpNet>().ok());
    ranges
        .filter(|range| range.addr().is_ipv6() == is_ipv6)
        .filter_map(|range| range.subnets(prefix).ok())
        .flat_map(|all| all.skip(offset.into()).take(1024).chain(all.take(offset.into())))
        .find(|subnet| is_free(*subnet, taken))
}

/// Replaces each address of `from` in a text with the one at the same position in `to`.
pub(super) fn relocate(text: &str, from: IpNet, to: IpNet) -> String {
    let is_separator = |c: char| match from {
        IpNet::V4(_) => !c.is_ascii_digit() && c != '.',
        IpNet::V6(_) => !c.is_ascii_hexdigit() && c != ':',
    };
    let moved = |word: &str| match (word.parse::<IpAddr>().ok().filter(|address| from.contains(address))?, to)
    {
        (IpAddr::V4(address), IpNet::V4(to)) => Some((to.network() | (address & to.hostmask())).to_string()),
        (IpAddr::V6(address), IpNet::V6(to)) => Some((to.network() | (address & to.hostmask())).to_string()),
        _ => None,
    };
    let pieces = text.split_inclusive(is_separator).map(|piece| {
        let word = piece.trim_end_matches(is_separator);
        moved(word).map_or_else(|| piece.to_owned(), |address| address + &piece[word.len()..])
    });
    pieces.collect()
}
