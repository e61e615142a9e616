//! The nodes of another system than Veil, as processes. Faults can be injected at them as at Veil's, apart from those
//! that need disks that the driver controls, or replace nodes.

use std::{
    collections::HashSet,
    fmt, fs, io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    os::unix::fs::{PermissionsExt as _, chown},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures_util::future::{BoxFuture, try_join_all};
use loadgen_cluster::{
    Cluster, Description, DriverError, DriverFuture, LinkControl, LinkNeeds, NodeControl, NodeStates, Usage,
    access::NodeAccess,
    error::{LocalError, at_path},
    launch::Launch,
    link::{DirectedLink, Shape},
    spec::{NodeSpec, Placement, Render},
};
use rustix::process::{Pid, Signal};
use tempfile::TempDir;
use tokio::{sync::Mutex, task::spawn_blocking};
use veil_types::{Member, NodeId};

use super::{
    DATA, LOOPBACK, remove_folder,
    running::{SUPERVISOR, last_words},
    supervised::Supervised,
};
use crate::{
    gates::{FOR_CLIENTS, Gates},
    procfs,
    ready::{self, NotReady},
};

/// The settings for starting nodes that are commands.
#[derive(Debug)]
pub struct CommandOptions {
    /// The folder in which their folders are created.
    pub folder: PathBuf,
    /// The executable that supervises each of them.
    pub program: PathBuf,
    /// The free ports of each node, with their names.
    pub ports: Vec<Vec<(String, u16)>>,
    /// What faults will do to links.
    pub links: LinkNeeds,
    /// Decides jitter, loss and resets of the link proxy.
    pub seed: u64,
    /// The account of their processes, if the run has root's.
    pub user: Option<String>,
    /// Keep their data folders.
    pub keep_data: bool,
}

/// Servers as processes. Dropping it kills them and, unless asked to keep it, removes their data.
pub struct ServerProcesses {
    pub(super) members: Vec<Member>,
    pub(super) placements: Vec<Placement>,
    pub(super) nodes: Vec<Node>,
    pub(super) states: Option<Arc<dyn NodeStates>>,
    pub(super) version: Option<String>,
    /// Absent if links are direct.
    pub(super) gates: Option<Gates>,
    /// What makes a node answer another one, if the system is built in.
    greeting: Option<&'static str>,
    user: Option<(u32, u32)>,
    /// Holds files and data if that user cannot enter the run directory.
    temporary: Option<TempDir>,
    /// The first node that was found to have ended by itself.
    crash: parking_lot::Mutex<Option<String>>,
    keep_data: bool,
}

pub(super) struct Node {
    pub(super) process: Supervised,
    /// `None` until it is launched.
    spec: Option<NodeSpec>,
}

impl fmt::Debug for ServerProcesses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerProcesses").field("members", &self.members).finish_non_exhaustive()
    }
}

impl ServerProcesses {
    /// Starts the nodes of a custom system, and waits until they are ready.
    ///
    /// # Errors
    /// If one does not start. All that were started are then killed.
    #[doc(hidden)]
    pub async fn start_commands(options: CommandOptions, render: Render<'_>) -> Result<Self, DriverError> {
        let started = Self::place(options, None).await?;
        let specs = (0..started.placements.len()).map(|index| render(&started.placements, index));
        let specs = specs.collect::<Result<_, _>>()?;
        started.launch(specs).await
    }

    /// Sets how the nodes are asked for their state.
    #[doc(hidden)]
    pub fn set_states(&mut self, states: Option<Arc<dyn NodeStates>>) {
        self.states = states;
    }

    /// Gives each node its addresses and folders.
    pub(super) async fn place(
        options: CommandOptions,
        greeting: Option<&'static str>,
    ) -> Result<Self, DriverError> {
        let CommandOptions { folder, program, ports, links, seed, user, keep_data } = options;
        let user =
            user.filter(|_| rustix::process::geteuid().is_root()).as_deref().map(account).transpose()?;
        fs::create_dir_all(&folder).map_err(at_path(&folder))?;
        let is_closed =
            |path: &Path| path.metadata().is_ok_and(|file| file.permissions().mode() & 0o001 == 0);
        let temporary =
            (user.is_some() && folder.ancestors().any(is_closed)).then(|| TempDir::with_prefix("veil-"));
        let temporary = temporary.transpose().map_err(at_path(&std::env::temp_dir()))?;
        let (mut placements, mut nodes) = (Vec::new(), Vec::new());
        for (id, ports) in (1..).zip(ports) {
            let own = folder.join(format!("n{id}"));
            let home =
                temporary.as_ref().map_or_else(|| own.clone(), |all| all.path().join(format!("n{id}")));
            let [dir, data] = ["files", DATA].map(|name| home.join(name));
            for path in [&own, &dir, &data] {
                fs::create_dir_all(path).map_err(at_path(path))?;
            }
            for path in temporary.as_ref().map(TempDir::path).into_iter().chain([&*home, &dir, &data]) {
                hand_over(path, user)?;
            }
            let [dir, data] = [dir, data].map(|path| path.to_string_lossy().into_owned());
            // On Linux, all of these are addresses of this machine.
            let own_ip = IpAddr::from(Ipv4Addr::from(u32::from(Ipv4Addr::LOCALHOST) + id as u32));
            let bind = if links == LinkNeeds::None { LOOPBACK } else { own_ip };
            let outside = if links == LinkNeeds::None || greeting.is_some() { LOOPBACK } else { FOR_CLIENTS };
            placements.push(Placement { id, bind, direct: bind, host: LOOPBACK, outside, ports, dir, data });
            let (config, log, child) = (own.join("server.json"), own.join("log.txt"), Mutex::default());
            let process =
                Supervised { id, program: program.clone(), command: SUPERVISOR, config, log, child };
            nodes.push(Node { process, spec: None });
        }
        let gates = match links {
            LinkNeeds::None => None,
            LinkNeeds::Cuts | LinkNeeds::Shapes | LinkNeeds::Breaks => {
                Some(Gates::open(&placements, seed).await?)
            }
        };
        Ok(Self {
            members: placements.iter().map(Placement::member).collect(),
            placements,
            nodes,
            states: None,
            version: None,
            gates,
            greeting,
            user,
            temporary,
            crash: None.into(),
            keep_data,
        })
    }

    /// Writes the files of each node, initialises it, and starts it.
    pub(super) async fn launch(mut self, specs: Vec<NodeSpec>) -> Result<Self, DriverError> {
        for ((node, placement), spec) in self.nodes.iter_mut().zip(&self.placements).zip(specs) {
            for (name, text) in &spec.files {
                let path = Path::new(&placement.dir).join(name);
                fs::write(&path, text).map_err(at_path(&path))?;
                hand_over(&path, self.user)?;
            }
            let launch = Launch {
                parent: std::process::id(),
                commands: spec.commands.clone(),
                folder: Some(placement.dir.clone().into()),
                env: spec.env.clone(),
                // Their settings must be those of the scenario alone.
                clears_env: self.greeting.is_some(),
                user: self.user,
                is_attached: false,
                temporary: self.temporary.as_ref().map(|folder| folder.path().to_owned()),
            };
            let Supervised { program, config, log, .. } = &node.process;
            for command in &spec.init {
                let init = Launch { commands: vec![command.clone()], ..launch.clone() };
                if !init.run(program, log).await.map_err(at_path(log))?.success() {
                    return Err(LocalError::Start { node: placement.id, reason: last_words(log) }.into());
                }
            }
            let text = serde_json::to_vec_pretty(&launch).map_err(io::Error::other);
            text.and_then(|text| fs::write(config, text)).map_err(at_path(config))?;
            node.spec = Some(spec);
        }
        // They are started together, because some are only ready once the others run.
        try_join_all(self.members.iter().map(|member| self.restart(member.id))).await?;
        Ok(self)
    }

    fn node(&self, id: NodeId) -> Result<(&Supervised, &NodeSpec, &Placement), DriverError> {
        let found = self.nodes.iter().zip(&self.placements).find(|(_, placement)| placement.id == id);
        let found = found.and_then(|(node, placement)| Some((&node.process, node.spec.as_ref()?, placement)));
        found.ok_or_else(|| LocalError::UnknownNode { node: id }.into())
    }

    fn process(&self, node: NodeId) -> Result<&Supervised, DriverError> {
        Ok(self.node(node)?.0)
    }
}

/// The ids of a user and its group.
fn account(name: &str) -> Result<(u32, u32), DriverError> {
    let accounts = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let found = accounts.lines().find_map(|line| match line.split(':').collect::<Vec<_>>()[..] {
        [user, _, uid, gid, ..] if user == name => Some((uid.parse().ok()?, gid.parse().ok()?)),
        _ => None,
    });
    found.ok_or_else(|| DriverError::new(format!("node.user: {name:?} is not in /etc/passwd")))
}

fn hand_over(path: &Path, user: Option<(u32, u32)>) -> Result<(), DriverError> {
    user.map_or(Ok(()), |(uid, gid)| chown(path, Some(uid), Some(gid)).map_err(at_path(path)))
}

/// The far end of a connection without a gate from a descendant of `from` to the node `to`, whose supervisor is `callee`.
fn direct_connection(from: Pid, to: &Placement, callee: Option<Pid>) -> Option<SocketAddr> {
    let sockets: Vec<_> = procfs::sockets(std::process::id().into()).collect();
    let held_by = |root: Pid| {
        let inodes: HashSet<_> =
            procfs::descendants(root).iter().flat_map(procfs::Process::sockets).collect();
        sockets.iter().filter(move |socket| inodes.contains(&socket.inode))
    };
    // Nodes may also talk on ports that the scenario does not name.
    let far_ends: HashSet<_> =
        callee.into_iter().flat_map(held_by).map(|socket| (socket.remote, socket.local)).collect();
    let is_named = |address: SocketAddr| {
        address.ip() == to.direct && to.ports.iter().any(|(_, port)| *port == address.port())
    };
    held_by(from)
        .find(|socket| is_named(socket.remote) || far_ends.contains(&(socket.local, socket.remote)))
        .map(|socket| socket.remote)
}

impl NodeControl for ServerProcesses {
    fn kill(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(node)?.kill().await })
    }

    fn stop(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let (process, spec, _) = self.node(node)?;
            let signal = match spec.stop_signal {
                "INT" => Signal::INT,
                "QUIT" => Signal::QUIT,
                _ => Signal::TERM,
            };
            process.stop_with(signal).await
        })
    }

    fn restart(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let (process, spec, _) = self.node(node)?;
            process.start().await?;
            if let (Some(gates), None, Some(pid)) = (&self.gates, self.greeting, process.pid().await) {
                gates.assign(node, pid);
            }
            let waiting = ready::wait(spec, &process.program, || async { process.pid().await.is_some() });
            let mut reason = match waiting.await {
                Ok(()) => return Ok(()),
                Err(NotReady::Ended) => last_words(&process.log),
                Err(NotReady::Late(why)) => format!("{why}\n(its log: {})", process.log.display()),
            };
            if self.gates.is_some() && self.greeting.is_none() {
                reason += "\nWith network faults, a node has to listen at `{{ bind }}` alone.";
            }
            Err(LocalError::Start { node, reason }.into())
        })
    }

    fn pause(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(node)?.pause().await })
    }

    fn resume(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(node)?.resume().await })
    }

    /// Never called: a scenario with a fault that needs this is refused.
    fn wipe(&self, _: NodeId) -> DriverFuture<'_> {
        Box::pin(async { Err(DriverError::new("only nodes of Veil can be replaced")) })
    }

    fn throttle(&self, node: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        Box::pin(async move { self.process(node)?.throttle(share).await })
    }
}

impl LinkControl for ServerProcesses {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            match (&self.gates, links.first()) {
                (Some(gates), _) => gates.links().change(links, change),
                (None, Some((from, to))) => {
                    return Err(LocalError::NotProxied { from: *from, to: *to }.into());
                }
                (None, None) => {}
            }
            Ok(())
        })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.gates.as_ref().map(|gates| gates.links().shape(link)).unwrap_or_default()
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move {
            let gates = self.gates.as_ref().ok_or(LocalError::NotProxied { from, to })?;
            let ((process, _, caller), (other, _, callee)) = (self.node(from)?, self.node(to)?);
            if let Some(greeting) = self.greeting {
                return Ok(gates.greet(caller, callee, greeting).await);
            }
            let (pid, other, callee) = (process.pid().await, other.pid().await, callee.clone());
            let direct = spawn_blocking(move || direct_connection(pid?, &callee, other)).await.ok().flatten();
            gates.echo(from, to, direct).await
        })
    }
}

impl Cluster for ServerProcesses {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn access(&self) -> NodeAccess {
        if self.greeting.is_some() { NodeAccess::plain() } else { Placement::access(&self.placements) }
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        self.states.clone()
    }

    fn usage(&self, node: NodeId) -> BoxFuture<'_, Option<Usage>> {
        Box::pin(async move {
            let pid = self.process(node).ok()?.pid().await?;
            spawn_blocking(move || procfs::usage(pid)).await.ok().flatten()
        })
    }

    fn panic(&self) -> Option<String> {
        self.crash.lock().clone()
    }

    fn describe(&self) -> Description {
        let links = match self.gates {
            Some(_) => "every link through the link proxy",
            None => "direct",
        };
        Description { links, server_version: self.version.clone(), ..Description::default() }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            for Node { process, .. } in &self.nodes {
                // The built-in systems are read back, which shows a node that is gone.
                if self.greeting.is_none() && process.has_crashed().await {
                    let crash = format!("n{} exited unexpectedly: {}", process.id, last_words(&process.log));
                    self.crash.lock().get_or_insert(crash);
                }
                process.end().await;
            }
        })
    }
}

impl Drop for ServerProcesses {
    fn drop(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.process.abandon());
        if let Some(folder) = self.temporary.take_if(|_| self.keep_data) {
            veil_env::warn!(path = %folder.keep().display(), "the data is kept outside the run directory");
        }
        for Placement { data, dir, .. } in self.placements.iter().filter(|_| !self.keep_data) {
            if let Err(error) = remove_folder(Path::new(data)) {
                veil_env::warn!(%error, path = data, "data folder left behind");
            }
            // Only if it is empty.
            let _ = fs::remove_dir(dir);
        }
    }
}
