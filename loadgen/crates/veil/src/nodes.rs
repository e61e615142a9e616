//! Veil's own nodes.

use std::{net::SocketAddr, path::Path, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    DriverError, NodePrograms, Operator,
    access::NodeAccess,
    link::Shape,
    spec::{Blueprint, Incarnation, Layout, NodeSpec, Placement, Ready, Routing, Runtime},
};
use loadgen_drivers::{Processes, routes::PROBE_TIMEOUT};
use tokio::time::Instant;
use veil_config::NodeConfig;
use veil_consensus::raft::{ClusterAnswer, ClusterRequest};
use veil_env::network::Network;
use veil_types::{Member, NodeId};
use veil_wire::{connection::Connection, frame::Link};

use crate::{
    credentials::Credentials,
    database::RunDatabase,
    key::ClusterKey,
    membership::VeilOperator,
    node_log,
    settings::{StartOptions, driver_options, everybody_may_register, experiment, founding},
};

const CONFIG: &str = "node.toml";
/// The HTTP port of a container with an address of its own.
const HTTP_PORT: u16 = 7301;

/// A Veil cluster with its keys.
#[derive(Debug)]
pub struct VeilNodes {
    options: StartOptions,
    programs: NodePrograms,
    credentials: Credentials,
    /// The database with the log, if the nodes use one.
    database: Option<RunDatabase>,
}

impl VeilNodes {
    /// Generates the keys, and prepares the database if there is one.
    ///
    /// # Errors
    /// If the keys cannot be written, or the database cannot be used.
    pub async fn new(options: &StartOptions, programs: NodePrograms) -> Result<Self, DriverError> {
        let ids = 1..=NodeId::from(options.nodes);
        let credentials = Credentials::create(&options.folder, ids, options.tls, options.keep_data)?;
        let database = match &options.store {
            Some(store) => Some(RunDatabase::prepare(store, &options.folder).await?),
            None => None,
        };
        Ok(Self { options: options.clone(), programs, credentials, database })
    }

    /// Starts the nodes as processes of the run's executable, and waits until they listen.
    ///
    /// # Errors
    /// If a node does not start. All nodes that were started are then killed.
    pub async fn start_processes(options: StartOptions) -> Result<Processes, DriverError> {
        let nodes = Self::new(&options, NodePrograms::default()).await?;
        Processes::start(driver_options(&options), Arc::new(nodes)).await
    }
}

impl Blueprint for VeilNodes {
    fn layout(&self) -> Layout {
        let ports = || vec![("client".to_owned(), 0), ("cluster".to_owned(), 0)];
        Layout {
            nodes: (1..=NodeId::from(self.options.nodes)).map(|id| (id, ports())).collect(),
            routing: Routing::Table,
            is_self_contained: true,
            ..Layout::default()
        }
    }

    fn node(
        &self,
        placements: &[Placement],
        index: usize,
        incarnation: Incarnation,
    ) -> Result<NodeSpec, DriverError> {
        let options = &self.options;
        let placement = &placements[index];
        let members: Vec<_> = placements.iter().map(|placement| self.member(placement)).collect();
        let is_process = placement.runtime == Runtime::Process;
        let mut config = NodeConfig {
            data: Path::new(&placement.data)
                .strip_prefix(&placement.dir)
                .unwrap_or(placement.data.as_ref())
                .into(),
            cluster_key: ClusterKey::from_node(),
            bootstrap: placement.id == 1 && !incarnation.is_replacement,
            shared_port: is_process,
            plain: !options.tls,
            tls: self.credentials.for_config(placement.id),
            store: self.database.as_ref().map(|database| database.address.clone()),
            members: founding(&members, options.founders, placement.id),
            routes: placement.routes.clone(),
            raft: options.raft.clone(),
            sealing: options.sealing.clone(),
            coordinator: options.coordinator,
            limits: everybody_may_register(),
            experiment: experiment(options.slow_disk, placement.id),
            ..NodeConfig::of(&members[index])
        };
        let http_port = (placement.runtime == Runtime::Container).then_some(HTTP_PORT);
        config.listen.http = http_port.map(|port| format!("0.0.0.0:{port}"));
        let mut secrets = Vec::new();
        if !is_process {
            // A container cannot see the folder of the keys, and gets copies of its own.
            let tls = config
                .tls
                .iter_mut()
                .flat_map(|tls| [&mut tls.certificate, &mut tls.key, &mut tls.authority]);
            for path in tls.chain([&mut config.cluster_key]) {
                *path = path.file_name().unwrap_or_default().into();
                secrets.push(self.credentials.cluster_key().with_file_name(&*path));
            }
        }
        let subcommand = if is_process { "child" } else { "node" };
        let program = self.programs.of(incarnation.stage, &options.program).to_string_lossy();
        let command =
            [&*program, subcommand, "--config", &format!("{}/{CONFIG}", placement.dir)].map(str::to_owned);
        Ok(NodeSpec {
            env: [(node_log::VARIABLE.to_owned(), node_log::filter())].into(),
            files: vec![(CONFIG.to_owned(), toml::to_string(&config).map_err(DriverError::new)?)],
            secrets,
            published: Vec::from_iter(http_port.into_iter().flat_map(|port| [placement.ports[0].1, port])),
            // So that the others can elect the founder at once.
            starts_last: config.bootstrap,
            ..NodeSpec::new(vec![command.into()], Ready::Output)
        })
    }

    fn member(&self, placement: &Placement) -> Member {
        let address = |port: usize| SocketAddr::new(placement.direct, placement.ports[port].1).to_string();
        Member { id: placement.id, client: address(0), cluster: address(1) }
    }

    fn access(&self, placements: &[Placement]) -> NodeAccess {
        let routes = placements.iter().flat_map(|placement| &placement.client_routes);
        let is_on_loopback = placements.iter().all(|placement| placement.direct.is_loopback());
        self.credentials.access(routes.map(|route| (route.to.clone(), route.via.clone())), is_on_loopback)
    }

    fn handshake(
        &self,
        network: Arc<dyn Network>,
        address: String,
        link: Shape,
    ) -> Option<BoxFuture<'_, Option<Duration>>> {
        let network = self.credentials.as_a_node(network);
        Some(Box::pin(async move { says_hello(&*network, &address, &link).await }))
    }

    fn operator(&self) -> Option<Arc<dyn Operator>> {
        Some(Arc::new(VeilOperator))
    }

    fn clean_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(database) = self.database.as_ref().filter(|_| !self.options.keep_data)
                && let Err(error) = database.remove().await
            {
                tracing::warn!(%error, "the database of this run was left behind");
            }
        })
    }
}

/// How long the node at this cluster address takes to say hello over `network`, along a link of this shape; `None` if
/// it does not.
pub(crate) async fn says_hello(network: &dyn Network, address: &str, link: &Shape) -> Option<Duration> {
    let began = Instant::now();
    let limit = PROBE_TIMEOUT + link.opening_delay();
    let opened = Connection::<ClusterRequest, ClusterAnswer>::open(network, address, Link::Cluster, limit);
    opened.await.is_ok().then(|| began.elapsed())
}
