//! A cluster on a single thread.

use std::{collections::BTreeMap, future::Future, sync::Arc, time::Duration};

use tokio::{
    runtime::{Builder, Handle},
    time::{Instant, sleep, timeout},
};
use veil_client::{self as client, Client};
use veil_crypto::identity::ClusterKeys;
use veil_env::{
    Entropy, UnixClock,
    disk::{Crash, Memory, SlowDisk},
    executor,
    network::Pipes,
};
use veil_node::{Environment, Node, NodeConfig, SealingConfig, SharedKeys};
use veil_types::Member;

/// Time limit for a request.
pub const TIMEOUT: Duration = Duration::from_secs(20);
/// How long each sync of a disk takes.
const SYNC: Duration = Duration::from_millis(2);
/// The time of day at the start of a simulation, milliseconds since the Unix epoch.
const START_MS: u64 = 1_700_000_000_000;

/// Runs a simulation to its end, which must come within a simulated minute.
pub fn simulate<T>(cluster: impl Future<Output = T>) -> T {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    executor::simulate(|| {
        runtime.block_on(async { timeout(Duration::from_secs(60), cluster).await.unwrap() })
    })
}

pub struct Cluster {
    seed: u64,
    began: Instant,
    network: Pipes,
    members: Vec<Member>,
    disks: BTreeMap<u64, Memory>,
    nodes: BTreeMap<u64, Node>,
}

impl Cluster {
    /// Starts nodes `1..=size`. The first one founds the cluster.
    pub async fn start(seed: u64, size: u64) -> Self {
        let member = |id| Member { id, client: format!("n{id}:client"), cluster: format!("n{id}:cluster") };
        let mut cluster = Self {
            seed,
            began: Instant::now(),
            network: Pipes::default(),
            members: (1..=size).map(member).collect(),
            disks: (1..=size).map(|id| (id, Memory::default())).collect(),
            nodes: BTreeMap::new(),
        };
        for id in 1..=size {
            cluster.start_node(id).await;
        }
        cluster
    }

    /// Starts a node from what its disk holds.
    pub async fn start_node(&mut self, id: u64) {
        let member = self.members.iter().find(|member| member.id == id).unwrap();
        let config = NodeConfig {
            bootstrap: id == 1,
            plain: true,
            members: self.members.clone(),
            sealing: SealingConfig { threads: 1, queue: 8, ..SealingConfig::default() },
            ..NodeConfig::of(member)
        };
        let environment = Environment {
            cluster: Arc::new(self.network.clone()),
            clients: Arc::new(self.network.clone()),
            http: Arc::new(self.network.clone()),
            disk: Arc::new(SlowDisk::new(Arc::new(self.disks[&id].clone()), SYNC)),
            clock: self.clock(),
            entropy: self.entropy(id),
            keys: SharedKeys::new(ClusterKeys::from_secret([9; 32])),
            raft_runtime: Handle::current(),
        };
        self.nodes.insert(id, Node::start(config, environment).await.unwrap());
    }

    /// Ends a node abruptly. Its disk loses what was not synced.
    pub fn kill(&mut self, id: u64) {
        drop(self.nodes.remove(&id).unwrap());
        let disk = &self.disks[&id];
        disk.crash(&Crash::Prefix(0));
        // Tasks of the node that have not ended yet cannot change the copy.
        self.disks.insert(id, disk.copy());
    }

    /// A client of all nodes.
    pub fn client(&self) -> Client {
        let environment = client::Environment {
            network: Arc::new(self.network.clone()),
            clock: self.clock(),
            entropy: self.entropy(0),
        };
        let nodes = self.members.iter().map(|member| member.client.clone()).collect();
        Client::new(environment, nodes, 1).unwrap()
    }

    fn clock(&self) -> UnixClock {
        let began = self.began;
        Arc::new(move || START_MS + began.elapsed().as_millis() as u64)
    }

    /// Random numbers for a node, or for the client, which is number 0.
    fn entropy(&self, of: u64) -> Arc<Entropy> {
        Arc::new(Entropy::from_seed(self.seed << 8 | of))
    }

    /// Prints the simulated time and the state of the cluster, and returns the leader's id.
    pub async fn print(&self, what: &str, client: &Client) -> u64 {
        let mut leadership = client.leadership();
        let known = leadership.wait_for(|known| known.leader.is_some()).await.unwrap().clone();
        let leader = known.leader.unwrap();
        let (applied, hash) = client.node(&leader.client).hash(TIMEOUT).await.unwrap();
        let hash = blake3::Hash::from_bytes(hash).to_hex();
        println!(
            "{what} after {:?}: node {} leads, entry {applied}, {hash}",
            self.began.elapsed(),
            leader.id
        );
        leader.id
    }

    /// Waits until all nodes hold the same directory.
    pub async fn wait_until_equal(&self, client: &Client) {
        loop {
            let mut hashes = Vec::new();
            for member in &self.members {
                hashes.push(client.node(&member.client).hash(TIMEOUT).await.ok());
            }
            if hashes.iter().all(|hash| hash.is_some() && *hash == hashes[0]) {
                return;
            }
            sleep(Duration::from_millis(10)).await;
        }
    }
}
