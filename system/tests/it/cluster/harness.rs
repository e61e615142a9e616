//! A cluster inside this process, with its disks and in-memory network.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, Ordering},
    },
    time::Duration,
};

use tokio::{task::JoinHandle, time::Instant};
use veil_client::{Client, ClientError, Credential, NewSession};
use veil_crypto::identity::{ClusterKeys, KeyPair};
use veil_directory::{CLUSTER_VERSIONS, Quotas};
use veil_env::{
    Entropy, UnixClock,
    disk::{Disk, Folder, SlowDisk},
    executor,
    network::Pipes,
    system_clock,
};
use veil_node::{
    CoordinatorConfig, Environment, Node, NodeConfig, NodeError, RaftConfig, SealingConfig, SharedKeys,
};
use veil_types::{Member, UserName};
use veil_wire::alarm::Alarm;

use super::wires::Wires;

/// Time limit for a question to a single node.
pub const TIMEOUT: Duration = Duration::from_secs(5);

/// No disk hangs in these tests. With the default, a stall of the machine during a write would move the
/// leadership.
pub const DISK_TIMEOUT: Duration = Duration::from_secs(600);

/// How long a sync takes on the simulated clock. If it took no time, a test that writes all the time would stop that clock.
const SIMULATED_SYNC: Duration = Duration::from_millis(5);
/// The same for the network, and a test that reads all the time.
const SIMULATED_ROUND_TRIP: Duration = Duration::from_millis(2);

/// For tests that need one leader throughout: a busy machine causes no election.
pub fn steady() -> RaftConfig {
    RaftConfig { lease: Duration::from_secs(5), ..RaftConfig::default() }
}

pub struct Cluster {
    pub network: Pipes,
    /// The connections between nodes.
    pub wires: Wires,
    pub nodes: BTreeMap<u64, Node>,
    /// All nodes that ever existed, members or not.
    pub members: BTreeMap<u64, Member>,
    founders: Vec<Member>,
    pub keys: ClusterKeys,
    /// The cluster keys of each running node.
    pub shared: BTreeMap<u64, SharedKeys>,
    raft: RaftConfig,
    /// The configuration of nodes that are started from now on.
    pub sealing: SealingConfig,
    coordinator: CoordinatorConfig,
    /// The quotas in the founder's configuration.
    quotas: Option<Quotas>,
    /// How far each node's clock is ahead, milliseconds.
    clocks: BTreeMap<u64, Arc<AtomicI64>>,
    pub disks: BTreeMap<u64, tempfile::TempDir>,
    /// The cluster version at which each node holds the cluster when it is started.
    pub holds: BTreeMap<u64, u16>,
}

impl Cluster {
    /// Starts nodes `1..=size`. The first one founds the cluster.
    pub async fn start(size: u64, raft: RaftConfig) -> Self {
        Self::start_with(size, raft, None).await
    }

    pub async fn start_with(size: u64, raft: RaftConfig, quotas: Option<Quotas>) -> Self {
        Self::found(size, raft, quotas, CoordinatorConfig::default(), BTreeMap::new()).await
    }

    /// Starts nodes `1..=size`, of which some hold the cluster version back.
    pub async fn held(size: u64, raft: RaftConfig, holds: BTreeMap<u64, u16>) -> Self {
        Self::found(size, raft, None, CoordinatorConfig::default(), holds).await
    }

    /// Starts nodes `1..=size`, which elect a coordinator like this.
    pub async fn coordinated(size: u64, coordinator: CoordinatorConfig) -> Self {
        Self::found(size, RaftConfig::default(), None, coordinator, BTreeMap::new()).await
    }

    async fn found(
        size: u64,
        raft: RaftConfig,
        quotas: Option<Quotas>,
        coordinator: CoordinatorConfig,
        holds: BTreeMap<u64, u16>,
    ) -> Self {
        let founders: Vec<_> = (1..=size).map(member).collect();
        let network = Pipes::default();
        let mut cluster = Self {
            wires: Wires::new(network.clone()),
            network,
            nodes: BTreeMap::new(),
            members: BTreeMap::new(),
            founders,
            keys: Entropy::from_system().draw(ClusterKeys::generate),
            shared: BTreeMap::new(),
            raft,
            sealing: SealingConfig { threads: 1, queue: 8, ..SealingConfig::default() },
            coordinator,
            quotas,
            clocks: BTreeMap::new(),
            disks: BTreeMap::new(),
            holds,
        };
        if executor::is_simulated() {
            cluster.wires.set_round_trip(SIMULATED_ROUND_TRIP);
        }
        for id in 1..=size {
            cluster.start_node(id).await;
        }
        cluster
    }

    /// Starts a node from its existing folder.
    pub async fn start_node(&mut self, id: u64) {
        let folder = self.disks.entry(id).or_insert_with(|| tempfile::tempdir().unwrap());
        let disk = Folder::create(folder.path()).unwrap();
        self.start_node_on(id, Arc::new(disk)).await;
    }

    pub async fn start_node_on(&mut self, id: u64, disk: Arc<dyn Disk>) {
        self.try_start_node_on(id, disk).await.unwrap();
    }

    /// Starts a node from its existing folder, and returns the error if it does not start.
    pub async fn try_start_node(&mut self, id: u64) -> Result<(), NodeError> {
        let disk = Folder::create(self.disks[&id].path()).unwrap();
        self.try_start_node_on(id, Arc::new(disk)).await
    }

    async fn try_start_node_on(&mut self, id: u64, disk: Arc<dyn Disk>) -> Result<(), NodeError> {
        let disk =
            if executor::is_simulated() { Arc::new(SlowDisk::new(disk, SIMULATED_SYNC)) } else { disk };
        let member = self.members.entry(id).or_insert_with(|| member(id));
        let founder = self.founders.contains(member);
        let config = NodeConfig {
            bootstrap: id == 1,
            plain: true,
            members: if founder { self.founders.clone() } else { Vec::new() },
            raft: RaftConfig { disk_timeout: DISK_TIMEOUT, ..self.raft },
            sealing: self.sealing.clone(),
            coordinator: self.coordinator,
            quotas: self.quotas,
            ..NodeConfig::of(member)
        };
        let shared = SharedKeys::new(self.keys.clone());
        self.shared.insert(id, shared.clone());
        let environment = Environment {
            cluster: self.wires.of(id),
            clients: Arc::new(self.network.clone()),
            http: Arc::new(self.network.clone()),
            disk,
            clock: self.clock(id),
            entropy: Arc::new(Entropy::from_seed(id)),
            keys: shared,
            raft_runtime: tokio::runtime::Handle::current(),
        };
        self.nodes.insert(id, Node::start_held(config, environment, self.holds.get(&id).copied()).await?);
        Ok(())
    }

    /// A node's clock.
    fn clock(&mut self, id: u64) -> UnixClock {
        let ahead = self.clocks.entry(id).or_default().clone();
        let right = system_clock();
        Arc::new(move || right().saturating_add_signed(ahead.load(Ordering::SeqCst)))
    }

    /// Sets a node's clock ahead by this many milliseconds.
    pub fn set_clock(&mut self, id: u64, ahead_ms: i64) {
        self.clocks.entry(id).or_default().store(ahead_ms, Ordering::SeqCst);
    }

    pub async fn stop_node(&mut self, id: u64) {
        self.nodes.remove(&id).unwrap().stop().await;
    }

    /// Kills a node abruptly.
    pub fn crash_node(&mut self, id: u64) {
        drop(self.nodes.remove(&id).unwrap());
    }

    /// Starts a stopped node with an empty disk.
    pub async fn start_empty(&mut self, id: u64) {
        self.disks.remove(&id);
        self.start_node(id).await;
    }

    /// Starts a new node and adds it to the cluster.
    pub async fn grow(&mut self, client: &Client, id: u64) {
        self.start_node(id).await;
        client.operator().add_member(member(id)).deadline(soon()).await.unwrap();
    }

    /// A client with the addresses of the founding nodes.
    pub fn client(&self) -> Client {
        let addresses = self.founders.iter().map(|member| member.client.clone()).collect();
        Client::new(Arc::new(self.network.clone()), addresses, 1).unwrap()
    }

    /// Waits until two nodes are equal and have applied at least `index`.
    pub async fn wait_until_equal(&self, client: &Client, ids: [u64; 2], index: u64) {
        let address = |id: u64| &self.members[&id].client;
        loop {
            let (left, right) = tokio::join!(
                client.node(address(ids[0])).hash(TIMEOUT),
                client.node(address(ids[1])).hash(TIMEOUT)
            );
            match (left, right) {
                (Ok(left), Ok(right)) if left == right && left.0 >= index => return,
                _ => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
    }
}

/// Waits until a node has the newest cluster version. The entry that raises it is the last that nobody has asked for.
pub async fn until_risen(client: &Client, id: u64) {
    let risen = async {
        while client.node(&member(id).client).versions(TIMEOUT).await.unwrap().cluster
            < CLUSTER_VERSIONS.newest
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout_at(soon(), risen).await.unwrap();
}

/// The addresses of node `id`.
pub fn member(id: u64) -> Member {
    Member { id, client: format!("n{id}:client"), cluster: format!("n{id}:cluster") }
}

pub fn name(text: &str) -> UserName {
    text.parse().unwrap()
}

/// Registers a user.
pub async fn register(client: &Client, user: &str, deadline: Instant) -> Result<(), ClientError> {
    client.register(name(user), key(user).public(), None).deadline(deadline).await
}

/// Registers a user and logs them in. The returned client uses their session.
pub async fn join(client: &Client, user: &str) -> Client {
    register(client, user, soon()).await.unwrap();
    log_in(client, user).await
}

/// Logs in a registered user.
pub async fn log_in(client: &Client, user: &str) -> Client {
    let token = client.draw_token();
    let session = NewSession { token: token.clone(), device: "test".to_owned(), lifetime_ms: 3_600_000 };
    let credential = Credential::Key(key(user));
    client.log_in(name(user), &credential, &session).deadline(soon()).await.unwrap();
    client.in_session(token)
}

/// A user's key pair.
pub fn key(user: &str) -> KeyPair {
    KeyPair::from_seed(*blake3::hash(user.as_bytes()).as_bytes())
}

pub fn soon() -> Instant {
    Instant::now() + Duration::from_secs(20)
}

/// The text of a refusal. If an earlier attempt was not answered in time, the client reports the refusal as
/// the reason for an unknown outcome.
pub fn reason(error: ClientError) -> String {
    match error {
        ClientError::OutcomeUnknown { last, .. } => last,
        error => error.to_string(),
    }
}

/// Why a request is declined until its deadline, certainly without effect. A deadline that falls into an
/// attempt leaves the outcome unknown, so the request is then made again.
pub async fn timed_out(ask: impl AsyncFn() -> Result<(), ClientError>) -> String {
    let deadline = soon();
    loop {
        match ask().await {
            Err(ClientError::TimedOut { last, .. }) => return last,
            Err(ClientError::OutcomeUnknown { .. }) if Instant::now() < deadline => {}
            other => panic!("{other:?}"),
        }
    }
}

/// Registers users, and returns a log index by which all of them are applied.
pub async fn register_many(cluster: &Cluster, client: &Client, users: Range<u32>) -> u64 {
    for number in users {
        register(client, &format!("user-{number}"), soon()).await.unwrap();
    }
    let (_, leader) = client.leader().deadline(soon()).await.unwrap();
    assert!(cluster.nodes.contains_key(&leader.id));
    client.node(&leader.client).status(TIMEOUT).await.unwrap().applied
}

/// Waits until a node shows this alarm with its message; with `None`, until it shows no alarm. A slow
/// disk does not count, because that depends on the machine.
pub async fn alarmed(client: &Client, cluster: &Cluster, id: u64, alarm: Option<Alarm>) -> String {
    loop {
        let status = client.node(&cluster.members[&id].client).status(TIMEOUT).await.unwrap();
        match (alarm, status.alarms.iter().find(|active| Some(active.alarm) == alarm)) {
            (None, _) if status.alarms.iter().all(|active| active.alarm == Alarm::DiskSlow) => {
                return String::new();
            }
            (Some(_), Some(active)) => return active.reason.clone(),
            _ => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    }
}

/// The leader's id.
pub async fn leader(client: &Client) -> u64 {
    let mut leadership = client.leadership();
    let known = leadership.wait_for(|now| now.leader.is_some()).await.unwrap();
    known.leader.as_ref().unwrap().id
}

/// The ids of the voters.
pub async fn voters(client: &Client) -> Vec<u64> {
    let members = client.operator().members().deadline(soon()).await.unwrap();
    assert!(members.iter().all(|role| role.voter), "a learner is left: {members:?}");
    members.into_iter().map(|role| role.member.id).collect()
}

/// Registers users one after the other until stopped. No registration may fail.
pub struct Writer {
    stop: Arc<AtomicBool>,
    task: JoinHandle<Vec<UserName>>,
}

impl Writer {
    pub fn start(client: &Client) -> Self {
        Self::start_as(client, "written")
    }

    /// Registers users whose names start with `prefix`.
    pub fn start_as(client: &Client, prefix: &str) -> Self {
        let (stop, client, prefix) = (Arc::new(AtomicBool::new(false)), client.clone(), prefix.to_owned());
        let stopped = stop.clone();
        let task = tokio::spawn(async move {
            let mut acknowledged = Vec::new();
            while !stopped.load(Ordering::Relaxed) {
                let user = format!("{prefix}-{:06}", acknowledged.len());
                register(&client, &user, soon()).await.unwrap();
                acknowledged.push(name(&user));
            }
            acknowledged
        });
        Self { stop, task }
    }

    /// Stops, and returns all registered users.
    pub async fn finish(self) -> Vec<UserName> {
        self.stop.store(true, Ordering::Relaxed);
        let acknowledged = self.task.await.unwrap();
        assert!(!acknowledged.is_empty());
        acknowledged
    }
}
