//! The `docker` driver: every node is a container with an address of its own. The `hosts` driver is the same with several
//! engines.

mod container;
mod control;
mod disk;
mod engine;
mod error;
pub(crate) mod files;
mod generators;
pub(crate) mod hosts;
mod image;
mod mount;
mod network;
mod nodes;
mod owner;
#[doc(hidden)]
pub mod services;
pub(crate) mod watchdog;

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use futures_util::future::{BoxFuture, join_all, try_join_all};
use parking_lot::Mutex;
use veil_config::NodeConfig;
use veil_types::{Member, NodeId};

#[doc(hidden)]
pub use self::watchdog::watch;
use loadgen_cluster::{
    Cluster, Containers, Description, DiskControl, DriverError, NodeControl, NodeLimits, NodePrograms,
    ProgramControl, StartOptions,
    access::NodeAccess,
    link::OUTSIDE,
    options::{everybody_may_register, experiment, founding},
    pool::Launcher,
};
use loadgen_drivers::credentials::Credentials;

use self::{
    container::{
        CLIENT_PORT, CLUSTER_KEY, CLUSTER_PORT, DATA, HOST_NETWORK, HTTP_PORT, Location, Spec, tls_files,
    },
    engine::Engine,
    generators::Inside,
    network::{
        routing::Routing,
        subnet::{Addresses, Subnet},
    },
    nodes::{Node, Nodes},
};

/// What an entry point returns. With a plain `async fn`, the caller's crate would compile the engine's API again.
type Boxed<'a, T> = BoxFuture<'a, Result<T, DriverError>>;

/// Nodes as containers. Dropping it removes them, their network and their volumes; logs are kept.
#[derive(Debug)]
pub struct DockerCluster(Arc<Nodes>);

impl DockerCluster {
    /// Checks whether a container engine answers.
    ///
    /// # Errors
    /// When no engine answers.
    pub async fn engine_answers() -> Result<(), DriverError> {
        Engine::connect().await.map(drop)
    }

    /// Creates image, network and containers, starts them and waits until the nodes listen. First, it removes the
    /// remains of crashed runs.
    ///
    /// # Errors
    /// If something cannot be created, or a node does not start. Everything that was created is then removed.
    pub async fn start(options: StartOptions) -> Result<Self, DriverError> {
        Self::start_with(options, NodePrograms::default()).await
    }

    /// Like [`start`](Self::start), with other executables for the nodes.
    ///
    /// # Errors
    /// Those of [`start`](Self::start).
    pub fn start_with(options: StartOptions, programs: NodePrograms) -> Boxed<'static, Self> {
        Box::pin(Self::create(options, programs))
    }

    async fn create(options: StartOptions, programs: NodePrograms) -> Result<Self, DriverError> {
        let engine = Engine::connect().await?;
        engine.ensure_reachable().await?;
        let swept = owner::sweep(&engine).await?;
        if swept > 0 {
            veil_env::info!(swept, "removed what an earlier run had left");
        }
        let image = image::ensure(&engine, &options.program).await?;
        let mut node_images = [image.clone(), image.clone()];
        for (image, program) in node_images.iter_mut().zip([programs.initial, programs.upgraded]) {
            if let Some(program) = program {
                *image = image::ensure(&engine, &program).await?;
            }
        }
        let run = run_name(&options.folder);
        let network = format!("veil-{run}");
        let labels = owner::labels(&run);
        let subnet = Subnet::create_network(&engine, &network, labels.clone()).await?;
        let members: Vec<Member> = (1..=NodeId::from(options.nodes)).map(|id| member(subnet, id)).collect();
        let routing = Routing::choose(options.links, &members, subnet.gateway(), options.seed).await;
        let ids = members.iter().map(|member| member.id);
        let with_keys = |links| {
            let made = Credentials::create(&options.folder, ids, options.tls, options.keep_data)?;
            Ok((links, Arc::new(made)))
        };
        let (links, credentials) = match routing.and_then(with_keys) {
            Ok(made) => made,
            Err(error) => {
                engine.remove_network(&network).await?;
                return Err(error);
            }
        };
        let node = |member: &Member| {
            let mut config = NodeConfig {
                data: DATA.into(),
                cluster_key: CLUSTER_KEY.into(),
                tls: options.tls.then(tls_files),
                ..config(member, &members, &links, &options)
            };
            config.listen.http = Some(format!("0.0.0.0:{HTTP_PORT}"));
            let spec = Spec {
                name: format!("{network}-n{}", member.id),
                image: image.id.clone(),
                node_image: Arc::new(node_images[0].id.clone().into()),
                place: Location::Here { network: network.clone(), address: subnet.node(member.id) },
                folder: options.folder.join(format!("n{}", member.id)),
                id: member.id,
                credentials: credentials.clone(),
                limits: options.limits,
                labels: labels.clone(),
            };
            let engine = engine.clone();
            (member.id, Node { engine, spec, config, turn: Arc::default(), network: Default::default() })
        };
        let nodes = members.iter().map(node).collect();
        let nodes = Nodes {
            engines: vec![engine],
            image,
            node_images: Some(node_images),
            network,
            folder: options.folder.clone(),
            addresses: Addresses::Subnet(subnet),
            labels,
            members,
            nodes,
            generators: Mutex::default(),
            watchdogs: Vec::new(),
            links,
            credentials,
            keep_data: options.keep_data,
            ended: AtomicBool::new(false),
        };
        Self::begin(nodes).await
    }

    /// Creates the containers and starts them. If that fails, everything is removed.
    async fn begin(nodes: Nodes) -> Result<Self, DriverError> {
        // From here on, dropping it removes everything.
        let cluster = Self(Arc::new(nodes));
        try_join_all(cluster.0.nodes.values().map(|node| cluster.0.create(node, &node.config))).await?;
        // The founder comes last, so that the other nodes can elect it at once.
        let (founder, others): (Vec<_>, Vec<_>) =
            cluster.0.nodes.iter().partition(|(_, node)| node.config.bootstrap);
        for group in [others, founder] {
            try_join_all(group.into_iter().map(|(id, _)| cluster.restart(*id))).await?;
        }
        Ok(cluster)
    }
}

/// The configuration of a node, without the paths of its files.
fn config(member: &Member, members: &[Member], links: &Routing, options: &StartOptions) -> NodeConfig {
    let routes = match links {
        Routing::Proxies { routes, .. } => routes.of(member.id).to_vec(),
        Routing::Direct | Routing::ByKernel { .. } => Vec::new(),
    };
    NodeConfig {
        bootstrap: member.id == 1,
        plain: !options.tls,
        members: founding(members, options.founders, member.id),
        routes,
        raft: options.raft.clone(),
        sealing: options.sealing.clone(),
        coordinator: options.coordinator,
        limits: everybody_may_register(),
        experiment: experiment(options.slow_disk, member.id),
        ..NodeConfig::of(member)
    }
}

/// A unique name for the objects of a run, based on its process id.
fn run_name(nodes_folder: &Path) -> String {
    let run = nodes_folder.parent().and_then(Path::file_name).map(|name| name.to_string_lossy().into_owned());
    let usable = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '-' };
    let run: String = run.unwrap_or_default().chars().map(usable).collect();
    format!("{run}-{}", std::process::id())
}

fn member(subnet: Subnet, id: NodeId) -> Member {
    let at = |port: u16| format!("{}:{port}", subnet.node(id));
    Member { id, client: at(CLIENT_PORT), cluster: at(CLUSTER_PORT) }
}

impl Drop for DockerCluster {
    fn drop(&mut self) {
        if self.0.ended.load(Ordering::SeqCst) {
            return;
        }
        let nodes = self.0.clone();
        on_own_thread(async move { nodes.end().await });
    }
}

/// Cleans up from within `drop`, which may run on a thread of the runtime.
fn on_own_thread(clearing: impl Future<Output = ()> + Send + 'static) {
    let clearing = std::thread::spawn(move || {
        match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(clearing),
            Err(error) => veil_env::warn!(%error, "containers are left"),
        }
    });
    let _ = clearing.join();
}

impl Cluster for DockerCluster {
    fn members(&self) -> &[Member] {
        &self.0.members
    }

    fn access(&self) -> NodeAccess {
        let routes = match &self.0.links {
            Routing::Proxies { routes, .. } => routes.of(OUTSIDE),
            Routing::Direct | Routing::ByKernel { .. } => &[],
        };
        self.0.credentials.access(routes.iter().map(|r| (r.to.clone(), r.via.clone())))
    }

    fn disks(&self) -> Option<&dyn DiskControl> {
        Some(self)
    }

    fn programs(&self) -> Option<&dyn ProgramControl> {
        Some(self)
    }

    fn inside(&self, folders: Vec<PathBuf>) -> Option<Box<dyn Launcher>> {
        Some(Box::new(Inside { nodes: self.0.clone(), folders }))
    }

    fn out_of_memory(&self) -> BoxFuture<'_, Vec<NodeId>> {
        Box::pin(async move {
            let looking = self.0.nodes.iter().map(|(id, node)| async move {
                let state = node.engine.state(&node.spec.name).await.ok().flatten();
                state.is_some_and(|state| state.oom_killed == Some(true)).then_some(*id)
            });
            join_all(looking).await.into_iter().flatten().collect()
        })
    }

    fn describe(&self) -> Description {
        let Nodes { engines, image, network, addresses, nodes, generators, links, .. } = &*self.0;
        let engines: BTreeSet<&str> = engines.iter().map(|engine| engine.description.as_str()).collect();
        let network = match addresses {
            Addresses::Subnet(_) => network.as_str(),
            Addresses::Hosts(_) => HOST_NETWORK,
        };
        let limits = nodes.values().next().map(|node| node.spec.limits);
        Description {
            containers: Some(Containers {
                engine: engines.into_iter().collect::<Vec<_>>().join(", "),
                image: image.id.clone(),
                image_bytes: image.bytes,
                network: network.to_owned(),
                subnet: addresses.to_string(),
                generators: generators.lock().keys().cloned().collect(),
            }),
            limits: limits.filter(|limits| *limits != NodeLimits::default()),
            links: links.in_words(),
            cluster_bytes: None,
            container_names: nodes.iter().map(|(id, node)| (*id, node.spec.name.clone())).collect(),
            server_version: None,
        }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.0.end())
    }
}
