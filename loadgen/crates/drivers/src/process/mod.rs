//! The `process` driver: every node is a tree of processes on this machine, and has its own folder.

mod clock;
mod control;
mod duty;
mod place;
mod running;
mod supervised;

use std::{
    ffi::OsString,
    fmt,
    path::Path,
    sync::{Arc, atomic::AtomicBool},
};

use futures_util::future::{BoxFuture, try_join_all};
use loadgen_cluster::{
    CallControl, ClockControl, Cluster, Crash, Description, DriverError, DriverFuture, NodeStates, Operator,
    ProgramControl, Usage,
    access::NodeAccess,
    disk::FaultyDisks,
    error::{Explanation, LocalError, at_path},
    evidence::Observation,
    launch::Launch,
    sdk,
    spec::{Blueprint, DriverOptions, Incarnation, Layout, NodeSpec, Placement, Routing},
    supervision::Supervision,
};
use parking_lot::Mutex;
use rustix::process::Pid;
use tokio::{
    process::Command,
    task::{JoinSet, spawn_blocking},
    time::timeout,
};
use veil_types::{Member, NodeId};

use self::{
    place::{Folders, Wiring},
    running::log_tail,
    supervised::Supervised,
};
use crate::{
    disks::Disks,
    procfs,
    ready::{self, NotReady},
};

/// The nodes of any system as processes. Dropping this kills them and, unless asked to keep it, removes their data.
pub struct Processes {
    nodes: Vec<Node>,
    disks: Disks,
    wiring: Wiring,
    system: Arc<dyn Blueprint>,
    layout: Layout,
    options: DriverOptions,
    placements: Vec<Placement>,
    members: Vec<Member>,
    /// The first node that was found to have crashed.
    crash: Mutex<Option<Crash>>,
}

struct Node {
    /// Its position among the nodes.
    index: usize,
    process: Supervised,
    folders: Folders,
    installed: Mutex<Installed>,
    /// Whether a power cut has silenced its links.
    is_silent: AtomicBool,
    /// Marks the node as down in the link proxy once its process exits, also by itself.
    exit_watch: Mutex<JoinSet<()>>,
}

/// What a node starts with.
struct Installed {
    incarnation: Incarnation,
    spec: Arc<NodeSpec>,
    /// Whether its data folder has been initialised.
    has_data: bool,
}

impl Node {
    fn spec(&self) -> Arc<NodeSpec> {
        self.installed.lock().spec.clone()
    }

    fn write_files(&self) -> Result<(), DriverError> {
        self.spec().files.iter().try_for_each(|(name, text)| self.folders.write(name, text))
    }

    fn rotate_assertions(&self) -> Result<(), DriverError> {
        self.folders.assertions.iter().try_for_each(|folder| sdk::rotate(folder).map_err(at_path(folder)))
    }

    fn does_not_start(&self, reason: impl Into<Explanation>) -> DriverError {
        LocalError::Start { node: self.process.id, reason: reason.into() }.into()
    }
}

impl Processes {
    /// Places and starts all nodes, and waits until they are ready.
    ///
    /// # Errors
    /// If one does not start. All that were started are then killed.
    pub async fn start(options: DriverOptions, system: Arc<dyn Blueprint>) -> Result<Self, DriverError> {
        let cluster = Self::place(options, system).await?;
        for node in &cluster.nodes {
            node.write_files()?;
            cluster.initialise(node).await?;
        }
        // They are started together, because some are only ready once the others run.
        for is_last in [false, true] {
            let group = cluster.nodes.iter().filter(|node| node.spec().starts_last == is_last);
            try_join_all(group.map(|node| cluster.start_node(node))).await?;
        }
        Ok(cluster)
    }

    async fn place(options: DriverOptions, system: Arc<dyn Blueprint>) -> Result<Self, DriverError> {
        let layout = system.layout();
        let (wiring, mut placements) = Wiring::open(&layout, &options).await?;
        let mut all_folders = Vec::new();
        for placement in &mut placements {
            let folders = Folders::create(placement.id, &layout, &options)?;
            placement.dir = folders.dir.to_string_lossy().into_owned();
            placement.data = folders.data.to_string_lossy().into_owned();
            all_folders.push(folders);
        }
        let mut nodes = Vec::new();
        for (index, folders) in all_folders.into_iter().enumerate() {
            let spec = Arc::new(system.node(&placements, index, Incarnation::FIRST)?);
            let installed = Installed { incarnation: Incarnation::FIRST, spec, has_data: false }.into();
            let process = Supervised::new(placements[index].id, folders.log.clone());
            nodes.push(Node {
                index,
                process,
                folders,
                is_silent: false.into(),
                installed,
                exit_watch: Mutex::default(),
            });
        }
        let data = nodes.iter().map(|node| (node.process.id, node.folders.data.clone())).collect();
        let disks = Disks::mount(&options, data).await?;
        let members = placements.iter().map(|placement| system.member(placement)).collect();
        Ok(Self {
            nodes,
            disks,
            wiring,
            system,
            layout,
            options,
            placements,
            members,
            crash: Mutex::default(),
        })
    }

    /// Changes what a node that is down will start with.
    fn reinstall(&self, node: &Node, change: impl FnOnce(&mut Incarnation)) -> Result<(), DriverError> {
        let mut installed = node.installed.lock();
        change(&mut installed.incarnation);
        installed.spec = Arc::new(self.system.node(&self.placements, node.index, installed.incarnation)?);
        drop(installed);
        node.write_files()
    }

    /// Runs the `init` commands of a node that has no data.
    async fn initialise(&self, node: &Node) -> Result<(), DriverError> {
        if node.installed.lock().has_data {
            return Ok(());
        }
        let log = &node.process.log;
        for command in &node.spec().init {
            node.rotate_assertions()?;
            let init = Launch { commands: vec![command.clone()], ..self.launch(node) };
            let limit = node.spec().ready_timeout;
            let late = |_| {
                node.does_not_start(format!(
                    "node.init has not exited after {limit:?}; if it needs longer, raise node.ready.timeout"
                ))
            };
            let ended = timeout(limit, init.run(&self.options.program, log)).await.map_err(late)?;
            if !ended.map_err(at_path(log.path()))?.success() {
                return Err(node.does_not_start(log_tail(log)));
            }
        }
        node.installed.lock().has_data = true;
        self.disks.sync(node.process.id).await
    }

    /// What a supervisor has to run for a node.
    fn launch(&self, node: &Node) -> Launch {
        let spec = node.spec();
        let assertions = node.folders.assertions.iter().flat_map(|folder| sdk::env(folder, sdk::LOCAL));
        Launch {
            parent: std::process::id(),
            commands: spec.commands.clone(),
            folder: Some(node.folders.dir.clone()),
            env: spec.env.clone().into_iter().chain(assertions).collect(),
            clears_env: spec.clears_env,
            user: node.folders.user,
            temporary: node.folders.temporary.as_ref().map(|folder| folder.path().to_owned()),
            namespace: self.placements[node.index].namespace.clone(),
            ..Launch::default()
        }
    }

    /// The node's own command if it needs no supervisor, or else the supervisor's.
    fn command(&self, node: &Node) -> Result<Command, DriverError> {
        let launch = self.launch(node);
        if self.layout.is_self_contained {
            let paths = [&*node.folders.dir, &self.options.program];
            let mut words = launch.commands.iter().flatten().map(|word| with_exact_path(word, paths));
            let mut command = Command::new(words.next().unwrap_or_default());
            command.args(words).envs(&launch.env);
            return Ok(command);
        }
        let launch = Launch { exits: Some(node.folders.record.join(loadgen_cluster::log::EXITS)), ..launch };
        launch.command(&self.options.program).map_err(DriverError::new)
    }

    /// Starts a node unless it is running, and waits until it is ready.
    async fn start_node(&self, node: &Node) -> Result<(), DriverError> {
        self.spawn(node).await?;
        self.wait_until_ready(node).await
    }

    async fn spawn(&self, node: &Node) -> Result<(), DriverError> {
        self.silence(node, false).await?;
        self.initialise(node).await?;
        let spec = node.spec();
        let process = &node.process;
        // At once: a connection that the node opened before this would count as a client's.
        let assign = |root| {
            if let Some(fabric) = &self.wiring.fabric {
                fabric.assign(process.id, root);
                let mut watch = node.exit_watch.lock();
                watch.abort_all();
                let (links, id, exit) = (fabric.links().clone(), process.id, running::exit_of(root));
                links.set_down(id, false);
                watch.spawn(async move {
                    if exit.await.is_ok() {
                        links.set_down(id, true);
                    }
                });
            }
            self.disks.forget_errors(process.id);
        };
        node.rotate_assertions()?;
        let is_supervisor = !self.layout.is_self_contained;
        process.start(self.command(node)?, is_supervisor, spec.ready_timeout, assign).await
    }

    async fn wait_until_ready(&self, node: &Node) -> Result<(), DriverError> {
        let spec = node.spec();
        let process = &node.process;
        self.watch_syncs(process.id).await;
        let is_up = || async { process.group().await.is_some() };
        let mut reason =
            match ready::wait(&spec, &self.placements[node.index], &self.options.program, is_up).await {
                Ok(()) => {
                    self.wiring.fabric.iter().for_each(|fabric| fabric.mark_ready(process.id));
                    // Again, for processes that were forked during the first time.
                    self.watch_syncs(process.id).await;
                    return Ok(());
                }
                Err(NotReady::Ended) => log_tail(&process.log),
                Err(NotReady::Late(why)) => Explanation::with_log(why, process.log.path()),
            };
        if self.wiring.fabric.is_some() && self.layout.routing == Routing::Transparent {
            let hint = "With network faults, a node has to listen at `{{ bind }}` alone, unless node.network = \"isolated\".";
            reason.hints.push(hint.to_owned());
        }
        Err(node.does_not_start(reason))
    }

    async fn watch_syncs(&self, node: NodeId) {
        if self.disks.control().is_some() {
            self.disks.watch(node, self.pids(node).await).await;
        }
    }

    fn node(&self, id: NodeId) -> Result<&Node, DriverError> {
        let found = self.nodes.iter().find(|node| node.process.id == id);
        found.ok_or_else(|| LocalError::UnknownNode { node: id }.into())
    }

    /// The folders with the nodes' data.
    pub fn data_folders(&self) -> impl Iterator<Item = &Path> {
        self.nodes.iter().map(|node| &*node.folders.data)
    }

    /// Whether the driver has ended a node's process.
    pub fn is_down(&self, node: NodeId) -> bool {
        self.node(node).is_ok_and(|node| node.process.child.try_lock().is_ok_and(|child| child.is_none()))
    }

    /// The ID of a running node's process.
    pub fn pid(&self, node: NodeId) -> Option<u32> {
        self.node(node).ok()?.process.child.try_lock().ok()?.as_ref()?.child.id()
    }
}

/// Descriptions are text, but a path need not be UTF-8. This restores the bytes of one at the start of a word.
fn with_exact_path(word: &str, paths: [&Path; 2]) -> OsString {
    let restore = |path: &Path| {
        let mut exact = path.as_os_str().to_owned();
        exact.push(word.strip_prefix(&*path.to_string_lossy())?);
        Some(exact)
    };
    paths.into_iter().find_map(restore).unwrap_or_else(|| word.into())
}

impl Drop for Processes {
    /// Processes end before their disks are unmounted, and those before the folders are removed.
    fn drop(&mut self) {
        for node in &mut self.nodes {
            node.process.child.get_mut().take();
        }
        self.disks = Disks::default();
    }
}

impl fmt::Debug for Processes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Processes").field("members", &self.members).finish_non_exhaustive()
    }
}

impl Cluster for Processes {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn access(&self) -> NodeAccess {
        self.system.access(&self.placements)
    }

    fn programs(&self) -> Option<&dyn ProgramControl> {
        Some(self)
    }

    fn operator(&self) -> Option<Arc<dyn Operator>> {
        self.system.operator()
    }

    fn clocks(&self) -> Option<&dyn ClockControl> {
        Some(self)
    }

    fn take_effects(&self, node: NodeId) -> BoxFuture<'_, Vec<Observation>> {
        Box::pin(
            async move { self.node(node).map(|node| node.process.clock.take_effects()).unwrap_or_default() },
        )
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        self.system.states()
    }

    fn processes(&self, node: NodeId) -> BoxFuture<'_, Option<usize>> {
        Box::pin(async move {
            let node = self.node(node).ok()?;
            self.note_crash(node);
            Some(node.process.group().await.map_or(0, |group| group.pids().len()))
        })
    }

    fn faulty_disks(&self) -> Option<&dyn FaultyDisks> {
        self.disks.control()
    }

    fn calls(&self) -> Option<&dyn CallControl> {
        self.wiring.fabric.as_ref()?.calls()
    }

    fn halt(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            self.control(node, |node| node.process.halt()).await?;
            self.silence(self.node(node)?, true).await
        })
    }

    fn reap(&self, node: NodeId) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move { self.node(node).ok()?.process.reap().await })
    }

    fn supervision(&self) -> Option<&dyn Supervision> {
        self.disks.control().is_some().then_some(self)
    }

    fn pids(&self, node: NodeId) -> BoxFuture<'_, Vec<Pid>> {
        Box::pin(async move {
            let Ok(node) = self.node(node) else { return Vec::new() };
            node.process.group().await.map(duty::Group::pids).unwrap_or_default()
        })
    }

    fn data_folders(&self, node: NodeId) -> BoxFuture<'_, Vec<std::path::PathBuf>> {
        Box::pin(async move { self.node(node).into_iter().map(|node| node.folders.data.clone()).collect() })
    }

    fn usage(&self, node: NodeId) -> BoxFuture<'_, Option<Usage>> {
        Box::pin(async move {
            let group =
                self.node(node).ok().filter(|_| !self.layout.is_self_contained)?.process.group().await?;
            spawn_blocking(move || procfs::usage(group.root)).await.ok().flatten()
        })
    }

    fn crash(&self) -> Option<Crash> {
        self.nodes.iter().for_each(|node| self.note_crash(node));
        self.crash.lock().clone()
    }

    fn describe(&self) -> Description {
        let links = self.wiring.fabric.as_ref().map_or(loadgen_cluster::DIRECT, |fabric| fabric.name());
        Description { links, server_version: self.system.version(), ..Description::default() }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // Before any is killed, since some exit when they lose the others.
            self.nodes.iter().for_each(|node| self.note_crash(node));
            for node in &self.nodes {
                node.process.end().await;
            }
            self.system.clean_up().await;
        })
    }
}
