//! Parses addresses that users enter: `HOST:PORT`, where the host is a name or an IP address, and lists of
//! them.

use std::{
    collections::BTreeSet,
    fmt,
    net::{IpAddr, Ipv6Addr, SocketAddr},
};

/// Maximum length of an address, characters: a host name of 253, a colon, a port, and some spare.
const LONGEST: usize = 260;

/// Why a text is not an address. [`NoAddress`] contains the text itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadAddress {
    /// The text is empty.
    #[error("it is empty: expected HOST:PORT, such as 127.0.0.1:7101")]
    Empty,
    /// The text is too long.
    #[error("it has more than {LONGEST} characters: expected HOST:PORT, such as 127.0.0.1:7101")]
    TooLong,
    /// The text is a URL.
    #[error("it is a URL: expected HOST:PORT alone, such as 127.0.0.1:7101")]
    Url,
    /// The text contains a character that no host name contains.
    #[error("the host contains an invalid character: expected HOST:PORT, such as 127.0.0.1:7101")]
    Character,
    /// An IPv6 address without brackets, so that its end cannot be told from a port.
    #[error("an IPv6 address needs brackets, with the port after them: [::1]:7101")]
    Brackets,
    /// The port is missing.
    #[error("the port is missing: expected HOST:PORT, such as 127.0.0.1:7101")]
    NoPort,
    /// The host is missing.
    #[error("the host is missing: expected HOST:PORT, such as 127.0.0.1:7101")]
    NoHost,
    /// The text after the last colon is not a port.
    #[error("the port is not a number from 1 to 65535")]
    Port,
    /// Port 0 can only be used for listening.
    #[error("port 0 cannot be used: expected 1 to 65535")]
    PortZero,
    /// 0.0.0.0 and [::] can only be used for listening.
    #[error("0.0.0.0 and [::] are only for listening: expected an address of the host")]
    Unspecified,
}

/// An invalid address, and where it was entered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{given:?} is not an address: {reason}")]
pub struct NoAddress {
    /// The text that was entered, shortened.
    pub given: String,
    /// What is wrong with it.
    pub reason: BadAddress,
}

impl NoAddress {
    fn new(given: &str, reason: BadAddress) -> Self {
        Self { given: given.chars().take(LONGEST).collect(), reason }
    }
}

/// Splits an address into host and port. Accepts port 0 and unspecified addresses, which are valid for
/// listening.
fn split(text: &str) -> Result<(&str, u16), BadAddress> {
    if text.is_empty() {
        return Err(BadAddress::Empty);
    }
    if text.chars().count() > LONGEST {
        return Err(BadAddress::TooLong);
    }
    if text.contains("://") {
        return Err(BadAddress::Url);
    }
    if let Ok(socket) = text.parse::<SocketAddr>() {
        let host = text.rsplit_once(':').map_or(text, |(host, _)| host);
        return Ok((host, socket.port()));
    }
    if text.parse::<Ipv6Addr>().is_ok() {
        return Err(BadAddress::Brackets);
    }
    let (host, port) = text.rsplit_once(':').ok_or(BadAddress::NoPort)?;
    if text.starts_with('[') && text.ends_with(']') {
        return Err(BadAddress::NoPort);
    }
    if host.is_empty() {
        return Err(BadAddress::NoHost);
    }
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    match bare {
        Some(bare) if bare.parse::<Ipv6Addr>().is_ok() => {}
        _ if host.contains(':') => return Err(BadAddress::Brackets),
        _ if !host.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)) => {
            return Err(BadAddress::Character);
        }
        _ => {}
    }
    // Rust would accept `+80` as a number.
    let digits = !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    let port = port.parse().ok().filter(|_| digits).ok_or(BadAddress::Port)?;
    Ok((host, port))
}

fn is_unspecified(host: &str) -> bool {
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    bare.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_unspecified())
}

/// Checks an address that others connect to.
///
/// # Errors
/// If it is malformed, or only valid for listening.
pub fn check_reachable(text: &str) -> Result<(), NoAddress> {
    let refuse = |reason| Err(NoAddress::new(text, reason));
    match split(text) {
        Err(reason) => refuse(reason),
        Ok((_, 0)) => refuse(BadAddress::PortZero),
        Ok((host, _)) if is_unspecified(host) => refuse(BadAddress::Unspecified),
        Ok(_) => Ok(()),
    }
}

/// Checks an address for listening. Port 0 selects any free port.
///
/// # Errors
/// If it is malformed.
pub fn check_listening(text: &str) -> Result<(), NoAddress> {
    split(text).map(drop).map_err(|reason| NoAddress::new(text, reason))
}

/// Parses an address from the command line, ignoring surrounding spaces.
///
/// # Errors
/// If it is malformed, or only valid for listening.
pub fn parse(text: &str) -> Result<String, NoAddress> {
    let text = veil_types::text::normal(text);
    check_reachable(&text).map(|()| text)
}

/// The entries of a list of hosts or addresses, as it is typed or read from a file with `$(cat FILE)`.
pub fn entries(list: &str) -> Vec<String> {
    let list = veil_types::text::normal(list);
    let lines = list.split(['\n', '\r']).filter(|line| !line.trim_start().starts_with('#'));
    let parts = lines.flat_map(|line| line.split([',', ';', ' ', '\t']));
    parts.filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

/// A non-empty list of distinct addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressList(Vec<String>);

impl AddressList {
    /// The addresses in their original order.
    pub fn into_vec(self) -> Vec<String> {
        self.0
    }

    /// The addresses in their original order.
    pub fn as_slice(&self) -> &[String] {
        &self.0
    }
}

impl std::str::FromStr for AddressList {
    type Err = NoAddress;

    /// Parses addresses separated by commas, semicolons, spaces or line breaks. Ignores duplicates.
    fn from_str(text: &str) -> Result<Self, NoAddress> {
        let mut seen = BTreeSet::new();
        let parts = entries(text);
        let mut addresses = Vec::new();
        for part in parts {
            let address = parse(&part)?;
            if seen.insert(address.clone()) {
                addresses.push(address);
            }
        }
        match addresses.is_empty() {
            true => Err(NoAddress::new(text, BadAddress::Empty)),
            false => Ok(Self(addresses)),
        }
    }
}

impl fmt::Display for AddressList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_people_write_and_what_it_is() {
        for good in ["127.0.0.1:7101", "[::1]:7101", "localhost:7101", "n1.example.org:1", "n_1-a:65535"] {
            assert_eq!(parse(good).unwrap(), good);
            assert_eq!(parse(&format!("  {good}\t")).unwrap(), good);
        }
        for (bad, reason) in [
            ("", BadAddress::Empty),
            (" ", BadAddress::Empty),
            ("127.0.0.1", BadAddress::NoPort),
            ("localhost", BadAddress::NoPort),
            ("[::1]", BadAddress::NoPort),
            ("::1", BadAddress::Brackets),
            ("fe80::1:7101:x", BadAddress::Brackets),
            ("::1:7101", BadAddress::Brackets),
            (":7101", BadAddress::NoHost),
            ("n1:", BadAddress::Port),
            ("n1:http", BadAddress::Port),
            ("n1:+80", BadAddress::Port),
            ("n1:65536", BadAddress::Port),
            ("n1:0", BadAddress::PortZero),
            ("0.0.0.0:7101", BadAddress::Unspecified),
            ("[::]:7101", BadAddress::Unspecified),
            ("[::ffff:0.0.0.0]:7101", BadAddress::Unspecified),
            ("https://n1:7101", BadAddress::Url),
            ("n 1:7101", BadAddress::Character),
            ("a@n1:7101", BadAddress::Character),
        ] {
            assert_eq!(parse(bad).unwrap_err().reason, reason, "{bad:?}");
        }
        assert_eq!(parse(&"n".repeat(300)).unwrap_err().reason, BadAddress::TooLong);
        let message = parse("::1").unwrap_err().to_string();
        assert!(
            message.starts_with("\"::1\" is not an address") && message.contains("[::1]:7101"),
            "{message}"
        );
    }

    #[test]
    fn one_can_listen_where_nobody_can_be_reached() {
        for address in ["0.0.0.0:7101", "[::]:0", "127.0.0.1:0", "localhost:7101"] {
            check_listening(address).unwrap();
        }
        assert_eq!(check_listening("::1").unwrap_err().reason, BadAddress::Brackets);
        assert_eq!(check_listening("n1").unwrap_err().reason, BadAddress::NoPort);
    }

    #[test]
    fn a_list_may_have_blanks_and_a_comma_at_its_end_and_names_everybody_once() {
        let list = |text: &str| text.parse::<AddressList>().map(AddressList::into_vec);
        assert_eq!(list("a:1, b:2 ,\tc:3,").unwrap(), ["a:1", "b:2", "c:3"]);
        let saved = "\u{feff}# Our nodes\r\na:1\r\nb\u{2011}b:2; c:3 d:4";
        assert_eq!(list(saved).unwrap(), ["a:1", "b-b:2", "c:3", "d:4"]);
        assert_eq!(list("b:2,a:1,b:2").unwrap(), ["b:2", "a:1"]);
        for empty in ["", " ", ",", " , "] {
            assert_eq!(list(empty).unwrap_err().reason, BadAddress::Empty, "{empty:?}");
        }
        assert_eq!(list("a:1,b").unwrap_err().given, "b");
    }
}
