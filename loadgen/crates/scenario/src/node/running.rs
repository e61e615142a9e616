//! `node.address`: nodes that are already running.

use url::{Host, Url};

use crate::{
    document::{Invalid, Item},
    template::{Template, TemplateError},
};

const EXPECTED: &str = "a URL or HOST:PORT, such as \"https://127.0.0.1:8443\"";

pub(crate) const NAMES: [&str; 9] = ["n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9"];

/// The host of a node, and its ports with their names.
pub type Address = (String, Vec<(String, u16)>);

/// Where a node serves its clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// Its host, without brackets, and its ports.
    pub address: Address,
    /// Whether it speaks TLS; `None` if its address has no scheme.
    pub tls: Option<bool>,
    /// What precedes the path of each request; empty, or with a slash at the start and none at the end.
    pub prefix: String,
}

/// The address of a node cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum AddressError {
    /// It cannot be filled in.
    #[error(transparent)]
    Template(#[from] TemplateError),
    /// The result is no address.
    #[error("node.address: {0}; expected {EXPECTED}")]
    Invalid(String),
}

/// Reads a URL, which may lack its scheme.
///
/// # Errors
/// If it is none, or its host is a number. The standard reads `8080` as the address 0.0.31.144, which nobody means.
pub fn parse_url(text: &str, default_scheme: &str) -> Result<Url, String> {
    let text = text.trim();
    let has_scheme =
        text.split_once("://").is_some_and(|(scheme, _)| scheme.chars().all(char::is_alphanumeric));
    let url = Url::parse(&if has_scheme { text.to_owned() } else { format!("{default_scheme}://{text}") });
    let url = url.map_err(|error| error.to_string())?;
    let is_number = match url.host() {
        Some(Host::Ipv4(address)) => !text.contains(&address.to_string()),
        Some(Host::Domain(name)) => name.chars().all(|c| c.is_ascii_digit()),
        _ => false,
    };
    match is_number {
        true => Err("the host is neither a name nor a whole IP address, such as 127.0.0.1".to_owned()),
        false => Ok(url),
    }
}

impl Endpoint {
    /// `ports` are those of `[node]`. The address replaces the number of the first.
    pub(crate) fn parse(text: &str, ports: &[(String, Option<u16>)]) -> Result<Self, String> {
        let url = parse_url(text, "tcp")?;
        if url.password().is_some() || !url.username().is_empty() {
            return Err("has a user name, which belongs in a header or the client's settings".to_owned());
        }
        if url.query().is_some() {
            return Err("has a query, which belongs in each request".to_owned());
        }
        let tls = match url.scheme() {
            "tcp" => None,
            "http" => Some(false),
            "https" => Some(true),
            other => return Err(format!("the scheme {other} is not supported")),
        };
        let host = url.host_str().filter(|host| !host.is_empty()).ok_or("has no host")?;
        let mut ports = ports.to_vec();
        let first = &mut ports[0].1;
        *first = Some(url.port_or_known_default().or(*first).ok_or("has no port")?);
        let ports = ports.into_iter().filter_map(|(name, port)| Some((name, port?))).collect();
        let prefix = url.path().trim_end_matches('/').to_owned();
        Ok(Self { address: (host.trim_matches(['[', ']']).to_owned(), ports), tls, prefix })
    }

    /// `host:port` for the port with this name; by default, the first.
    pub fn authority(&self, port: Option<&str>) -> Option<String> {
        let (host, ports) = &self.address;
        let (_, port) = ports.iter().find(|(name, _)| port.is_none_or(|port| port == name))?;
        Some(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
    }
}

pub(super) fn read(item: &Item, ports: &[(String, Option<u16>)]) -> Result<Vec<Template>, Invalid> {
    let list = if item.is_array() { item.array(EXPECTED)? } else { Vec::new() };
    let items: Vec<&Item> = if item.is_array() { list.iter().collect() } else { vec![item] };
    if !(1..=NAMES.len()).contains(&items.len()) {
        return Err(item.invalid(format!("has {} addresses", items.len()), format!("1 to {}", NAMES.len())));
    }
    let address = |item: &Item| {
        let template = Template::read(item, EXPECTED)?;
        if !template.source().contains('{') {
            Endpoint::parse(template.source(), ports).map_err(|wrong| item.invalid(wrong, EXPECTED))?;
        }
        Ok(template)
    };
    items.into_iter().map(address).collect()
}
