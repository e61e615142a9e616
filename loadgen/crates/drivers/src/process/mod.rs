//! The `process` driver: every node is a process on this machine, and has its own folder.

mod built_in;
mod control;
mod database;
mod duty;
mod peers;
mod running;
mod servers;
mod supervised;

use std::{
    collections::BTreeMap,
    fs,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    Cluster, Description, DriverError, LinkNeeds, NodeControl, NodePrograms, ProgramControl, ProgramStage,
    StartOptions,
    access::NodeAccess,
    error::{LocalError, at_path},
    link::OUTSIDE,
    options::{everybody_may_register, experiment, founding},
};
use socket2::Socket;
use tokio::sync::Mutex;
use veil_config::NodeConfig;
use veil_env::network::bind;
use veil_types::{Member, NodeId};

use crate::{credentials::Credentials, key::ClusterKey, routes::Routes};
pub use built_in::ServerOptions;
use database::RunDatabase;
pub use peers::{PeerOptions, PeerProcesses};
pub use servers::{CommandOptions, ServerProcesses};
use supervised::Supervised;

/// How often removing a folder is retried, and the pause in between.
const REMOVAL_TRIES: u32 = 20;
const REMOVAL_PAUSE: Duration = Duration::from_millis(10);
/// A node's data, in the folder of the node.
const DATA: &str = "data";
const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Nodes as processes. Dropping it kills every node and, unless asked to keep it, removes their data.
#[derive(Debug)]
pub struct ProcessCluster {
    members: Vec<Member>,
    nodes: BTreeMap<NodeId, ProcessNode>,
    programs: NodePrograms,
    keep_data: bool,
    routes: Option<Routes>,
    /// Kept as long as nodes may be restarted.
    credentials: Credentials,
    /// The database with the log, if the nodes use one.
    database: Option<RunDatabase>,
    /// Reserve the ports of stopped nodes, so that no other program gets them.
    _reserved: Vec<Socket>,
}

#[derive(Debug)]
struct ProcessNode {
    process: Supervised,
    data: PathBuf,
    /// The executable with which it starts next.
    installed: parking_lot::Mutex<ProgramStage>,
}

impl ProcessCluster {
    /// Writes the configurations, starts all nodes and waits until they listen.
    ///
    /// # Errors
    /// If a node does not start. All nodes that were started are then killed.
    pub async fn start(options: StartOptions) -> Result<Self, DriverError> {
        Self::start_with(options, NodePrograms::default()).await
    }

    /// Like [`start`](Self::start), with other executables for the nodes.
    ///
    /// # Errors
    /// Those of [`start`](Self::start).
    pub async fn start_with(options: StartOptions, programs: NodePrograms) -> Result<Self, DriverError> {
        let StartOptions {
            nodes: count,
            founders,
            folder,
            program,
            raft,
            sealing,
            links,
            tls,
            seed,
            operations: _,
            limits: _,
            slow_disk,
            coordinator,
            store,
            keep_data,
        } = options;
        let mut reserved = Vec::new();
        let mut members = Vec::new();
        for id in 1..=NodeId::from(count) {
            let mut reserve = || {
                let (address, socket) = reserve_port()?;
                reserved.push(socket);
                Ok::<_, DriverError>(address.to_string())
            };
            members.push(Member { id, client: reserve()?, cluster: reserve()? });
        }
        let routes = match links {
            LinkNeeds::None => None,
            LinkNeeds::Cuts | LinkNeeds::Shapes | LinkNeeds::Breaks => {
                Some(Routes::around(&members, LOOPBACK, seed).await?)
            }
        };
        let ids = members.iter().map(|member| member.id);
        let credentials = Credentials::create(&folder, ids, tls, keep_data)?;
        let database = match &store {
            Some(store) => Some(RunDatabase::prepare(store, &folder).await?),
            None => None,
        };
        let mut nodes = BTreeMap::new();
        for member in &members {
            let folder = folder.join(format!("n{}", member.id));
            let data = folder.join(DATA);
            let config = NodeConfig {
                data: DATA.into(),
                cluster_key: ClusterKey::from_node(),
                bootstrap: member.id == 1,
                shared_port: true,
                plain: !tls,
                tls: credentials.for_config(member.id),
                store: database.as_ref().map(|database| database.address.clone()),
                members: founding(&members, founders, member.id),
                routes: routes.as_ref().map_or(&[][..], |routes| routes.of(member.id)).to_vec(),
                raft: raft.clone(),
                sealing: sealing.clone(),
                coordinator,
                limits: everybody_may_register(),
                experiment: experiment(slow_disk, member.id),
                ..NodeConfig::of(member)
            };
            let path = folder.join("node.toml");
            let io = at_path(&path);
            fs::create_dir_all(&folder).map_err(&io)?;
            let text = toml::to_string(&config).map_err(|e| io(std::io::Error::other(e)))?;
            fs::write(&path, text).map_err(&io)?;
            let log = folder.join("log.txt");
            let (program, child) = (program.clone(), Mutex::default());
            let process = Supervised { id: member.id, program, command: "child", config: path, log, child };
            nodes.insert(member.id, ProcessNode { process, data, installed: ProgramStage::Initial.into() });
        }
        let cluster =
            Self { members, nodes, programs, keep_data, routes, credentials, database, _reserved: reserved };
        // The founder comes last, so that the other nodes can elect it at once.
        for id in cluster.nodes.keys().rev() {
            cluster.restart(*id).await?;
        }
        Ok(cluster)
    }

    /// The path of the cluster's keys. It exists as long as the cluster.
    pub fn cluster_key(&self) -> PathBuf {
        self.credentials.cluster_key()
    }

    /// Whether a node was killed and not started again.
    #[doc(hidden)]
    pub fn is_down(&self, node: NodeId) -> bool {
        self.nodes[&node].process.child.try_lock().is_ok_and(|child| child.is_none())
    }

    /// The number of a node's process.
    #[doc(hidden)]
    pub fn pid(&self, node: NodeId) -> Option<u32> {
        self.nodes[&node].process.child.try_lock().ok()?.as_ref()?.child.id()
    }

    fn node(&self, node: NodeId) -> Result<&ProcessNode, DriverError> {
        self.nodes.get(&node).ok_or_else(|| LocalError::UnknownNode { node }.into())
    }
}

impl Cluster for ProcessCluster {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn access(&self) -> NodeAccess {
        let routes = self.routes.as_ref().map_or(&[][..], |routes| routes.of(OUTSIDE));
        self.credentials.access(routes.iter().map(|r| (r.to.clone(), r.via.clone())))
    }

    fn programs(&self) -> Option<&dyn ProgramControl> {
        Some(self)
    }

    fn describe(&self) -> Description {
        let links = match self.routes {
            Some(_) => "every link through the link proxy",
            None => "direct",
        };
        Description { links, ..Description::default() }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            for node in self.nodes.values() {
                node.process.end().await;
            }
            if let Some(database) = self.database.as_ref().filter(|_| !self.keep_data)
                && let Err(error) = database.remove().await
            {
                veil_env::warn!(%error, "the database of this run was left behind");
            }
        })
    }
}

impl Drop for ProcessCluster {
    fn drop(&mut self) {
        // There is no need to wait: a signal is enough.
        self.nodes.values_mut().for_each(|node| node.process.abandon());
        for node in self.nodes.values().filter(|_| !self.keep_data) {
            if let Err(error) = remove_folder(&node.data) {
                veil_env::warn!(%error, path = %node.data.display(), "data folder left behind");
            }
        }
    }
}

/// Removes a folder, even if a process that was just killed is still completing a file in it.
fn remove_folder(path: &Path) -> std::io::Result<()> {
    let mut tries = 0;
    loop {
        match fs::remove_dir_all(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
            Err(_) if tries < REMOVAL_TRIES => std::thread::sleep(REMOVAL_PAUSE),
            done => return done,
        }
        tries += 1;
    }
}

fn reserve_port() -> Result<(SocketAddr, Socket), DriverError> {
    let reserve = || {
        let socket = bind(SocketAddr::new(LOOPBACK, 0), true)?;
        let address = socket.local_addr()?.as_socket();
        Ok((address.ok_or_else(|| std::io::Error::other("not an IP address"))?, socket))
    };
    reserve().map_err(|source| LocalError::Port { address: LOOPBACK, source }.into())
}
