//! Starts, ends, cuts off and removes the containers of a run.

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    io::{ErrorKind, Write},
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bollard::models::ContainerStateStatusEnum;
use futures_util::future::join_all;
use loadgen_cluster::{
    DriverError,
    error::{LocalError, at_path},
    link::OUTSIDE,
};
use loadgen_drivers::{credentials::Credentials, routes::says_hello};
use tokio::{
    net::TcpStream,
    sync::Mutex,
    time::{Instant, timeout},
};
use veil_config::NodeConfig;
use veil_env::network::Tcp;
use veil_types::{Member, NodeId};

use crate::{
    container::{Location, Spec},
    disk,
    engine::{Engine, how_it_ended},
    error::failed,
    files,
    image::NodeImage,
    network::{filter, namespace::Namespace, netem, routing::Routing, subnet::Addresses},
    watchdog::Watchdog,
};

/// How long a node may take from its start until it listens; it may have a long log to replay.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// The signal that ends a node as a power cut would.
pub(crate) const KILL: &str = "SIGKILL";
/// How long a connection to another host may take.
const DIAL_TIMEOUT: Duration = Duration::from_millis(400);
/// The pause between looks at a node that is starting.
const PAUSE: Duration = Duration::from_millis(5);
/// How many of the last log lines an error quotes if a node does not start.
const LAST_WORDS: usize = 5;

/// All containers, networks and volumes of a run.
#[derive(Debug)]
pub(crate) struct Nodes {
    /// The engine of this machine, or those of several hosts.
    pub(crate) engines: Vec<Engine>,
    pub(crate) image: NodeImage,
    /// The images with which nodes start, and to which they are upgraded, if they can be.
    pub(crate) node_images: Option<[NodeImage; 2]>,
    /// The network of the run. The names of all containers begin with its name.
    pub(crate) network: String,
    /// The folder that contains a folder for each node.
    pub(crate) folder: PathBuf,
    pub(crate) addresses: Addresses,
    pub(crate) members: Vec<Member>,
    pub(crate) nodes: BTreeMap<NodeId, Node>,
    /// The labels of everything that the run creates.
    pub(crate) labels: HashMap<String, String>,
    /// Load generators, by the names of their containers.
    pub(crate) generators: parking_lot::Mutex<BTreeMap<String, Generator>>,
    /// The watchdogs, one on each other host.
    pub(crate) watchdogs: Vec<Watchdog>,
    pub(crate) links: Routing,
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) keep_data: bool,
    pub(crate) ended: AtomicBool,
}

/// The container of a load generator.
#[derive(Debug, Clone)]
pub(crate) struct Generator {
    pub(crate) engine: Engine,
    /// The folder of this machine to which its recordings are copied at the end, unless they are written there
    /// directly.
    pub(crate) fetch_to: Option<PathBuf>,
}

/// A node with its container.
#[derive(Debug)]
pub(crate) struct Node {
    /// The engine that runs it.
    pub(crate) engine: Engine,
    pub(crate) spec: Spec,
    pub(crate) config: NodeConfig,
    /// Held while the container is started, stopped or changed.
    pub(crate) turn: Arc<Mutex<()>>,
    /// Held while its network is changed, from reading the state of the links until the change is complete.
    pub(crate) network: Mutex<()>,
}

impl Nodes {
    pub(crate) fn node(&self, node: NodeId) -> Result<&Node, DriverError> {
        self.nodes.get(&node).ok_or_else(|| LocalError::UnknownNode { node }.into())
    }

    /// Writes a node's configuration, and creates its volume and its container.
    pub(crate) async fn create(&self, node: &Node, config: &NodeConfig) -> Result<(), DriverError> {
        write_config(node, config)?;
        node.spec.create(&node.engine).await?;
        match node.spec.place {
            Location::Here { .. } => Ok(()),
            Location::There => files::send(&node.engine, &node.spec).await,
        }
    }

    /// Ends a node with a signal, and returns when its process is gone. The engine notices this a quarter of a second
    /// later, and only then is the node's `turn` released.
    pub(crate) async fn end_with(&self, id: NodeId, signal: &'static str) -> Result<(), DriverError> {
        let node = self.node(id)?;
        let turn = node.turn.clone().lock_owned().await;
        let failed = |reason| DriverError::from(LocalError::Signal { node: id, reason });
        let pid = match node.engine.state(&node.spec.name).await? {
            Some(state) if state.running == Some(true) => state.pid,
            Some(state) => return Err(failed(how_it_ended(&state))),
            None => return Err(failed("its container is gone".to_owned())),
        };
        let (engine, name) = (node.engine.clone(), node.spec.name.clone());
        let noticed = tokio::spawn(async move {
            let ended = engine.end_with(&name, signal).await;
            drop(turn);
            ended
        });
        let gone = async {
            match node.spec.place {
                Location::Here { .. } => process_end(pid).await,
                // On another host, this is the first sign that the process is gone.
                Location::There if signal == KILL => nobody_listens(&node.config.listen.cluster).await,
                Location::There => std::future::pending().await,
            }
        };
        tokio::select! {
            () = gone => Ok(()),
            ended = noticed => ended.unwrap_or_else(|panic| Err(failed(panic.to_string()))),
        }
    }

    pub(crate) async fn start(&self, id: NodeId, node: &Node) -> Result<(), DriverError> {
        let name = &node.spec.name;
        let started = node.engine.docker.start_container(name, None).await;
        started.map_err(failed(format!("start {name}")))?;
        // The namespace is new, so existing cuts must be applied again.
        self.bring_in_line(id).await?;
        let deadline = Instant::now() + START_TIMEOUT;
        let network = self.credentials.as_a_node(Arc::new(Tcp::default()));
        let link = match &self.links {
            Routing::ByKernel { links, .. } => links.shape((OUTSIDE, id)),
            Routing::Direct | Routing::Proxies { .. } => Default::default(),
        };
        while says_hello(&*network, &node.config.listen.cluster, &link).await.is_none() {
            if !node.engine.is_up(name).await? {
                return Err(LocalError::Start { node: id, reason: self.last_words(node).await }.into());
            }
            if Instant::now() >= deadline {
                let reason = format!("it does not listen after {START_TIMEOUT:?}");
                return Err(LocalError::Start { node: id, reason }.into());
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    pub(crate) async fn last_words(&self, node: &Node) -> String {
        let log = node.engine.log(&node.spec.name).await.unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<_> = log.lines().rev().take(LAST_WORDS).collect();
        if lines.is_empty() {
            return "it exited without a message".to_owned();
        }
        lines.into_iter().rev().collect::<Vec<_>>().join("\n")
    }

    pub(crate) async fn namespace(&self, node: &Node) -> Result<Option<Namespace>, DriverError> {
        let state = node.engine.state(&node.spec.name).await?;
        Ok(state.and_then(|state| state.pid).filter(|pid| *pid > 0).map(Namespace::of))
    }

    /// Sets up a node's network to match the state of its links. For a node that is down, this happens when it starts.
    pub(crate) async fn bring_in_line(&self, id: NodeId) -> Result<(), DriverError> {
        let (Routing::ByKernel { links, emulator }, Addresses::Subnet(subnet)) =
            (&self.links, &self.addresses)
        else {
            return Ok(());
        };
        let node = self.node(id)?;
        let _changing = node.network.lock().await;
        let Some(namespace) = self.namespace(node).await? else { return Ok(()) };
        let addresses = |node| match node {
            OUTSIDE => subnet.outside().to_vec(),
            node => vec![subnet.node(node).to_string()],
        };
        let rules = filter::rules(id, links.all(), addresses);
        let failed =
            |what: &str, error| LocalError::Signal { node: id, reason: format!("its {what}: {error}") };
        let mut done = namespace.set_filter(rules).await.map_err(|e| failed("packet filter", e));
        if done.is_ok() && *emulator {
            let emulated = netem::emulate(id, namespace, links.all(), addresses).await;
            done = emulated.map_err(|e| failed("network emulator", e));
        }
        match done {
            // The node has ended in the meantime, and the engine has not noticed it yet.
            Err(_) if !namespace.is_there() => Ok(()),
            done => Ok(done?),
        }
    }

    /// Whether the host of this engine is lost, because the engine does not answer. This machine is never lost.
    async fn is_lost(&self, engine: &Engine) -> bool {
        matches!(self.addresses, Addresses::Hosts(_)) && !engine.is_there().await
    }

    /// Saves the log of every node in the node's folder, and removes everything that the run has created. Failures are
    /// logged.
    pub(crate) async fn end(&self) {
        if self.ended.load(Ordering::SeqCst) {
            return;
        }
        let ending = self.nodes.iter().map(|(id, node)| async move {
            let Node { engine, spec, .. } = node;
            if self.is_lost(engine).await {
                veil_env::warn!(node = id, "its engine does not answer: its log is lost");
                return;
            }
            let log = self.keep_log(node).await;
            let data = match self.keep_data {
                true => disk::copy(engine, &spec.name, &spec.folder).await,
                false => Ok(()),
            };
            let removed = spec.remove(engine).await;
            for error in [log, data, removed].into_iter().filter_map(Result::err) {
                veil_env::warn!(node = id, %error, "a node was not fully cleaned up");
            }
        });
        join_all(ending).await;
        let generators = self.generators.lock().clone();
        let ending = generators.iter().map(|(name, Generator { engine, fetch_to })| async move {
            if self.is_lost(engine).await {
                veil_env::warn!(generator = name, "its engine does not answer: its recordings are lost");
                return;
            }
            let log = self.keep_complaints(engine, name).await;
            let fetched = match fetch_to {
                Some(folder) => files::fetch(engine, name, folder).await,
                None => Ok(()),
            };
            let removed = engine.remove_container(name).await;
            for error in [log, fetched, removed].into_iter().filter_map(Result::err) {
                veil_env::warn!(%error, "a load generator was not fully cleaned up");
            }
        });
        join_all(ending).await;
        if let Addresses::Subnet(_) = self.addresses {
            for engine in &self.engines {
                if let Err(error) = engine.remove_network(&self.network).await {
                    veil_env::warn!(%error, "a network is left");
                }
            }
        }
        for error in
            join_all(self.watchdogs.iter().map(Watchdog::end)).await.into_iter().filter_map(Result::err)
        {
            veil_env::warn!(%error, "a watchdog is left");
        }
        // Set last, so that an interrupted cleanup is repeated.
        self.ended.store(true, Ordering::SeqCst);
    }

    /// Saves the standard error of a load generator beside the folders of the nodes. Its standard output is only for
    /// the run.
    async fn keep_complaints(&self, engine: &Engine, generator: &str) -> Result<(), DriverError> {
        if engine.state(generator).await?.is_none() {
            return Ok(());
        }
        let complaints = engine.complaints(generator).await?;
        let short = generator.rsplit('-').next().unwrap_or(generator);
        let path = self.folder.join(format!("{short}.txt"));
        fs::write(&path, complaints).map_err(at_path(&path))
    }

    pub(crate) async fn keep_log(&self, node: &Node) -> Result<(), DriverError> {
        let name = &node.spec.name;
        match node.engine.state(name).await?.and_then(|state| state.status) {
            // The log was saved before an earlier removal began.
            None | Some(ContainerStateStatusEnum::REMOVING) => return Ok(()),
            Some(_) => {}
        }
        let (path, log) = (node.spec.folder.join("log.txt"), node.engine.log(name).await?);
        // A node that was wiped had another container before.
        let file = fs::File::options().create(true).append(true).open(&path);
        file.and_then(|mut file| file.write_all(&log)).map_err(at_path(&path))
    }
}

fn write_config(node: &Node, config: &NodeConfig) -> Result<(), DriverError> {
    let path: PathBuf = node.spec.folder.join("node.toml");
    let io = at_path(&path);
    fs::create_dir_all(&node.spec.folder).map_err(&io)?;
    let text = toml::to_string(config).map_err(|e| io(std::io::Error::other(e)))?;
    fs::write(&path, text).map_err(&io)?;
    // The node runs as another user, whatever the umask is.
    let allow = |path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode));
    allow(&node.spec.folder, 0o755).and_then(|()| allow(&path, 0o644)).map_err(io)
}

/// Waits until connections to an address are refused. Then the process there is gone.
async fn nobody_listens(address: &str) {
    loop {
        match timeout(DIAL_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => return,
            Ok(_) => tokio::time::sleep(PAUSE).await,
            // The network has lost packets, or the host is lost.
            Err(_) => {}
        }
    }
}

/// Waits until a process is gone, if it is in this machine's process table.
pub(crate) async fn process_end(pid: Option<i64>) {
    let Some(process) = pid.map(|pid| PathBuf::from(format!("/proc/{pid}"))).filter(|path| path.exists())
    else {
        return std::future::pending().await;
    };
    while process.exists() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}
