//! A server of the cluster. It holds the directory, seals images, and answers clients and other nodes.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod clock;
mod cluster_version;
mod coordinator;
mod environment;
pub(crate) mod failure;
mod first_policy;
pub(crate) mod forward;
mod founding;
pub mod http;
mod inventories;
mod keys;
mod limits;
mod liveness;
mod log;
mod mailboxes;
#[cfg(test)]
mod memory_log;
mod metrics;
mod placement;
pub(crate) mod pool;
mod presence;
mod process;
mod rewrap;
mod sealing;
mod service;
mod version_text;

use std::{sync::Arc, time::Duration};

use futures_util::{FutureExt as _, future::BoxFuture};
use tokio::{runtime::Handle, task::JoinHandle};

use self::{coordinator::health, limits::quotas};

pub use self::{
    environment::Environment,
    founding::{LISTENING, record_founding, record_founding_beside},
    keys::{KeysRefused, SharedKeys},
    process::{ProcessError, run},
    version_text::version_text,
};
pub use veil_config::{
    CONFIG_FORMAT, ConfigError, CoordinatorConfig, ExperimentConfig, LimitsConfig, Listen, NodeConfig,
    RaftConfig, Route, SealingConfig, TlsFileError, TlsFiles,
};
use veil_consensus::{
    DiskId, ReplicatedLog,
    raft::{StartError, Tally},
};
use veil_crypto::identity::{ClusterKeys, KeyNumber};
use veil_election::{Coordination, Strategy};
use veil_env::executor;
use veil_types::Member;
use veil_wire::{
    connections::Connections,
    frame::Link,
    limits::Limits,
    links::Links,
    server::{serve_among, serve_on},
};

use self::{
    cluster_version::ClusterVersion,
    coordinator::{
        Coordinator, Elections,
        cluster_port::{ClusterPort, CoordinatorLinks},
        health::Health,
        tasks::Tasks,
    },
    forward::Forwarder,
    founding::Founding,
    http::{Hosts, Pages},
    liveness::Liveness,
    log::Log,
    metrics::Metrics,
    pool::Pool,
    service::{ClientService, Parts, in_flight::InFlight},
};

/// How long a node that is stopping may take to answer the requests in flight.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for the last answers to be sent.
const FAREWELL: Duration = Duration::from_millis(5);

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The node cannot listen on an address.
    #[error("cannot listen on {address} for {whom}: {}", in_words(source))]
    Listen {
        /// The address in the configuration.
        address: String,
        /// Who would connect there.
        whom: &'static str,
        /// The system's error.
        source: std::io::Error,
    },
    /// Raft does not start.
    #[error(transparent)]
    Raft(#[from] StartError),
    /// The node could not open the images.
    #[error(
        "key-encryption key {0} is in use, and cluster.key lacks it or has another cluster's: copy the file from another \
         node or from a backup. If the key was dropped while this node was down, start the other nodes first"
    )]
    KeyMissing(KeyNumber),
    /// The system does not start the sealing threads.
    #[error("cannot start the sealing threads: {0}")]
    Threads(std::io::Error),
}

/// Explains why the node cannot listen on an address.
fn in_words(error: &std::io::Error) -> String {
    use std::io::ErrorKind;
    match error.kind() {
        ErrorKind::AddrInUse => "another program or node is already listening there".to_owned(),
        ErrorKind::AddrNotAvailable => "this machine does not have this address".to_owned(),
        ErrorKind::PermissionDenied => error.get_ref().map_or_else(
            || "the system does not allow it: ports below 1024 are reserved for root".to_owned(),
            ToString::to_string,
        ),
        _ => error.to_string(),
    }
}

/// A running node. Dropping it ends it abruptly; [`stop`](Self::stop) shuts it down in an orderly way.
pub struct Node {
    member: Member,
    http: Option<String>,
    consensus: Arc<dyn ReplicatedLog>,
    coordinator: Coordinator,
    keys: SharedKeys,
    in_flight: Arc<InFlight>,
    tasks: Vec<JoinHandle<()>>,
}

impl Node {
    /// Starts a node on the current runtime, and its Raft on the environment's runtime for it.
    ///
    /// # Errors
    /// If the configuration is invalid, an address or the data folder cannot be used, or a thread does not
    /// start.
    pub fn start(
        config: NodeConfig,
        environment: Environment,
    ) -> BoxFuture<'static, Result<Self, NodeError>> {
        Self::start_held(config, environment, None)
    }

    /// Like [`start`](Self::start). While this node is a member, the cluster version does not rise above `held_at`.
    ///
    /// # Errors
    /// Those of [`start`](Self::start).
    pub fn start_held(
        config: NodeConfig,
        environment: Environment,
        held_at: Option<u16>,
    ) -> BoxFuture<'static, Result<Self, NodeError>> {
        // Boxed, so that nodes are compiled here, and not once more in every crate that starts one.
        Self::start_all(config, environment, held_at, Founding::After(Duration::ZERO), Vec::new()).boxed()
    }

    /// Clients are served on `client_runtimes`, if there are any.
    async fn start_all(
        config: NodeConfig,
        environment: Environment,
        held_at: Option<u16>,
        founding: Founding,
        client_runtimes: Vec<Handle>,
    ) -> Result<Self, NodeError> {
        config.check()?;
        let Environment {
            cluster: cluster_network,
            clients: client_network,
            http,
            disk,
            clock,
            entropy,
            keys,
            raft_runtime,
        } = environment;
        let failed = |address: &str, whom| {
            let address = address.to_owned();
            move |source| NodeError::Listen { address, whom, source }
        };
        let clients = client_network.listen(&config.listen.client).await;
        let clients = clients.map_err(failed(&config.listen.client, "clients"))?;
        let http = match &config.listen.http {
            Some(address) => Some(http.listen(address).await.map_err(failed(address, "HTTP"))?),
            None => None,
        };
        let listener = cluster_network.listen(&config.listen.cluster).await;
        let listener = listener.map_err(failed(&config.listen.cluster, "other nodes"))?;
        let member =
            Member { id: config.id, client: clients.local_address(), cluster: listener.local_address() };
        let other_nodes = cluster_network.clone();
        let fresh = DiskId::new(clock(), entropy.bits());
        let metrics = Arc::new(Metrics::new());
        let tally: Arc<dyn Tally> = match config.coordinator.strategy {
            Strategy::Raft => Arc::new(metrics.elections.clone()),
            // The leader is then not elected as the coordinator.
            _ => Arc::new(()),
        };
        let log = Log::open(&config, disk, cluster_network, fresh, clock, &raft_runtime, tally).await?;
        let consensus = log.replicated();
        let mut tasks = Vec::new();
        let pool = Pool::start(config.sealing.threads, config.sealing.queue).map_err(NodeError::Threads)?;
        let pool = Arc::new(pool);
        let of_clients = Connections::within(limits::of_clients(&config.limits));
        let health = Arc::new(Health::new(config.sealing.policy, pool.clone(), of_clients.clone()));
        let assigned = Arc::new(Tasks::new(config.id, consensus.clone(), health.clone(), entropy.clone()));
        let elections = match config.coordinator.strategy {
            Strategy::Raft => None,
            strategy => {
                let (log, links) = (consensus.clone(), CoordinatorLinks::new(other_nodes));
                let (health, assigned, metrics) = (health.clone(), assigned.clone(), metrics.clone());
                let (elections, inbox) =
                    Elections::new(config.id, &config.coordinator, log, links, health, assigned, metrics);
                let election = strategy.begin(config.id);
                tasks.push(executor::spawn(elections.clone().take_part(election, inbox)));
                Some(elections)
            }
        };
        let connections = Connections::within(Limits::of_nodes().within_open_files(limits::FILES_OF_NODES));
        // Connections are accepted and checked on this runtime, so that only nodes can reach the runtime of Raft.
        let port = Arc::new(ClusterPort { log: Arc::new(log.clone()), coordinator: elections.clone() });
        tasks.push(executor::spawn(serve_on(
            raft_runtime.clone(),
            listener,
            Link::Cluster,
            port,
            connections,
        )));

        tasks.push(executor::spawn(metrics::count_leaders(consensus.leadership(), metrics.clone())));
        let (disk, alarms, stages) = (log.disk(), log.alarms().clone(), log.stages().clone());
        tasks.push(raft_runtime.spawn(log.take_part(config.founding_members(&member), founding)));
        // A database is only read now.
        if let Some(number) = keys::lacking_at_start(&*consensus, &keys.get(), config.store.is_some()).await {
            end(&mut tasks).await;
            consensus.stop().await;
            return Err(NodeError::KeyMissing(number));
        }

        let liveness = Arc::new(Liveness::new(config.id, consensus.clone(), config.raft.lease));
        tasks.push(executor::spawn(liveness.clone().watch(alarms.clone())));
        tasks.push(executor::spawn(clock::watch(consensus.clone(), alarms.clone())));
        tasks.push(executor::spawn(quotas::watch(consensus.clone(), alarms.clone())));
        tasks.push(executor::spawn(keys::watch(consensus.clone(), alarms.clone(), keys.clone())));
        tasks.push(executor::spawn(health::sample_own(config.id, health.clone())));
        let status_links = Arc::new(Links::new(client_network.clone(), Link::Client, 1));
        tasks.push(executor::spawn(health::ask_others(
            config.id,
            health.clone(),
            consensus.clone(),
            status_links.clone(),
        )));
        tasks.push(executor::spawn(placement::watch(config.id, consensus.clone(), status_links.clone())));
        if let Some(quotas) = config.quotas.filter(|_| config.bootstrap) {
            let forwarder = Forwarder { consensus: consensus.clone() };
            tasks.push(executor::spawn(quotas::found(forwarder, entropy.clone(), quotas)));
        }
        let coordinator = Coordinator::new(config.id, &*consensus, assigned, elections);
        tasks.push(executor::spawn(coordinator.clone().tend_tasks(status_links.clone())));
        let version = Arc::new(ClusterVersion::new(
            config.id,
            held_at,
            consensus.clone(),
            status_links.clone(),
            config.is_beyond_loopback(),
        ));
        tasks.push(executor::spawn(version.clone().keep_raising(entropy.clone())));
        let parts = Parts {
            id: config.id,
            disk,
            consensus: consensus.clone(),
            coordinator: coordinator.clone(),
            alarms,
            stages,
            keys: keys.clone(),
            entropy,
            pool,
            health,
            metrics: metrics.clone(),
            network: client_network,
            nodes: status_links,
            version,
        };
        let service = Arc::new(ClientService::new(parts, &config.sealing, &config.limits));
        let in_flight = service.in_flight.clone();
        let serving =
            serve_among(client_runtimes, clients, Link::Client, service.clone(), of_clients.clone());
        tasks.push(executor::spawn(serving));
        let address = http.as_ref().map(|listener| listener.local_address());
        if let Some(listener) = http {
            let pages = Arc::new(Pages { service, metrics, liveness, clients: of_clients });
            let answer = move |method, path| pages.clone().answer(method, path);
            tasks.push(executor::spawn(http::serve(listener, Hosts::new(config.http_hosts()), answer)));
        }
        Ok(Self { member, http: address, consensus, coordinator, keys, in_flight, tasks })
    }

    /// The node's number and the addresses at which it listens.
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// The address at which it serves HTTP, if it does.
    pub fn http(&self) -> Option<&str> {
        self.http.as_deref()
    }

    /// Who coordinates, as far as this node knows.
    pub fn coordination(&self) -> Coordination {
        self.coordinator.coordination()
    }

    /// Replaces the key-encryption keys, and returns whether that changed anything.
    ///
    /// # Errors
    /// If the new keys are not acceptable. The node then keeps its keys.
    pub fn take_keys(&self, keys: ClusterKeys) -> Result<bool, KeysRefused> {
        let directory = self.consensus.directory().clone();
        self.keys.replace(keys, |number| directory.is_wrapped_under(number))
    }

    /// Waits until the node can no longer be a member of the cluster, for instance because its disk failed,
    /// and returns the reason.
    pub async fn failed(&self) -> String {
        self.consensus.failed().await
    }

    /// Transfers the leadership, answers the requests in flight, closes all connections, and stops Raft.
    pub async fn stop(mut self) {
        // This comes first, so that requests that wait for a commit get it from the next leader.
        self.consensus.hand_over().await;
        let unanswered = self.in_flight.end(ANSWER_TIMEOUT).await;
        if unanswered > 0 {
            tracing::warn!(unanswered, "stopping with requests still in flight");
        }
        tokio::time::sleep(FAREWELL).await;
        end(&mut self.tasks).await;
        self.consensus.stop().await;
    }
}

/// Aborts tasks, and waits until their ports and other resources are released.
async fn end(tasks: &mut Vec<JoinHandle<()>>) {
    tasks.iter().for_each(JoinHandle::abort);
    for task in tasks.drain(..) {
        // The error only says that the task was aborted.
        let _ = task.await;
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}
