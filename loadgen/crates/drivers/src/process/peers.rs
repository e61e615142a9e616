//! The peer processes of a run, which serve its simulated users. Faults can be injected at them as at nodes.

use std::{fs, net::SocketAddr, path::PathBuf, time::Duration};

use futures_util::future::{BoxFuture, try_join_all};
use loadgen_cluster::{
    Cluster, Description, DriverError, DriverFuture, FIRST_PEER, LinkControl, LinkNeeds, NodeControl,
    access::NodeAccess,
    error::{LocalError, at_path},
    link::{DirectedLink, Links, OUTSIDE, Proxy, Shape},
    process_name,
};
use loadgen_peer::{HostConfig, Libraries};
use rand::RngExt as _;
use socket2::Socket;
use tokio::sync::Mutex;
use veil_env::Entropy;
use veil_types::{Member, NodeId};

use super::{LOOPBACK, remove_folder, reserve_port, supervised::Supervised};

/// How many peer processes there are.
const PROCESSES: u64 = 3;
/// The users' libraries, in the folder of their process.
const DATA: &str = "data";

/// The settings of peer processes.
#[derive(Debug)]
pub struct PeerOptions<'a> {
    /// The folder in which their folders are created.
    pub folder: PathBuf,
    /// The executable; it must understand `peer --config FILE` as this one does.
    pub program: PathBuf,
    /// The addresses at which the nodes serve clients.
    pub nodes: Vec<String>,
    /// How the nodes are reached.
    pub access: &'a NodeAccess,
    /// What faults will do to the links of peers.
    pub links: LinkNeeds,
    /// Decides jitter, loss and resets of the link proxy.
    pub seed: u64,
    /// Keep the users' libraries.
    pub keep_data: bool,
}

/// Peer processes. Dropping this kills them and, unless asked to keep them, removes their users' libraries.
#[derive(Debug)]
pub struct PeerProcesses {
    /// All processes, with the addresses that others use.
    members: Vec<Member>,
    processes: Vec<(Supervised, PathBuf)>,
    libraries: Libraries,
    links: Links,
    keep_data: bool,
    proxies: Vec<Proxy>,
    /// These reserve the ports of processes that are down.
    reserved: Vec<Socket>,
}

impl PeerProcesses {
    /// Starts the processes and waits until they listen.
    ///
    /// # Errors
    /// If a process does not start. All processes that were started are then killed.
    pub async fn start(options: PeerOptions<'_>) -> Result<Self, DriverError> {
        let ids: Vec<NodeId> = (FIRST_PEER..FIRST_PEER + PROCESSES).collect();
        let links = Links::between(&[&[OUTSIDE], &ids[..]].concat());
        let libraries = Libraries { folders: Vec::new() };
        let mut peers = Self {
            members: Vec::new(),
            processes: Vec::new(),
            libraries,
            links,
            keep_data: options.keep_data,
            proxies: Vec::new(),
            reserved: Vec::new(),
        };
        for id in ids {
            peers.add(id, &options).await?;
        }
        try_join_all(peers.processes.iter().map(|(process, _)| process.start())).await?;
        Ok(peers)
    }

    async fn add(&mut self, id: NodeId, options: &PeerOptions<'_>) -> Result<(), DriverError> {
        let (listen, reserved) = reserve_port()?;
        self.reserved.push(reserved);
        let address = match options.links {
            LinkNeeds::None => listen,
            LinkNeeds::Cuts | LinkNeeds::Shapes | LinkNeeds::Breaks => {
                self.proxy(id, listen, options.seed).await?
            }
        };
        let folder = options.folder.join(process_name(id));
        let (data, config, log) = (folder.join(DATA), folder.join("peer.json"), folder.join("log.txt"));
        let host = HostConfig {
            listen: listen.to_string(),
            address: address.to_string(),
            folder: data.clone(),
            nodes: options.nodes.clone(),
            routes: options.access.routes.clone().into_iter().collect(),
            security: options.access.security.clone(),
            secret: Entropy::from_system().draw(|rng| rng.random()),
        };
        fs::create_dir_all(&data).map_err(at_path(&data))?;
        let text = serde_json::to_vec_pretty(&host).map_err(std::io::Error::other);
        text.and_then(|text| fs::write(&config, text)).map_err(at_path(&config))?;
        // Load generators may run in another folder.
        let data = data.canonicalize().map_err(at_path(&data))?;
        self.libraries.folders.push(data.clone());
        self.members.push(Member { id, client: address.to_string(), cluster: address.to_string() });
        let (program, child) = (options.program.clone(), Mutex::default());
        self.processes.push((Supervised { id, program, command: "peer", config, log, child }, data));
        Ok(())
    }

    /// Starts a proxy in front of a process, with which its links can be cut and slowed down.
    async fn proxy(&mut self, id: NodeId, target: SocketAddr, seed: u64) -> Result<SocketAddr, DriverError> {
        let lanes = self.links.lane((OUTSIDE, id)).zip(self.links.lane((id, OUTSIDE)));
        let (there, back) = lanes.ok_or(LocalError::UnknownNode { node: id })?;
        let proxy = Proxy::start(LOOPBACK, target, there, back, seed.wrapping_add(id)).await;
        let proxy = proxy.map_err(|source| LocalError::Port { address: LOOPBACK, source })?;
        let address = proxy.address();
        self.proxies.push(proxy);
        Ok(address)
    }

    /// Where their users keep their images.
    pub fn libraries(&self) -> &Libraries {
        &self.libraries
    }

    fn process(&self, id: NodeId) -> Result<&Supervised, DriverError> {
        let found = self.processes.iter().find(|(process, _)| process.id == id);
        found.map(|(process, _)| process).ok_or_else(|| LocalError::UnknownNode { node: id }.into())
    }
}

impl NodeControl for PeerProcesses {
    fn kill(&self, peer: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(peer)?.kill().await })
    }

    fn stop(&self, peer: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(peer)?.stop().await })
    }

    fn restart(&self, peer: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(peer)?.start().await })
    }

    fn pause(&self, peer: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(peer)?.pause().await })
    }

    fn resume(&self, peer: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(peer)?.resume().await })
    }

    /// Never called: a scenario with a fault that needs this is refused.
    fn wipe(&self, _: NodeId) -> DriverFuture<'_> {
        Box::pin(async { Err(DriverError::new("the libraries of peers stay")) })
    }

    fn throttle(&self, peer: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        Box::pin(async move { self.process(peer)?.throttle(share).await })
    }
}

impl LinkControl for PeerProcesses {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            self.links.change(links, change);
            Ok(())
        })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.links.shape(link)
    }

    /// Peer processes do not connect to each other.
    fn comes_through(&self, _: NodeId, _: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async { Ok(None) })
    }
}

impl Cluster for PeerProcesses {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn access(&self) -> NodeAccess {
        NodeAccess::plain()
    }

    fn describe(&self) -> Description {
        Description::default()
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            for (process, _) in &self.processes {
                process.end().await;
            }
        })
    }
}

impl Drop for PeerProcesses {
    fn drop(&mut self) {
        self.processes.iter_mut().for_each(|(process, _)| process.abandon());
        for (_, data) in self.processes.iter().filter(|_| !self.keep_data) {
            if let Err(error) = remove_folder(data) {
                veil_env::warn!(%error, path = %data.display(), "libraries left behind");
            }
        }
    }
}
