//! The system under test: all that a run knows of it, and the only place that tells one system from another.

mod store;
pub(crate) mod user_system;
mod veil;

use std::{collections::BTreeMap, future::ready, path::Path, sync::Arc};

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::{Cluster, access::NodeAccess};
use loadgen_record::{Readback, StageSample, problems::NodeProblem};
use loadgen_scenario::{Load, Scenario, System};
use loadgen_workload::systems::Polling;
use tokio::time::Instant;
use veil_client::ClientError;
use veil_env::network::Network;
use veil_types::NodeId;

use crate::{RunError, RunOptions, observe::Observer, rules::Rules};

/// The number of the node at each address.
pub(crate) type NodeIds = BTreeMap<String, NodeId>;

/// Starts the system of a scenario, or connects to an existing cluster, and waits until it is ready for load.
pub(crate) async fn start(options: &RunOptions, folder: &Path) -> Result<Box<dyn SystemUnderTest>, RunError> {
    let system: Box<dyn SystemUnderTest> = match &options.scenario.cluster.system {
        System::User(system) => Box::new(user_system::start(options, system, folder).await?),
        System::Veil(settings) => Box::new(veil::Veil::start(options, settings, folder).await?),
        System::BuiltIn(server) => Box::new(store::StoreSystem::start(options, *server, folder).await?),
    };
    if let Some(cluster) = &system.nodes().cluster {
        for ((from, to), round_trip) in options.scenario.cluster.distance.round_trips() {
            cluster.change_links(&[(from, to), (to, from)], &|shape| shape.distance = round_trip / 2).await?;
        }
    }
    system.set_up().await?;
    Ok(system)
}

/// A system whose nodes listen, and the requests that a run itself sends to it.
pub(crate) trait SystemUnderTest: Send + Sync {
    fn nodes(&self) -> &Nodes;

    /// Makes nodes that listen ready for load.
    fn set_up(&self) -> LocalBoxFuture<'_, Result<(), RunError>> {
        Box::pin(ready(Ok(())))
    }

    /// How long that has taken.
    fn set_up_time(&self) -> std::time::Duration {
        std::time::Duration::ZERO
    }

    /// The scenario, with what the start has found out about the system.
    fn for_generators(&self, scenario: Scenario) -> Scenario {
        scenario
    }

    /// The user's own rules and test commands.
    fn rules(&self) -> Option<&Rules> {
        None
    }

    /// How many users are registered before the load.
    fn users(&self, load: &Load) -> u32 {
        loadgen_workload::population(load)
    }

    /// Whether the executable of a generator has to supervise client programs.
    fn has_client_programs(&self) -> bool {
        false
    }

    /// Begins to observe the nodes. Times are relative to `start`.
    fn observe(&self, start: Instant) -> Result<Observer, ClientError>;

    /// Asks which node is at which address.
    fn ids(&self) -> LocalBoxFuture<'_, NodeIds> {
        Box::pin(ready(self.nodes().ids().unwrap_or_default()))
    }

    /// The final state of every node.
    fn read_back<'a>(&'a self, ids: &'a NodeIds) -> LocalBoxFuture<'a, Readback>;

    /// How long writes spent in each stage, if the system reports it.
    fn stages<'a>(&'a self, _: &'a NodeIds) -> LocalBoxFuture<'a, Vec<StageSample>> {
        Box::pin(ready(Vec::new()))
    }

    /// The nodes that were found not to be back, apart from those that the read-back names.
    fn problems(&self) -> Vec<NodeProblem> {
        Vec::new()
    }

    /// What has kept these requests from being answered, if that is the fault of the scenario.
    fn failure(&self) -> Option<String> {
        None
    }
}

/// The nodes of a system, and how clients reach them.
#[derive(Clone)]
pub(crate) struct Nodes {
    /// `None` for an existing cluster.
    pub(crate) cluster: Option<Arc<dyn Cluster>>,
    /// The servers of the database with their log, if the run has started them.
    pub(crate) database: Option<Arc<dyn Cluster>>,
    /// Where they serve clients.
    pub(crate) addresses: Vec<String>,
    pub(crate) access: NodeAccess,
    /// The network below TLS and routes.
    pub(crate) transport: Arc<dyn Network>,
}

impl Nodes {
    fn of(cluster: Arc<dyn Cluster>) -> Self {
        let addresses = cluster.members().iter().map(|member| member.client.clone()).collect();
        let (access, transport) = (cluster.access(), cluster.transport());
        Self { cluster: Some(cluster), database: None, addresses, access, transport }
    }

    /// `None` for an existing cluster.
    fn ids(&self) -> Option<NodeIds> {
        Some(
            self.cluster
                .as_ref()?
                .members()
                .iter()
                .map(|member| (member.client.clone(), member.id))
                .collect(),
        )
    }

    /// Follows the leader, if the driver can ask for it.
    fn observe(&self, start: Instant, polling: Polling) -> Observer {
        let observe = |cluster: &Arc<dyn Cluster>| {
            Some(Observer::polling(&cluster.states()?, cluster.members(), start, polling))
        };
        self.cluster.as_ref().and_then(observe).unwrap_or_else(Observer::without_leader)
    }
}
