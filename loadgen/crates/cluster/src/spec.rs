//! How drivers learn what the nodes of another system are: a driver places them, and is then told what to run there.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use veil_types::{Member, NodeId};

use crate::{DriverError, access::NodeAccess, launch::Launch};

/// The addresses and folders that a driver has given to a node.
#[derive(Debug, Clone)]
pub struct Placement {
    /// The number of the node.
    pub id: NodeId,
    /// The address at which it has to listen.
    pub bind: IpAddr,
    /// Where this machine reaches it without a proxy.
    pub direct: IpAddr,
    /// Where other nodes reach it.
    pub host: IpAddr,
    /// Where clients reach it.
    pub outside: IpAddr,
    /// Its ports with their names; at least one.
    pub ports: Vec<(String, u16)>,
    /// The folder with its files, as it sees it.
    pub dir: String,
    /// The folder for its data, as it sees it.
    pub data: String,
}

impl Placement {
    /// The node as a member, with its first port.
    pub fn member(&self) -> Member {
        let at = |ip| SocketAddr::new(ip, self.ports[0].1).to_string();
        Member { id: self.id, client: at(self.outside), cluster: at(self.host) }
    }

    /// How clients reach these nodes: there is a route from each `node:port`, such as `n1:client`.
    pub fn access(placements: &[Self]) -> NodeAccess {
        let routes = placements.iter().flat_map(|Self { id, outside, ports, .. }| {
            let address = |port| SocketAddr::new(*outside, port).to_string();
            ports.iter().map(move |(name, port)| (format!("n{id}:{name}"), address(*port)))
        });
        NodeAccess { routes: routes.collect(), ..NodeAccess::plain() }
    }
}

/// Says what to run as the node with this index.
pub type Render<'a> = &'a (dyn Fn(&[Placement], usize) -> Result<NodeSpec, DriverError> + Sync);

/// What runs as a node.
#[derive(Debug, Clone)]
pub struct NodeSpec {
    /// Programs with their arguments, which run side by side.
    pub commands: Vec<Vec<String>>,
    /// Those that run once, one after the other, before the first start.
    pub init: Vec<Vec<String>>,
    /// Environment variables.
    pub env: BTreeMap<String, String>,
    /// The names and texts of its files.
    pub files: Vec<(String, String)>,
    /// What shows that it has started.
    pub ready: Ready,
    /// How long that may take.
    pub ready_timeout: Duration,
    /// The signal that asks it to end: `TERM`, `INT` or `QUIT`.
    pub stop_signal: &'static str,
}

/// What shows that a node has started.
#[derive(Debug, Clone)]
pub enum Ready {
    /// This address accepts a connection.
    Port(SocketAddr),
    /// A `GET` of this path succeeds.
    Http(SocketAddr, String),
    /// This command succeeds, on the machine of the run.
    Command(Box<Launch>),
}
