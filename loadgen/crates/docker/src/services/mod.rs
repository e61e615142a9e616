//! The nodes of a custom system as containers: of an image, here or on several hosts, or of a Compose file.

mod compose;
mod control;
mod create;

use std::{
    collections::{BTreeMap, HashMap},
    fmt, fs,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bollard::query_parameters::StatsOptionsBuilder;
use futures_util::{
    StreamExt as _,
    future::{BoxFuture, join_all},
};
use loadgen_cluster::{
    Cluster, Containers, Description, DiskControl, DriverError, Host, LinkNeeds, NodeLimits, NodeStates,
    Usage,
    access::NodeAccess,
    error::{LocalError, at_path},
    link::Links,
    spec::{NodeSpec, Placement},
};
use loadgen_drivers::gates::Gates;
use parking_lot::Mutex;
use veil_types::{Member, NodeId};

use crate::{
    disk,
    engine::{Engine, how_it_ended},
    owner,
    watchdog::Watchdog,
};

/// Where the containers come from.
#[derive(Debug, Clone)]
pub enum Origin {
    /// The image with this name.
    Image(String),
    /// A Compose file.
    Compose {
        /// Its path.
        file: PathBuf,
        /// The services that are nodes.
        services: Vec<String>,
        /// The variables that the file may use.
        env: BTreeMap<String, String>,
    },
}

/// The settings for starting containers.
#[derive(Debug, Clone)]
pub struct ServiceOptions {
    /// Where they come from.
    pub origin: Origin,
    /// The hosts on which they are placed; none for this machine.
    pub hosts: Vec<Host>,
    /// The folder in which the folders of the nodes are created.
    pub folder: PathBuf,
    /// The executable of the run.
    pub program: PathBuf,
    /// The ports of each node, with their names.
    pub ports: Vec<Vec<(String, u16)>>,
    /// Whether the scenario gives their numbers, so that all nodes have the same.
    pub has_fixed_ports: bool,
    /// What faults will do to links.
    pub links: LinkNeeds,
    /// Decides jitter, loss and resets of the link proxy.
    pub seed: u64,
    /// What each node may use.
    pub limits: NodeLimits,
    /// Copy the data of the nodes into their folders at the end.
    pub keep_data: bool,
}

/// Nodes as containers. Dropping it removes all that was created; logs are kept.
pub struct Services {
    /// Shared with the thread that cleans up.
    made: Arc<Made>,
    options: ServiceOptions,
    placements: Vec<Placement>,
    members: Vec<Member>,
    routing: Routing,
    description: Containers,
    states: Option<Arc<dyn NodeStates>>,
    /// Whether a node was ever seen to be connected to another one without a proxy.
    has_talked: AtomicBool,
    /// Held from reading the state of the links until the kernel has it.
    changing: tokio::sync::Mutex<()>,
}

/// How links are disturbed.
enum Routing {
    Direct,
    Kernel { links: Links, emulator: bool },
    Gates(Gates),
}

/// What has to be removed.
struct Made {
    run: String,
    labels: HashMap<String, String>,
    engines: Vec<Engine>,
    watchdogs: Vec<Watchdog>,
    nodes: Mutex<Vec<Arc<Service>>>,
    keep_data: bool,
    /// The first node that was found to have ended by itself.
    crash: Mutex<Option<String>>,
    is_removed: AtomicBool,
}

/// A node with its container.
struct Service {
    id: NodeId,
    engine: Engine,
    /// The name of its container, and of its volume if the run has made one.
    name: String,
    folder: PathBuf,
    spec: NodeSpec,
    /// Whether it should run. Locked while the container is started or ended.
    is_wanted: Arc<tokio::sync::Mutex<bool>>,
    /// Its own limit on processor time, as the engine has it: `NanoCpus`, period and quota.
    cpus: [i64; 3],
}

impl Service {
    async fn last_words(&self) -> String {
        let log = self.engine.log(&self.name).await.unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<_> = log.lines().collect();
        let last = lines[lines.len().saturating_sub(5)..].join("\n");
        format!("{last}\n(its log: {})", self.folder.join("log.txt").display())
    }

    /// Saves its log, and its data if that is kept. Returns how it has ended, if it should not have.
    async fn save(&self, keep_data: bool) -> Result<Option<String>, DriverError> {
        let path = self.folder.join("log.txt");
        fs::write(&path, self.engine.log(&self.name).await?).map_err(at_path(&path))?;
        if keep_data {
            disk::copy(&self.engine, &self.name, &self.folder).await?;
        }
        let is_wanted = self.is_wanted.try_lock().is_ok_and(|is_wanted| *is_wanted);
        let state =
            self.engine.state(&self.name).await?.filter(|state| is_wanted && state.running != Some(true));
        Ok(state.map(|state| format!("n{}: {}", self.id, how_it_ended(&state))))
    }
}

impl Made {
    /// Saves the logs, and removes everything. Failures are logged.
    async fn remove(&self) {
        let nodes = self.nodes.lock().clone();
        let mut errors = Vec::new();
        for saved in join_all(nodes.iter().map(|node| node.save(self.keep_data))).await {
            match saved {
                Ok(Some(crash)) => _ = self.crash.lock().get_or_insert(crash),
                Ok(None) => {}
                Err(error) => errors.push(error),
            }
        }
        let removed = join_all(self.engines.iter().map(|engine| owner::remove_run(engine, &self.run))).await;
        errors.extend(removed.into_iter().filter_map(Result::err));
        errors.extend(
            join_all(self.watchdogs.iter().map(Watchdog::end)).await.into_iter().filter_map(Result::err),
        );
        for error in errors {
            veil_env::warn!(%error, "some of the containers were left behind");
        }
        self.is_removed.store(true, Ordering::SeqCst);
    }
}

impl Services {
    /// Sets how the nodes are asked for their state.
    pub fn set_states(&mut self, states: Option<Arc<dyn NodeStates>>) {
        self.states = states;
    }

    fn node(&self, node: NodeId) -> Result<Arc<Service>, DriverError> {
        let found = self.made.nodes.lock().iter().find(|service| service.id == node).cloned();
        found.ok_or_else(|| LocalError::UnknownNode { node }.into())
    }
}

impl fmt::Debug for Services {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Services").field("members", &self.members).finish_non_exhaustive()
    }
}

impl Drop for Services {
    fn drop(&mut self) {
        let made = self.made.clone();
        if !made.is_removed.load(Ordering::SeqCst) {
            crate::on_own_thread(async move { made.remove().await });
        }
    }
}

impl Cluster for Services {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn access(&self) -> NodeAccess {
        Placement::access(&self.placements)
    }

    fn disks(&self) -> Option<&dyn DiskControl> {
        Some(self)
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        self.states.clone()
    }

    fn usage(&self, node: NodeId) -> BoxFuture<'_, Option<Usage>> {
        Box::pin(async move {
            let node = self.node(node).ok()?;
            let once = StatsOptionsBuilder::default().stream(false).one_shot(true).build();
            let stats = node.engine.docker.stats(&node.name, Some(once)).next().await?.ok()?;
            let memory = stats.memory_stats?;
            // As `docker stats` does, this leaves out the page cache that can be dropped.
            let cache = memory
                .stats
                .and_then(|all| all.get("total_inactive_file").or(all.get("inactive_file")).copied());
            Some(Usage {
                cpu: Duration::from_nanos(stats.cpu_stats?.cpu_usage?.total_usage?),
                memory_bytes: memory.usage?.saturating_sub(cache.unwrap_or(0)),
            })
        })
    }

    fn panic(&self) -> Option<String> {
        self.made.crash.lock().clone()
    }

    fn describe(&self) -> Description {
        Description {
            containers: Some(self.description.clone()),
            limits: Some(self.options.limits).filter(|limits| *limits != NodeLimits::default()),
            links: match self.routing {
                Routing::Direct => "direct",
                Routing::Kernel { emulator: false, .. } => {
                    "direct, cut by the kernel's packet filter (iptables)"
                }
                Routing::Kernel { .. } => "direct, cut and slowed by the kernel (iptables, netem)",
                Routing::Gates(_) => "every link through the link proxy",
            },
            container_names: self.made.nodes.lock().iter().map(|node| (node.id, node.name.clone())).collect(),
            ..Description::default()
        }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.made.remove())
    }
}
