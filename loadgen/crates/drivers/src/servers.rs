//! The servers of etcd, MariaDB and Galera.

use std::{net::SocketAddr, path::Path, process::Stdio, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    DriverError, FirstRun, NodeStates, Server,
    access::NodeAccess,
    link::Shape,
    spec::{Blueprint, Incarnation, Layout, NodeSpec, Placement, Ready, Routing},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    process::Command,
    time::{Instant, timeout},
};
use veil_env::network::Network;
use veil_types::Member;

use crate::routes::{PROBE_TIMEOUT, parse};

/// Maximum length of a recorded version, characters.
const MAX_VERSION: usize = 200;
/// How long a server may take to print its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The servers of one system.
pub struct Servers {
    servers: Vec<Server>,
    layout: Layout,
    states: Arc<dyn NodeStates>,
    greeting: &'static str,
    version: Option<String>,
}

impl Servers {
    /// Asks the first server for its version. `greeting` makes a server answer when another one has connected, and is
    /// empty if it speaks first.
    ///
    /// # Errors
    /// If an address is malformed.
    pub async fn new(
        servers: Vec<Server>,
        states: Arc<dyn NodeStates>,
        greeting: &'static str,
    ) -> Result<Self, DriverError> {
        let mut layout = Layout { routing: Routing::Socks, ..Layout::default() };
        for Server { member, .. } in &servers {
            let client = ("client".to_owned(), parse(&member.client)?.port());
            let cluster = ("cluster".to_owned(), parse(&member.cluster)?.port());
            layout.nodes.push((member.id, vec![client, cluster]));
        }
        let version = match servers.first() {
            Some(server) => version(&server.program).await,
            None => None,
        };
        Ok(Self { servers, layout, states, greeting, version })
    }
}

impl Blueprint for Servers {
    fn layout(&self) -> Layout {
        self.layout.clone()
    }

    fn node(&self, placements: &[Placement], index: usize, _: Incarnation) -> Result<NodeSpec, DriverError> {
        let placement = &placements[index];
        let Server { program, arguments, starter, first_run, .. } = &self.servers[index];
        let host = placement.bind.to_string();
        let socks = placement.socks.map(|address| address.to_string()).unwrap_or_default();
        // The folder comes last, because its path may contain anything.
        let fill_in = |word: &String| {
            word.replace("@host", &host).replace("@socks", &socks).replace("@data", &placement.data)
        };
        let command = |starter: &[String], arguments: &[String]| -> Vec<String> {
            starter
                .iter()
                .chain([&program.to_string_lossy().into_owned()])
                .chain(arguments)
                .map(fill_in)
                .collect()
        };
        let ready = Ready::Port(SocketAddr::new(placement.direct, placement.ports[0].1));
        // Their settings must be those of the scenario alone.
        let mut spec =
            NodeSpec { clears_env: true, ..NodeSpec::new(vec![command(starter, arguments)], ready) };
        if let Some(FirstRun { arguments, input }) = first_run {
            spec.files.push(("first-run.txt".to_owned(), input.clone()));
            let redirect = ["/bin/sh", "-c", r#"exec "$0" "$@" < first-run.txt"#].map(str::to_owned);
            spec.init.push(command(&redirect, arguments));
        }
        Ok(spec)
    }

    fn member(&self, placement: &Placement) -> Member {
        let server = self.servers.iter().find(|server| server.member.id == placement.id);
        server.map_or_else(|| placement.member(), |server| server.member.clone())
    }

    fn access(&self, _: &[Placement]) -> NodeAccess {
        NodeAccess::plain()
    }

    fn handshake(
        &self,
        network: Arc<dyn Network>,
        address: String,
        link: Shape,
    ) -> Option<BoxFuture<'_, Option<Duration>>> {
        Some(Box::pin(async move {
            let began = Instant::now();
            let greeting = async {
                let mut stream = network.dial(&address).await?;
                stream.write_all(self.greeting.as_bytes()).await?;
                stream.read_u8().await
            };
            timeout(PROBE_TIMEOUT + link.opening_delay(), greeting).await.ok()?.ok()?;
            Some(began.elapsed())
        }))
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        Some(self.states.clone())
    }

    fn version(&self) -> Option<String> {
        self.version.clone()
    }
}

/// The version of a server: the first line that it prints. `None` if it does not say so in time.
async fn version(program: &Path) -> Option<String> {
    let printed = Command::new(program).arg("--version").stdin(Stdio::null()).kill_on_drop(true).output();
    let printed = timeout(VERSION_TIMEOUT, printed).await.ok()?.ok()?;
    let printed = String::from_utf8_lossy(&printed.stdout);
    printed.lines().next().map(|line| line.chars().take(MAX_VERSION).collect())
}

#[cfg(test)]
mod tests {
    use loadgen_cluster::{LinkNeeds, NodeState, retention::Retention, spec::DriverOptions};
    use veil_types::NodeId;

    use super::*;
    use crate::Processes;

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
        let arguments = Vec::new();
        let starter = Vec::new();
        let server = Server { member, program: "false".into(), arguments, starter, first_run };
        let servers = Servers::new(vec![server], Arc::new(Silent), "").await.unwrap();
        // The supervisor fails, as it does when its command fails.
        let options = DriverOptions::new(
            folder.path().to_owned(),
            "false".into(),
            LinkNeeds::None,
            1,
            Retention::Remove,
        );
        let error = Processes::start(options, Arc::new(servers)).await.unwrap_err().to_string();
        assert!(error.contains("does not start"), "{error}");
        assert!(folder.path().join("n1").exists() && !folder.path().join("n1").join("data").exists());
    }
}
