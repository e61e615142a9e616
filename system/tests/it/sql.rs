//! A cluster whose log is in a real MariaDB server, which is killed and started again.

use std::{
    collections::BTreeMap,
    fs::File,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::Arc,
    time::{Duration, SystemTime},
};

use tokio::{net::TcpStream, time::Instant};
use veil_client::Client;
use veil_crypto::identity::{Authority, CertificateRole, ClusterKeys, KeyPair, Validity};
use veil_env::{Entropy, disk::Memory, network::Pipes, system_clock};
use veil_node::{Environment, LimitsConfig, Node, NodeConfig, RaftConfig, SealingConfig, SharedKeys};
use veil_types::{Member, NodeId};
use veil_wire::alarm::Alarm;

/// Time limit for a question to a single node.
const TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(20);

/// The path of the server, which Debian keeps outside everybody's `PATH`.
fn server() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let places = std::env::split_paths(&path).chain([PathBuf::from("/usr/sbin")]);
    places.map(|folder| folder.join("mariadbd")).find(|file| file.is_file())
}

/// A server with a folder of its own, on loopback.
struct MariaDb {
    program: PathBuf,
    folder: tempfile::TempDir,
    port: u16,
    process: Option<Child>,
}

impl MariaDb {
    async fn new(program: &Path) -> Self {
        let port = test_support::ports::reserve().parse().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let mut server = Self { program: program.to_owned(), folder, port, process: None };
        let now = SystemTime::now();
        let authority = Entropy::from_system().draw(|random| Authority::generate(random, now)).unwrap();
        let validity = Validity { from: now, length: Duration::from_secs(3600) };
        let own = Entropy::from_system()
            .draw(|random| authority.issue(CertificateRole::Node(1), random, validity))
            .unwrap();
        for (name, pem) in [
            ("ca.pem", authority.to_pem().certificate),
            ("server.pem", own.certificate),
            ("server.key", own.key),
        ] {
            std::fs::write(server.folder.path().join(name), pem).unwrap();
        }
        // It makes its files, and ends with its input.
        assert!(server.command(&["--bootstrap"]).status().unwrap().success());
        server.start().await;
        server
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        let log = File::options().create(true).append(true).open(self.folder.path().join("log")).unwrap();
        command.arg("--no-defaults").arg(format!("--datadir={}", self.folder.path().display()));
        command.args(["--skip-grant-tables", "--innodb-buffer-pool-size=16M"]).args(arguments);
        if rustix::process::geteuid().is_root() {
            // It does not run as root unless it is told to.
            command.arg("--user=root");
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        command
    }

    async fn start(&mut self) {
        let port = format!("--port={}", self.port);
        let own = ["--bind-address=127.0.0.1", "--socket=server.sock", "--skip-name-resolve", &port];
        // As a strict operator sets it up.
        let strict = [
            "--ssl-cert=server.pem",
            "--ssl-key=server.key",
            "--require-secure-transport",
            "--wait-timeout=1",
        ];
        self.process = Some(self.command(&own).args(strict).spawn().unwrap());
        while TcpStream::connect(("127.0.0.1", self.port)).await.is_err() {
            let ended = self.process.as_mut().unwrap().try_wait().unwrap();
            assert_eq!(ended, None, "{}", std::fs::read_to_string(self.folder.path().join("log")).unwrap());
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Kills it without a warning.
    fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }
}

impl Drop for MariaDb {
    fn drop(&mut self) {
        self.kill();
    }
}

fn member(id: NodeId) -> Member {
    Member { id, client: format!("n{id}:client"), cluster: format!("n{id}:cluster") }
}

struct Cluster {
    network: Pipes,
    nodes: BTreeMap<NodeId, Node>,
    keys: ClusterKeys,
    store: String,
}

impl Cluster {
    async fn start(server: &MariaDb) -> Self {
        let (port, authority) = (server.port, server.folder.path().join("ca.pem"));
        // This name needs quotes.
        let store = format!(
            "mysql://root@127.0.0.1:{port}/2026?ssl_ca={}&ssl_host=n1.node.veil",
            authority.display()
        );
        let keys = Entropy::from_system().draw(ClusterKeys::generate);
        let mut cluster = Self { network: Pipes::default(), nodes: BTreeMap::new(), keys, store };
        for id in 1..=3 {
            cluster.start_node(id).await;
        }
        cluster
    }

    async fn start_node(&mut self, id: NodeId) {
        let config = NodeConfig {
            bootstrap: id == 1,
            plain: true,
            store: Some(self.store.clone()),
            members: (1..=3).map(member).collect(),
            raft: RaftConfig { snapshot_every: 16, ..RaftConfig::default() },
            sealing: SealingConfig { threads: 1, ..SealingConfig::default() },
            limits: LimitsConfig {
                registrations_per_minute: 0,
                registrations_per_minute_per_address: 0,
                ..LimitsConfig::default()
            },
            ..NodeConfig::of(&member(id))
        };
        let network = Arc::new(self.network.clone());
        let environment = Environment {
            cluster: network.clone(),
            clients: network.clone(),
            http: network,
            disk: Arc::new(Memory::default()),
            clock: system_clock(),
            entropy: Arc::new(Entropy::from_system()),
            keys: SharedKeys::new(self.keys.clone()),
            raft_runtime: tokio::runtime::Handle::current(),
        };
        self.nodes.insert(id, Node::start(config, environment).await.unwrap());
    }

    fn client(&self) -> Client {
        let addresses = (1..=3).map(|id| member(id).client).collect();
        Client::new(Arc::new(self.network.clone()), addresses, 1).unwrap()
    }
}

async fn register(client: &Client, numbers: std::ops::Range<u32>) {
    for number in numbers {
        let key = KeyPair::from_seed([number as u8; 32]).public();
        let deadline = Instant::now() + Duration::from_secs(60);
        let name = format!("user-{number}").parse().unwrap();
        client.register(name, key, None).deadline(deadline).await.unwrap();
    }
}

/// Waits until all three nodes have this many users, and are equal.
async fn converge(client: &Client, users: u64) {
    loop {
        let mut found = Vec::new();
        for id in 1..=3 {
            let address = member(id).client;
            let status = client.node(&address).status(TIMEOUT).await.unwrap();
            found.push((status.users, client.node(&address).hash(TIMEOUT).await.ok()));
        }
        if found.iter().all(|node| node.0 == users && node.1.is_some() && *node == found[0]) {
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_on_mariadb_survives_its_leader_and_the_server() {
    let Some(program) = server() else {
        test_support::skip("there is no mariadbd");
        return;
    };
    let mut server = MariaDb::new(&program).await;
    let mut cluster = Cluster::start(&server).await;
    let client = cluster.client();
    register(&client, 0..50).await;
    converge(&client, 50).await;

    // Without the leader.
    let leader = client.leader().await.unwrap().1.id;
    drop(cluster.nodes.remove(&leader).unwrap());
    register(&client, 50..60).await;
    cluster.start_node(leader).await;
    converge(&client, 60).await;

    // Without the database.
    server.kill();
    for id in 1..=3 {
        let address = member(id).client;
        loop {
            let status = client.node(&address).status(TIMEOUT).await.unwrap();
            if status.alarms.iter().any(|active| active.alarm == Alarm::Database) {
                assert_eq!(status.users, 60);
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
        client.node(&address).hash(TIMEOUT).await.unwrap();
    }
    server.start().await;
    register(&client, 60..70).await;
    converge(&client, 70).await;

    for (_, node) in std::mem::take(&mut cluster.nodes) {
        node.stop().await;
    }
}

#[tokio::test]
async fn a_node_whose_tables_are_gone_founds_no_second_cluster() {
    let Some(program) = server() else {
        test_support::skip("there is no mariadbd");
        return;
    };
    let server = MariaDb::new(&program).await;
    let (folder, port) = (tempfile::tempdir().unwrap(), test_support::ports::reserve());
    let veil = |line: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_veil"));
        command.args(line.split(' ')).current_dir(&folder).env_clear().stdout(Stdio::null());
        command
    };
    assert!(veil("cluster init c --size 1").status().unwrap().success());
    let path = folder.path().join("c/n1/node.toml");
    let config = std::fs::read_to_string(&path).unwrap();
    let config = config.replace(":7101", &format!(":{port}")).replace(":7201", ":0");
    let gets_a_leader = |database: &str, timeout: &str| {
        let (at, authority) = (server.port, server.folder.path().join("ca.pem"));
        let tls = format!("ssl_ca={}&ssl_host=n1.node.veil", authority.display());
        let store = format!("store = \"mysql://root@127.0.0.1:{at}/{database}?{tls}\"");
        std::fs::write(&path, format!("{store}\n{config}")).unwrap();
        let mut node = veil("node --config c/n1/node.toml").spawn().unwrap();
        let asked =
            veil(&format!("leader --nodes 127.0.0.1:{port} --ca c/ca.pem --timeout {timeout}")).status();
        assert_eq!(node.try_wait().unwrap(), None);
        node.kill().unwrap();
        node.wait().unwrap();
        asked.unwrap().success()
    };
    assert!(gets_a_leader("first", "60s"));
    assert!(!gets_a_leader("empty", "4s"));
    assert!(gets_a_leader("first", "60s"));
}
