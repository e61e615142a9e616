//! The system under test: how a run starts it, and asks the built-in ones for their state.

use std::{future::ready, path::Path, sync::Arc, time::Duration};

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::{Cluster, DriverError, LinkNeeds, NodeStates, StartOptions, access::NodeAccess};
use loadgen_record::{Readback, StageSample};
use loadgen_scenario::{Distance, Scenario, Stage, Target};
use loadgen_workload::generator::{CONNECTIONS, wait_for_leader};
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_config::{RaftConfig, SealingConfig};
use veil_env::network::{Network, Tcp};
use veil_types::Member;

use crate::{
    RunError, RunOptions,
    custom::CustomSystem,
    manifest,
    observe::Observer,
    readback, stages,
    start::{LogDatabase, Started, SystemOptions, start_database, start_nodes, start_servers},
    under_test::{NodeIds, SystemUnderTest, client_addresses, member_ids},
};

/// How long a node may take to become a member.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);

/// A system that is ready for load.
pub(crate) struct Running {
    pub(crate) system: Box<dyn SystemUnderTest>,
    /// `None` for an existing cluster.
    pub(crate) cluster: Option<Arc<dyn Cluster>>,
    /// The servers of the database with the log, if the run has started them.
    pub(crate) database: Option<Arc<dyn Cluster>>,
    pub(crate) access: NodeAccess,
    /// The network below TLS and routes.
    pub(crate) transport: Arc<dyn Network>,
}

/// Starts the system of a scenario, or connects to an existing cluster.
pub(crate) async fn start(options: &RunOptions, folder: &Path) -> Result<Running, RunError> {
    let RunOptions { scenario, program, keep_data, .. } = options;
    let links = link_needs(scenario);
    let (cluster, system): (_, Box<dyn SystemUnderTest>) = if let Some(custom) = &scenario.cluster.custom {
        let system = CustomSystem::start(options, custom, folder, links).await?;
        system.set_up(&mut |_| {}).await?;
        (system.cluster.clone(), Box::new(system))
    } else {
        let external = start_servers(SystemOptions {
            system: scenario.cluster.system,
            nodes: scenario.cluster.nodes,
            links,
            seed: scenario.seed,
            folder: folder.join("nodes"),
            program: program.clone(),
            keep_data: *keep_data,
        });
        let Some(started) = external.await? else { return Veil::start(options, folder, links).await };
        (started.cluster.clone(), Box::new(started))
    };
    move_apart(&*cluster, &scenario.cluster.distance).await?;
    Ok(Running {
        system,
        access: cluster.access(),
        transport: cluster.transport(),
        cluster: Some(cluster),
        database: None,
    })
}

/// What faults and distances will do to the links of the nodes.
pub(crate) fn link_needs(scenario: &Scenario) -> LinkNeeds {
    let links = scenario.link_needs(|target| !matches!(target, Target::Peer | Target::Database(_)));
    if scenario.cluster.distance.round_trips().next().is_some() {
        links.max(LinkNeeds::Shapes)
    } else {
        links
    }
}

/// Delays each direction of each link by half of its round trip.
async fn move_apart(cluster: &dyn Cluster, distance: &Distance) -> Result<(), DriverError> {
    for ((from, to), round_trip) in distance.round_trips() {
        cluster.change_links(&[(from, to), (to, from)], &|shape| shape.distance = round_trip / 2).await?;
    }
    Ok(())
}

impl SystemUnderTest for Started {
    fn addresses(&self) -> Vec<String> {
        client_addresses(&*self.cluster)
    }

    fn observe(&self, start: Instant) -> Result<Observer, ClientError> {
        let states: Arc<dyn NodeStates> = self.store.clone();
        Ok(Observer::of_states(&states, self.cluster.members(), start))
    }

    fn ids(&self) -> LocalBoxFuture<'_, NodeIds> {
        Box::pin(ready(member_ids(&*self.cluster)))
    }

    fn read_back<'a>(&'a self, _: &'a NodeIds) -> LocalBoxFuture<'a, Readback> {
        Box::pin(readback::read_back_store(&*self.store, self.cluster.members()))
    }
}

/// A cluster of Veil.
struct Veil {
    network: Arc<dyn Network>,
    client: Client,
    /// `None` for an existing cluster.
    cluster: Option<Arc<dyn Cluster>>,
}

impl Veil {
    /// Starts the nodes unless they exist, and waits for a leader.
    async fn start(options: &RunOptions, folder: &Path, links: LinkNeeds) -> Result<Running, RunError> {
        let RunOptions { scenario, nodes, program, keep_data, .. } = options;
        let count = scenario.cluster.nodes;
        let (cluster, database, addresses, access) = match nodes.clone() {
            Some(_)
                if scenario.cluster.distance != Distance::default()
                    || scenario.cluster.programs.named().count() > 0 =>
            {
                let reason = "cluster.distance, program and upgrade_to need a cluster that the run starts: leave out --nodes";
                return Err(DriverError::new(reason).into());
            }
            Some((addresses, access)) => (None, None, addresses, access),
            None => {
                let LogDatabase { address: store, servers } = start_database(options, folder).await?;
                let options = StartOptions {
                    nodes: count + scenario.cluster.workers,
                    founders: count,
                    folder: folder.join("nodes"),
                    program: program.clone(),
                    raft: RaftConfig::default(),
                    sealing: SealingConfig {
                        policy: scenario.cluster.policy,
                        simulated_work: scenario.cluster.simulated_work,
                        ..SealingConfig::default()
                    },
                    seed: scenario.seed,
                    operations: scenario.load.stages.iter().map(Stage::operations).sum::<f64>() as u64,
                    links,
                    tls: scenario.cluster.tls,
                    limits: scenario.cluster.limits,
                    slow_disk: scenario.cluster.slow_disk,
                    coordinator: scenario.cluster.coordinator,
                    store,
                    keep_data: *keep_data,
                };
                let (driver, programs) = (scenario.cluster.driver, scenario.cluster.programs.clone());
                let cluster = start_nodes(driver, &scenario.cluster.hosts, options, programs).await?;
                move_apart(&*cluster, &scenario.cluster.distance).await?;
                (Some(cluster.clone()), servers, client_addresses(&*cluster), cluster.access())
            }
        };
        let transport: Arc<dyn Network> = match &cluster {
            Some(cluster) => cluster.transport(),
            None => Arc::new(Tcp::default()),
        };
        let network = access.over(transport.clone())?;
        let client = Client::new(network.clone(), addresses, CONNECTIONS)?;
        wait_for_leader(&client).await?;
        if let Some(cluster) = &cluster {
            add_workers(&client, &cluster.members()[count as usize..]).await?;
        }
        let system = Box::new(Self { network, client, cluster: cluster.clone() });
        Ok(Running { system, cluster, database, access, transport })
    }
}

impl SystemUnderTest for Veil {
    fn addresses(&self) -> Vec<String> {
        self.client.nodes().to_vec()
    }

    fn observe(&self, start: Instant) -> Result<Observer, ClientError> {
        Observer::begin(self.network.clone(), self.client.nodes(), start)
    }

    fn ids(&self) -> LocalBoxFuture<'_, NodeIds> {
        Box::pin(manifest::node_ids(&self.client, self.cluster.as_deref()))
    }

    fn read_back<'a>(&'a self, ids: &'a NodeIds) -> LocalBoxFuture<'a, Readback> {
        Box::pin(readback::read_back(&self.client, ids))
    }

    fn stages<'a>(&'a self, ids: &'a NodeIds) -> LocalBoxFuture<'a, Vec<StageSample>> {
        Box::pin(stages::ask(&self.client, ids))
    }
}

/// Adds nodes that were started empty as members without a vote.
async fn add_workers(client: &Client, workers: &[Member]) -> Result<(), RunError> {
    for worker in workers {
        client.operator().add_learner(worker.clone()).deadline(Instant::now() + JOIN_TIMEOUT).await?;
    }
    Ok(())
}
