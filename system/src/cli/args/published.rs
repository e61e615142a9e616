//! The option for nodes whose ports are published on one host, as those of containers are.

use clap::Args;
use veil_env::network::address;
use veil_types::NodeId;

/// Node N is published at this port plus N.
const BASE_PORT: u64 = 7100;

#[derive(Debug, Default, Args)]
pub(crate) struct PublishedArgs {
    /// The host at which clients reach all nodes: port 7101 leads to node 1, 7102 to node 2, and so on. A cluster that is
    /// bootstrapped or restored with this option advertises the host in invitations.
    #[arg(long, env = "VEIL_PUBLISHED_HOST", value_name = "HOST", value_parser = parse)]
    published_host: Option<String>,
}

impl PublishedArgs {
    /// Where clients reach a node, if it is published.
    pub(crate) fn address(&self, id: NodeId) -> Option<String> {
        self.published_host.as_ref().map(|host| format!("{host}:{}", id.saturating_add(BASE_PORT)))
    }
}

fn parse(host: &str) -> Result<String, &'static str> {
    let host = veil_types::text::normal(host);
    let host = if host.parse::<std::net::Ipv6Addr>().is_ok() { format!("[{host}]") } else { host };
    match address::parse(&format!("{host}:{BASE_PORT}")) {
        Ok(_) => Ok(host),
        Err(_) => Err("expected a name or an IP address that others can reach, without a port"),
    }
}
