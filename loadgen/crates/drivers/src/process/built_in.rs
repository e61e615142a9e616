//! The servers of the systems that are built in, described as the nodes of a custom system are.

use std::{
    collections::BTreeMap,
    fs::File,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use loadgen_cluster::{
    DriverError, FirstRun, LinkNeeds, NodeStates, Server,
    error::{LocalError, at_path},
    spec::{NodeSpec, Ready},
};
use tokio::{io::AsyncWriteExt as _, process::Command, time::timeout};
use veil_types::NodeId;

use super::{
    CommandOptions, ServerProcesses,
    running::{START_TIMEOUT, last_words},
};
use crate::routes::parse;

/// Maximum length of a recorded version, characters.
const MAX_VERSION: usize = 200;
/// How long a server may take to print its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The settings for starting servers.
pub struct ServerOptions {
    /// The folder in which their folders are created.
    pub folder: PathBuf,
    /// The executable that supervises each of them; it must understand `server --config FILE` as this one does.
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

impl ServerProcesses {
    /// Starts all servers, and waits until they listen.
    ///
    /// # Errors
    /// If one does not start. All that were started are then killed.
    pub async fn start(options: ServerOptions) -> Result<Self, DriverError> {
        let ServerOptions { folder, program, servers, states, links, seed, greeting, keep_data } = options;
        let mut ports = Vec::new();
        for Server { member, .. } in &servers {
            let (client, cluster) = (parse(&member.client)?.port(), parse(&member.cluster)?.port());
            ports.push(vec![("client".to_owned(), client), ("cluster".to_owned(), cluster)]);
        }
        let options = CommandOptions { folder, program, ports, links, seed, user: None, keep_data };
        let mut started = Self::place(options, Some(greeting)).await?;
        started.members = servers.iter().map(|server| server.member.clone()).collect();
        started.states = Some(states);
        if let Some(server) = servers.first() {
            started.version = version(&server.program).await;
        }
        let mut specs = Vec::new();
        for ((server, placement), node) in servers.into_iter().zip(&started.placements).zip(&started.nodes) {
            let Server { program, arguments, starter, first_run, .. } = server;
            let socks = started.gates.as_ref().and_then(|gates| gates.socks(placement.id));
            let (host, socks) =
                (placement.bind.to_string(), socks.map(|at| at.to_string()).unwrap_or_default());
            let in_place = |arguments: Vec<String>| -> Vec<String> {
                let known =
                    arguments.iter().map(|text| text.replace("@host", &host).replace("@socks", &socks));
                // The folder comes last, because its path may contain anything.
                known.map(|text| text.replace("@data", &placement.data)).collect()
            };
            if let Some(FirstRun { arguments, input }) = first_run {
                let mut command = Command::new(&program);
                command.args(in_place(arguments));
                prepare(placement.id, command, &input, &node.process.log).await?;
            }
            specs.push(NodeSpec {
                commands: vec![in_place(
                    [starter, vec![program.to_string_lossy().into_owned()], arguments].concat(),
                )],
                init: Vec::new(),
                env: BTreeMap::new(),
                files: Vec::new(),
                ready: Ready::Port(SocketAddr::new(placement.direct, placement.ports[0].1)),
                ready_timeout: START_TIMEOUT,
                stop_signal: "TERM",
            });
        }
        started.launch(specs).await
    }
}

/// The version of a server: the first line that it prints. `None` if it does not say so in time.
async fn version(program: &Path) -> Option<String> {
    let printed = Command::new(program).arg("--version").stdin(Stdio::null()).kill_on_drop(true).output();
    let printed = timeout(VERSION_TIMEOUT, printed).await.ok()?.ok()?;
    let printed = String::from_utf8_lossy(&printed.stdout);
    printed.lines().next().map(|line| line.chars().take(MAX_VERSION).collect())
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

#[cfg(test)]
mod tests {
    use futures_util::future::BoxFuture;
    use loadgen_cluster::NodeState;
    use veil_types::Member;

    use super::*;
    use crate::process::DATA;

    struct Silent;

    impl NodeStates for Silent {
        fn state(&self, _: NodeId) -> BoxFuture<'_, Option<NodeState>> {
            Box::pin(async { None })
        }
    }

    #[tokio::test]
    async fn a_server_that_cannot_prepare_its_data_leaves_none() {
        let folder = tempfile::tempdir().unwrap();
        let member = Member { id: 1, client: "127.0.0.1:1".to_owned(), cluster: "127.0.0.1:2".to_owned() };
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
