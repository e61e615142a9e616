//! The nodes of another system than Veil, as processes. Faults can be injected at them as at Veil's, apart from those
//! that need disks that the driver controls, or replace nodes.

use std::{
    fmt,
    fs::{self, File},
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use futures_util::future::{BoxFuture, try_join_all};
use loadgen_cluster::{
    Cluster, Description, DriverError, DriverFuture, FirstRun, LinkControl, LinkNeeds, NodeControl,
    NodeStates, Program, Server,
    access::NodeAccess,
    error::{LocalError, at_path},
    link::{DirectedLink, Shape},
};
use tokio::{
    io::AsyncWriteExt as _,
    net::TcpStream,
    process::Command,
    sync::Mutex,
    time::{Instant, sleep, timeout},
};
use veil_types::{Member, NodeId};

use super::{
    DATA, LOOPBACK,
    gates::{self, Gates},
    remove_folder,
    running::{START_TIMEOUT, last_words},
    supervised::Supervised,
};

/// How often a server is checked until it listens.
const PAUSE: Duration = Duration::from_millis(10);
/// Maximum length of a recorded version, characters.
const MAX_VERSION: usize = 200;
/// How long a server may take to print its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The settings for starting servers.
pub struct ServerOptions {
    /// The folder in which their folders are created.
    pub folder: PathBuf,
    /// The executable that becomes each of them; it must understand `server --config FILE` as this one does.
    pub program: PathBuf,
    /// The servers to start.
    pub servers: Vec<Server>,
    /// How they are asked for their state.
    pub states: Arc<dyn NodeStates>,
    /// What faults will do to links.
    pub links: LinkNeeds,
    /// Decides jitter, loss and resets of the link proxy.
    pub seed: u64,
    /// What makes a server answer when another one has connected; empty if it speaks first.
    pub greeting: &'static str,
    /// Keep their data folders.
    pub keep_data: bool,
}

/// Servers as processes. Dropping it kills them and, unless asked to keep it, removes their data.
pub struct ServerProcesses {
    members: Vec<Member>,
    processes: Vec<(Supervised, PathBuf)>,
    states: Arc<dyn NodeStates>,
    version: Option<String>,
    /// Absent if links are direct.
    gates: Option<Gates>,
    keep_data: bool,
}

impl fmt::Debug for ServerProcesses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerProcesses").field("members", &self.members).finish_non_exhaustive()
    }
}

impl ServerProcesses {
    /// Starts all servers, and waits until they listen.
    ///
    /// # Errors
    /// If one does not start. All that were started are then killed.
    pub async fn start(options: ServerOptions) -> Result<Self, DriverError> {
        let ServerOptions { folder, program, servers, states, links, seed, greeting, keep_data } = options;
        let version = match servers.first() {
            Some(server) => version(&server.program).await,
            None => None,
        };
        let gates = match links {
            LinkNeeds::None => None,
            LinkNeeds::Cuts | LinkNeeds::Shapes | LinkNeeds::Breaks => {
                let members: Vec<_> = servers.iter().map(|server| server.member.clone()).collect();
                Some(Gates::open(&members, greeting, seed).await?)
            }
        };
        let mut started =
            Self { members: Vec::new(), processes: Vec::new(), states, version, gates, keep_data };
        for Server { member, program: server, arguments, starter, first_run } in servers {
            let folder = folder.join(format!("n{}", member.id));
            let data = folder.join(DATA);
            fs::create_dir_all(&data).map_err(at_path(&data))?;
            let (config, log) = (folder.join("server.json"), folder.join("log.txt"));
            let place = data.to_string_lossy().into_owned();
            let host = started.host(member.id).to_string();
            let socks = started.gates.as_ref().and_then(|gates| gates.socks(member.id));
            let socks = socks.map(|address| address.to_string()).unwrap_or_default();
            let process = Supervised {
                id: member.id,
                program: program.clone(),
                command: "server",
                config: config.clone(),
                log: log.clone(),
                child: Mutex::default(),
            };
            // From now on, dropping `started` removes the folder, even if the server cannot prepare its data.
            started.processes.push((process, data));
            let in_place = |arguments: Vec<String>| -> Vec<String> {
                let known =
                    arguments.iter().map(|text| text.replace("@host", &host).replace("@socks", &socks));
                // The folder comes last, because its path may contain anything.
                known.map(|text| text.replace("@data", &place)).collect()
            };
            if let Some(FirstRun { arguments, input }) = first_run {
                let mut command = Command::new(&server);
                command.args(in_place(arguments));
                prepare(member.id, command, &input, &log).await?;
            }
            // The first word is the program to start.
            let server = server.to_string_lossy().into_owned();
            let mut arguments = in_place([starter, vec![server], arguments].concat());
            let program = arguments.remove(0).into();
            write(&config, &Program { parent: std::process::id(), program, arguments })?;
            started.members.push(member);
        }
        // They are started together, because some are only ready once the others run.
        try_join_all(started.members.iter().map(|member| started.restart(member.id))).await?;
        Ok(started)
    }

    fn process(&self, node: NodeId) -> Result<&Supervised, DriverError> {
        let found = self.processes.iter().find(|(process, _)| process.id == node);
        found.map(|(process, _)| process).ok_or_else(|| LocalError::UnknownNode { node }.into())
    }

    /// The IP address at which a server listens.
    fn host(&self, node: NodeId) -> IpAddr {
        self.gates.as_ref().map_or(LOOPBACK, |_| gates::host(node))
    }

    /// Waits until a server that was just started listens for clients.
    async fn listens(&self, node: NodeId) -> Result<(), DriverError> {
        let process = self.process(node)?;
        let failed = |reason: String| DriverError::from(LocalError::Start { node, reason });
        let member = self.members.iter().find(|member| member.id == node);
        let address = member.and_then(|member| member.client.parse::<SocketAddr>().ok());
        let address = address.ok_or_else(|| failed("it has no address".to_owned()))?;
        let address = SocketAddr::new(self.host(node), address.port());
        let deadline = Instant::now() + START_TIMEOUT;
        while TcpStream::connect(address).await.is_err() {
            let mut child = process.child.lock().await;
            let ended = child.as_mut().is_none_or(|running| !matches!(running.child.try_wait(), Ok(None)));
            drop(child);
            if ended {
                return Err(failed(last_words(&process.log)));
            }
            if Instant::now() > deadline {
                return Err(failed(format!("it does not listen after {START_TIMEOUT:?}")));
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }
}

/// The version of a server: the first line that it prints. `None` if it does not say so in time.
async fn version(program: &Path) -> Option<String> {
    let said = Command::new(program).arg("--version").stdin(Stdio::null()).kill_on_drop(true).output();
    let said = timeout(VERSION_TIMEOUT, said).await.ok()?.ok()?;
    let said = String::from_utf8_lossy(&said.stdout);
    said.lines().next().map(|line| line.chars().take(MAX_VERSION).collect())
}

/// Runs a server until it has prepared its data.
async fn prepare(node: NodeId, mut command: Command, input: &str, log: &Path) -> Result<(), DriverError> {
    let failed = |reason: String| DriverError::from(LocalError::Start { node, reason });
    let errors = File::options().create(true).append(true).open(log).map_err(at_path(log))?;
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(errors).kill_on_drop(true);
    let mut child = command.spawn().map_err(|error| failed(error.to_string()))?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(input.as_bytes()).await.map_err(|error| failed(error.to_string()))?;
    }
    match child.wait().await {
        Ok(status) if status.success() => Ok(()),
        Ok(_) => Err(failed(last_words(log))),
        Err(error) => Err(failed(error.to_string())),
    }
}

fn write(path: &Path, program: &Program) -> Result<(), DriverError> {
    let text = serde_json::to_vec_pretty(program).map_err(std::io::Error::other);
    text.and_then(|text| fs::write(path, text)).map_err(at_path(path))
}

impl NodeControl for ServerProcesses {
    fn kill(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(node)?.kill().await })
    }

    fn stop(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.process(node)?.stop().await })
    }

    fn restart(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            self.process(node)?.start().await?;
            self.listens(node).await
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
            Ok(gates.comes_through(from, to).await)
        })
    }
}

impl Cluster for ServerProcesses {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn access(&self) -> NodeAccess {
        NodeAccess::plain()
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        Some(self.states.clone())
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
            for (process, _) in &self.processes {
                process.end().await;
            }
        })
    }
}

impl Drop for ServerProcesses {
    fn drop(&mut self) {
        self.processes.iter_mut().for_each(|(process, _)| process.abandon());
        for (_, data) in self.processes.iter().filter(|_| !self.keep_data) {
            if let Err(error) = remove_folder(data) {
                veil_env::warn!(%error, path = %data.display(), "data folder left behind");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use loadgen_cluster::NodeState;

    use super::*;

    struct Silent;

    impl NodeStates for Silent {
        fn state(&self, _: NodeId) -> BoxFuture<'_, Option<NodeState>> {
            Box::pin(async { None })
        }
    }

    #[tokio::test]
    async fn a_server_that_cannot_prepare_its_data_leaves_none() {
        let folder = tempfile::tempdir().unwrap();
        let member = Member { id: 1, client: "127.0.0.1:1".to_owned(), cluster: String::new() };
        let first_run = Some(FirstRun { arguments: Vec::new(), input: String::new() });
        let (arguments, starter) = (Vec::new(), Vec::new());
        let options = ServerOptions {
            folder: folder.path().to_owned(),
            program: PathBuf::new(),
            servers: vec![Server { member, program: "false".into(), arguments, starter, first_run }],
            states: Arc::new(Silent),
            links: LinkNeeds::None,
            seed: 1,
            greeting: "",
            keep_data: false,
        };
        let error = ServerProcesses::start(options).await.unwrap_err().to_string();
        assert!(error.contains("does not start"), "{error}");
        assert!(folder.path().join("n1").exists() && !folder.path().join("n1").join(DATA).exists());
    }
}
