//! How a system describes its nodes. A driver places them, and then asks the [`Blueprint`] what to run there.

use std::{
    collections::BTreeMap,
    future::ready,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use veil_env::network::Network;
use veil_types::settings::Route;
use veil_types::{Member, NodeId};

use crate::{
    DriverError, Host, LinkNeeds, NodeLimits, NodeStates, Operator, ProgramStage, access::NodeAccess,
    launch::Launch, link::Shape, retention::Retention,
};

/// The address of the link proxy for clients. One that also connects from it spares the proxy the search for its process.
pub const FOR_CLIENTS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 200));

/// All that a driver knows of a system.
pub trait Blueprint: Send + Sync {
    /// What the driver needs to place the nodes.
    fn layout(&self) -> Layout;

    /// What runs as the node with this index. Drivers ask again when its [`Incarnation`] changes.
    ///
    /// # Errors
    /// If the description is incomplete.
    fn node(
        &self,
        placements: &[Placement],
        index: usize,
        incarnation: Incarnation,
    ) -> Result<NodeSpec, DriverError>;

    /// The addresses by which a node is known.
    fn member(&self, placement: &Placement) -> Member {
        placement.member()
    }

    /// How clients reach the nodes.
    fn access(&self, placements: &[Placement]) -> NodeAccess {
        Placement::access(placements)
    }

    /// Connects to a node's cluster port as another node would, along a link of this shape, and times the handshake.
    /// The future gives `None` if that fails. There is none if the protocol is unknown.
    fn handshake(
        &self,
        _: Arc<dyn Network>,
        _address: String,
        _: Shape,
    ) -> Option<BoxFuture<'_, Option<Duration>>> {
        None
    }

    /// How the nodes are asked for their state, unless they speak Veil's protocol.
    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        None
    }

    /// How the system is administered, if it can be.
    fn operator(&self) -> Option<Arc<dyn Operator>> {
        None
    }

    /// The version that the nodes report.
    fn version(&self) -> Option<String> {
        None
    }

    /// Removes what the system has created elsewhere, after its nodes have ended.
    fn clean_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}

/// The nodes of a system before they have addresses.
#[derive(Debug, Clone, Default)]
pub struct Layout {
    /// The ID of each node, and its ports with their names. The driver chooses those that are 0.
    pub nodes: Vec<(NodeId, Vec<(String, u16)>)>,
    /// How their traffic gets to where faults act.
    pub routing: Routing,
    /// The account of their processes, if the run has root's.
    pub user: Option<String>,
    /// Whether they are Veil's executables. These end with their parent, start no other process, report their own
    /// resource usage, bind ports with `SO_REUSEPORT`, and need nothing else in an image.
    pub is_self_contained: bool,
}

/// How the traffic of nodes gets to where faults act, if the driver cannot filter it in the kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Routing {
    /// They use the proxies in [`Placement::routes`].
    Table,
    /// They connect from [`Placement::bind`], or through [`Placement::socks`].
    Socks,
    /// They connect to [`Placement::host`], where a proxy finds out who calls.
    #[default]
    Transparent,
    /// Each has a network namespace.
    Isolated,
}

/// What a run asks of a driver, whichever system it starts.
#[derive(Debug, Clone)]
pub struct DriverOptions {
    /// The folder in which the folders of the nodes are created.
    pub folder: PathBuf,
    /// The [work folder](crate::work), if processes have their files and data there during the run.
    pub work: Option<PathBuf>,
    /// The executable of the run, which also supervises other programs.
    pub program: PathBuf,
    /// The hosts on which containers are placed; none for this machine.
    pub hosts: Vec<Host>,
    /// What faults will do to links.
    pub links: LinkNeeds,
    /// Whether the calls between members are observed.
    pub observes_calls: bool,
    /// Decides the random effects of faults.
    pub seed: u64,
    /// What each container may use.
    pub limits: NodeLimits,
    /// What becomes of the data of the nodes.
    pub retention: Retention,
    /// Whether their data folders are on the faulty file system.
    pub faulty_disks: bool,
    /// The other Compose services whose volumes are.
    pub faulty_services: Vec<String>,
    /// Whether a Compose service whose data faults cannot change is skipped, and not refused.
    pub skips_unfit_members: bool,
    /// Whether a fault will remove the data of a node.
    pub wipes: bool,
    /// The folder in which each member gets one for its [assertions](crate::sdk), if these are collected.
    pub assertions: Option<PathBuf>,
}

impl DriverOptions {
    /// Nodes on this machine, without limits.
    pub fn new(folder: PathBuf, program: PathBuf, links: LinkNeeds, seed: u64, retention: Retention) -> Self {
        Self {
            folder,
            program,
            hosts: Vec::new(),
            links,
            observes_calls: false,
            seed,
            limits: NodeLimits::default(),
            wipes: false,
            assertions: None,
            work: None,
            faulty_disks: false,
            faulty_services: Vec::new(),
            skips_unfit_members: false,
            retention,
        }
    }
}

/// What faults have changed about a node for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Incarnation {
    /// The version that is installed.
    pub stage: ProgramStage,
    /// Whether it has lost its data, and must join the others instead of founding a cluster.
    pub is_replacement: bool,
}

impl Incarnation {
    /// A node at its first start.
    pub const FIRST: Self = Self { stage: ProgramStage::Initial, is_replacement: false };
}

/// What a node runs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Runtime {
    /// Processes that the run starts.
    Process,
    /// A container with an address of its own.
    Container,
    /// A container in the network of its host.
    HostContainer,
}

/// The addresses and folders that a driver has given to a node.
#[derive(Debug, Clone)]
pub struct Placement {
    /// The number of the node.
    pub id: NodeId,
    /// What it runs in.
    pub runtime: Runtime,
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
    /// With [`Routing::Table`], the proxies through which it reaches other nodes.
    pub routes: Vec<Route>,
    /// With [`Routing::Table`], the proxies through which clients reach it.
    pub client_routes: Vec<Route>,
    /// With [`Routing::Socks`], its proxy.
    pub socks: Option<SocketAddr>,
    /// With [`Routing::Isolated`], its network namespace.
    pub namespace: Option<String>,
    /// With [`Routing::Isolated`], the network namespace from which clients reach it.
    pub client_namespace: Option<String>,
}

impl Placement {
    /// The entry in the routes of [`access`](Self::access) that has the network namespace of the clients.
    pub const CLIENT_NAMESPACE: &str = "@namespace";

    /// A node that everybody reaches at one address. Its folders are still to be set.
    pub fn at(id: NodeId, ip: IpAddr, ports: Vec<(String, u16)>) -> Self {
        Self {
            id,
            runtime: Runtime::Process,
            bind: ip,
            direct: ip,
            host: ip,
            outside: ip,
            ports,
            dir: String::new(),
            data: String::new(),
            routes: Vec::new(),
            client_routes: Vec::new(),
            socks: None,
            namespace: None,
            client_namespace: None,
        }
    }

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
        let namespace = placements.iter().find_map(|placement| placement.client_namespace.clone());
        let namespace = namespace.map(|namespace| (Self::CLIENT_NAMESPACE.to_owned(), namespace));
        NodeAccess { routes: routes.chain(namespace).collect(), ..NodeAccess::plain() }
    }
}

/// What runs as a node.
#[derive(Debug, Clone)]
pub struct NodeSpec {
    /// Programs with their arguments, which run side by side.
    pub commands: Vec<Vec<String>>,
    /// Those that run once, one after the other, before the first start.
    pub init: Vec<Vec<String>>,
    /// The image of its container, if that is not the one with which the cluster has started.
    pub image: Option<String>,
    /// Environment variables.
    pub env: BTreeMap<String, String>,
    /// The names and texts of its files.
    pub files: Vec<(String, String)>,
    /// Files of this machine that a container gets beside those. The node's folder keeps no copy.
    pub secrets: Vec<PathBuf>,
    /// Ports that a container publishes on loopback, so that people can connect during a run.
    pub published: Vec<u16>,
    /// What shows that it has started.
    pub ready: Ready,
    /// How long that may take.
    pub ready_timeout: Duration,
    /// The signal that asks it to end: `TERM`, `INT` or `QUIT`.
    pub stop_signal: &'static str,
    /// How long it may then take.
    pub stop_timeout: Duration,
    /// Whether `PATH` is the only variable that it inherits.
    pub clears_env: bool,
    /// Whether its first start waits until the other nodes are ready.
    pub starts_last: bool,
}

impl NodeSpec {
    /// The default of [`ready_timeout`](Self::ready_timeout) and [`stop_timeout`](Self::stop_timeout).
    pub const TIMEOUT: Duration = Duration::from_secs(120);

    /// A node that runs these commands, with defaults for the rest.
    pub fn new(commands: Vec<Vec<String>>, ready: Ready) -> Self {
        Self {
            commands,
            init: Vec::new(),
            image: None,
            env: BTreeMap::new(),
            files: Vec::new(),
            secrets: Vec::new(),
            published: Vec::new(),
            ready,
            ready_timeout: Self::TIMEOUT,
            stop_signal: "TERM",
            stop_timeout: Self::TIMEOUT,
            clears_env: false,
            starts_last: false,
        }
    }
}

/// What shows that a node has started.
#[derive(Debug, Clone)]
pub enum Ready {
    /// It prints a line.
    Output,
    /// This address accepts a connection.
    Port(SocketAddr),
    /// A `GET` of this path succeeds, with the clients' `Host` header if they have one, or else with the address.
    Http(SocketAddr, String, Option<String>),
    /// This command succeeds, on the machine of the run.
    Command(Box<Launch>),
}
