//! Nodes with certificates, over TCP.

use std::{
    fs,
    sync::Arc,
    time::{Duration, SystemTime},
};

use tokio::sync::Notify;
use veil_client::Client;
use veil_crypto::identity::{Authority, CertificateRole, ClusterKeys, Validity};
use veil_env::{
    Entropy,
    disk::Folder,
    network::{Network, Tcp},
    system_clock,
};
use veil_node::{Environment, Node, NodeConfig, RaftConfig, SealingConfig, SharedKeys, TlsFiles};
use veil_types::Member;
use veil_wire::tls::{AuthorityCertificate, Certificate, NodeTls, Tls, Trust};

use super::harness::DISK_TIMEOUT;

const ANY: &str = "127.0.0.1:0";

/// A node and its certificate files.
pub struct Secured {
    pub node: Node,
    pub tls: NodeTls,
    pub files: TlsFiles,
    pub told: Arc<Notify>,
    _folder: tempfile::TempDir,
}

pub fn issue(authority: &Authority, id: u64, files: &TlsFiles) {
    let validity = Validity { from: SystemTime::now(), length: Duration::from_secs(3600) };
    let entropy = Entropy::from_system();
    let issued = entropy.draw(|random| authority.issue(CertificateRole::Node(id), random, validity)).unwrap();
    fs::write(&files.key, issued.key).unwrap();
    fs::write(&files.certificate, issued.certificate).unwrap();
}

impl Secured {
    /// Starts a node on free ports. The last node to start founds the cluster, with the others as members.
    pub async fn start(id: u64, authority: &Authority, others: &[Member], bootstrap: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        let files = TlsFiles { certificate: at("node.pem"), key: at("node.key"), authority: at("ca.pem") };
        fs::write(&files.authority, authority.to_pem().certificate).unwrap();
        issue(authority, id, &files);
        let own = Member { id, client: ANY.to_owned(), cluster: ANY.to_owned() };
        let members = if bootstrap { [std::slice::from_ref(&own), others].concat() } else { Vec::new() };
        let config = NodeConfig {
            data: at("data"),
            bootstrap,
            tls: Some(files.clone()),
            members,
            // A long lease, for busy machines: here, Raft shares its threads with the attackers.
            raft: RaftConfig {
                lease: Duration::from_millis(500),
                disk_timeout: DISK_TIMEOUT,
                ..RaftConfig::default()
            },
            sealing: SealingConfig { threads: 1, queue: 8, ..SealingConfig::default() },
            ..NodeConfig::of(&own)
        };
        let tls = files.load().unwrap();
        let tcp: Arc<dyn Network> = Arc::new(Tcp::default());
        let environment = Environment {
            cluster: Arc::new(Tls::cluster(tcp.clone(), &tls).unwrap()),
            clients: Arc::new(Tls::clients(tcp.clone(), &tls).unwrap()),
            http: tcp,
            disk: Arc::new(Folder::create(&config.data).unwrap()),
            clock: system_clock(),
            entropy: Arc::new(Entropy::from_seed(id)),
            keys: SharedKeys::new(ClusterKeys::from_secret([7; 32])),
            raft_runtime: tokio::runtime::Handle::current(),
        };
        let told = Arc::new(Notify::new());
        tokio::spawn(files.clone().keep_up(tls.clone(), told.clone()));
        let node = Node::start(config, environment).await.unwrap();
        Self { node, tls, files, told, _folder: folder }
    }
}

/// Starts a cluster of three nodes.
pub async fn three(authority: &Authority) -> Vec<Secured> {
    let mut nodes = Vec::new();
    for id in [3, 2, 1] {
        let others: Vec<_> = nodes.iter().map(|secured: &Secured| secured.node.member().clone()).collect();
        nodes.push(Secured::start(id, authority, &others, id == 1).await);
    }
    nodes
}

/// A new certificate authority.
pub fn authority() -> Authority {
    let entropy = Entropy::from_system();
    entropy.draw(|random| Authority::generate(random, SystemTime::now())).unwrap()
}

/// A network with a certificate for `role`, or with none.
pub fn network(authority: &Authority, role: Option<CertificateRole>) -> Arc<dyn Network> {
    network_over(Arc::new(Tcp::default()), authority, role)
}

/// The same, with TLS over the connections of `tcp`.
pub fn network_over(
    tcp: Arc<dyn Network>,
    authority: &Authority,
    role: Option<CertificateRole>,
) -> Arc<dyn Network> {
    let trusted = AuthorityCertificate::from_pem(authority.to_pem().certificate.as_bytes()).unwrap();
    let shown = role.map(|role| {
        let validity = Validity { from: SystemTime::now(), length: Duration::from_secs(3600) };
        let issued = Entropy::from_system().draw(|random| authority.issue(role, random, validity)).unwrap();
        Certificate::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).unwrap()
    });
    Arc::new(Tls::client(tcp, Trust::Authority(trusted), shown).unwrap())
}

/// A client without a certificate.
pub fn client(authority: &Authority, nodes: &[Secured]) -> Client {
    client_over(network(authority, None), nodes)
}

/// A client with an operator's certificate.
pub fn operator(authority: &Authority, nodes: &[Secured]) -> Client {
    client_over(network(authority, Some(CertificateRole::Operator)), nodes)
}

fn client_over(network: Arc<dyn Network>, nodes: &[Secured]) -> Client {
    let addresses = nodes.iter().map(|secured| secured.node.member().client.clone()).collect();
    Client::new(network, addresses, 1).unwrap()
}
