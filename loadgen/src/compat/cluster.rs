//! Veil's own nodes as containers, and proxies between such nodes.

use std::{net::IpAddr, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    DiskControl, DriverError, DriverFuture, Host, NodePrograms, ProgramControl, ProgramStage, link::Links,
    spec::DriverOptions,
};
use loadgen_docker::{ContainerCluster, Origin};
use loadgen_drivers::routes::Routes;
use loadgen_veil::{StartOptions, VeilNodes, says_hello, settings::driver_options};
use veil_env::network::Network;
use veil_types::{Member, NodeId, settings::Route};

/// Nodes as containers. Dropping it removes them, their network and their volumes; logs are kept.
#[derive(Debug)]
pub struct DockerCluster(ContainerCluster);

impl DockerCluster {
    /// Checks whether a container engine answers.
    ///
    /// # Errors
    /// When no engine answers.
    pub async fn engine_answers() -> Result<(), DriverError> {
        loadgen_docker::ping().await
    }

    /// Creates image, network and containers, starts them and waits until the nodes listen. First, it removes the
    /// remains of crashed runs.
    ///
    /// # Errors
    /// If something cannot be created, or a node does not start. Everything that was created is then removed.
    pub async fn start(options: StartOptions) -> Result<Self, DriverError> {
        Self::start_with(options, NodePrograms::default()).await
    }

    /// Like [`start`](Self::start), with other executables for the nodes.
    ///
    /// # Errors
    /// Those of [`start`](Self::start).
    pub fn start_with(
        options: StartOptions,
        programs: NodePrograms,
    ) -> BoxFuture<'static, Result<Self, DriverError>> {
        Box::pin(Self::create(Vec::new(), options, programs))
    }

    /// Like [`start`](Self::start), but distributes the nodes evenly over these hosts.
    ///
    /// # Errors
    /// Those of [`start`](Self::start), or if an engine does not answer.
    pub fn start_on(hosts: &[Host], options: StartOptions) -> BoxFuture<'_, Result<Self, DriverError>> {
        Box::pin(async move {
            if hosts.is_empty() {
                return Err(DriverError::new("there are no hosts to place nodes on"));
            }
            Self::create(hosts.to_vec(), options, NodePrograms::default()).await
        })
    }

    async fn create(
        hosts: Vec<Host>,
        options: StartOptions,
        programs: NodePrograms,
    ) -> Result<Self, DriverError> {
        let options = StartOptions { store: None, ..options };
        let nodes = VeilNodes::new(&options, programs).await?;
        let options = DriverOptions { hosts, ..driver_options(&options) };
        ContainerCluster::start(options, Origin::Executable, Arc::new(nodes)).await.map(Self)
    }
}

loadgen_cluster::delegate_cluster!(DockerCluster, 0);

impl DiskControl for DockerCluster {
    fn fill(&self, node: NodeId) -> DriverFuture<'_> {
        self.0.fill(node)
    }

    fn free(&self, node: NodeId) -> DriverFuture<'_> {
        self.0.free(node)
    }
}

impl ProgramControl for DockerCluster {
    fn install(&self, node: NodeId, stage: ProgramStage) -> DriverFuture<'_> {
        self.0.install(node, stage)
    }
}

/// The routes of one cluster, and the proxies behind them.
#[derive(Debug)]
#[deprecated = "internal: drivers start their own proxies"]
pub struct Detours(Routes);

impl Detours {
    /// Starts proxies at the address `at`: between these nodes, and from outside to each of them.
    ///
    /// # Errors
    /// When no port is free.
    pub async fn around(members: &[Member], at: IpAddr, seed: u64) -> Result<Self, DriverError> {
        Routes::around(members, at, seed).await.map(Self)
    }

    /// The routes that a node must use.
    pub fn of(&self, from: NodeId) -> &[Route] {
        self.0.of(from)
    }

    #[doc(hidden)]
    #[deprecated = "use `of`"]
    pub fn routes(&self, from: NodeId) -> &[Route] {
        self.of(from)
    }

    /// The links, which faults change.
    pub fn links(&self) -> &Links {
        self.0.links()
    }

    /// How long it takes to connect from one node to another, until that node says hello; `None` if it fails.
    pub async fn comes_through(&self, network: &dyn Network, from: NodeId, to: NodeId) -> Option<Duration> {
        let address = self.0.cluster_port((from, to))?;
        says_hello(network, &address.to_string(), &self.links().shape((from, to))).await
    }
}
