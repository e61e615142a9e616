//! Which relay an endpoint uses.

use std::{net::SocketAddr, str::FromStr};

use crate::network::address::check_reachable;

/// The port of a relay whose URL names none.
const HTTPS: u16 = 443;

/// The relay through which others reach an endpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Relay {
    /// The nearest of the public relays that the makers of iroh run.
    #[default]
    Public,
    /// The relay at this address, `NAME:PORT`.
    At(String),
    /// None. Others have to reach the endpoint's UDP port.
    None,
}

/// A text that is not a relay.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a relay: expected its URL, such as https://relay.example.org, or none")]
pub struct BadRelay(String);

impl FromStr for Relay {
    type Err = BadRelay;

    /// Parses `none`, or a URL that consists of a name and an optional port.
    fn from_str(text: &str) -> Result<Self, BadRelay> {
        if text == "none" {
            return Ok(Self::None);
        }
        let bad = || BadRelay(text.to_owned());
        let host = text.strip_prefix("https://").ok_or_else(bad)?;
        let host = host.strip_suffix('/').unwrap_or(host);
        let at = if host.contains(':') { host.to_owned() } else { format!("{host}:{HTTPS}") };
        // An IP address would be mistaken for that of the endpoint itself.
        match check_reachable(&at).is_ok() && at.parse::<SocketAddr>().is_err() {
            true => Ok(Self::At(at)),
            false => Err(bad()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relay_is_named_by_its_url() {
        let at = |at: &str| Ok(Relay::At(at.to_owned()));
        for (text, expected) in [
            ("none", Ok(Relay::None)),
            ("https://relay.example.org", at("relay.example.org:443")),
            ("https://relay.example.org./", at("relay.example.org.:443")),
            ("https://relay.example.org:8443/", at("relay.example.org:8443")),
        ] {
            assert_eq!(text.parse::<Relay>(), expected, "{text}");
        }
        for bad in [
            "",
            "public",
            "relay.example.org",
            "http://relay.example.org",
            "https://",
            "https://relay.example.org/path",
            "https://relay.example.org:0",
            "https://user@relay.example.org",
            "https://192.0.2.7",
            "https://[2001:db8::7]:443",
        ] {
            assert_eq!(bad.parse::<Relay>(), Err(BadRelay(bad.to_owned())));
        }
    }
}
