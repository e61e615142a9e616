//! Veil as the system under test.

use std::{path::Path, sync::Arc, time::Duration};

use futures_util::future::LocalBoxFuture;
use loadgen_cluster::DriverError;
use loadgen_record::{Readback, StageSample};
use loadgen_scenario::{Distance, Scenario, Stage, VeilSettings};
use loadgen_veil::{StartOptions, settings};
use loadgen_workload::generator::{CONNECTIONS, wait_for_leader};
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_config::{RaftConfig, SealingConfig};
use veil_env::network::{Network, Tcp};

use super::{NodeIds, Nodes, SystemUnderTest};
use crate::{
    RunError, RunOptions,
    observe::Observer,
    readback, stages,
    start::{LogDatabase, driver_options, start_database, start_nodes},
};

/// How long a node of an existing cluster may take to report its number.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// The number of operations by which simulated nodes space their snapshots. If a link stays slow, every second seed spaces
/// them like real nodes: a node that is behind would otherwise always get a snapshot, and never a long log.
fn snapshot_spacing(scenario: &Scenario) -> u64 {
    let mut lasting = scenario.faults.iter().filter(|fault| fault.heal.is_none());
    let stays_slow = lasting.any(|fault| fault.kind.properties().limits_bandwidth);
    if stays_slow && scenario.seed % 2 == 1 {
        return u64::MAX;
    }
    scenario.load.stages.iter().map(Stage::operations).sum::<f64>() as u64
}

pub(super) struct Veil {
    network: Arc<dyn Network>,
    client: Client,
    nodes: Nodes,
    /// The nodes after these are workers: they start empty, and join without a vote.
    founders: usize,
    /// For each step of the set-up, and for convergence.
    timeout: Duration,
}

impl Veil {
    pub(super) async fn start(
        options: &RunOptions,
        veil: &VeilSettings,
        folder: &Path,
    ) -> Result<Self, RunError> {
        let RunOptions { scenario, program, retention, .. } = options;
        let wanted = &scenario.cluster;
        let nodes = if let Some(cluster) = options.cluster.clone() {
            Nodes::of(cluster)
        } else if let Some((addresses, access)) = options.nodes.clone() {
            if wanted.distance != Distance::default() || veil.programs.named().count() > 0 {
                let reason = "cluster.distance, program and upgrade_to need a cluster that the run starts: leave out --nodes";
                return Err(DriverError::new(reason).into());
            }
            Nodes { cluster: None, database: None, addresses, access, transport: Arc::new(Tcp::default()) }
        } else {
            let LogDatabase { address: store, servers: database } = start_database(options, folder).await?;
            let placing = driver_options(options, folder);
            let starting = StartOptions {
                nodes: wanted.size(),
                founders: wanted.nodes,
                folder: folder.join("nodes"),
                program: program.clone(),
                raft: RaftConfig::default(),
                sealing: SealingConfig {
                    policy: settings::policy(veil.policy),
                    simulated_work: veil.simulated_work,
                    ..SealingConfig::default()
                },
                seed: scenario.seed,
                operations: snapshot_spacing(scenario),
                links: placing.links,
                tls: veil.tls,
                limits: wanted.limits,
                slow_disk: veil.slow_disk,
                coordinator: settings::coordinator(veil.coordinator),
                store,
                keep_data: retention.keeps(),
            };
            let cluster = start_nodes(options, placing, starting, veil.programs.clone()).await?;
            Nodes { database, ..Nodes::of(cluster) }
        };
        let network = nodes.access.over(nodes.transport.clone())?;
        let client = Client::new(network.clone(), nodes.addresses.clone(), CONNECTIONS)?;
        let nodes = Nodes { addresses: client.nodes().to_vec(), ..nodes };
        Ok(Self {
            network,
            client,
            nodes,
            founders: wanted.nodes as usize,
            timeout: scenario.load.settle_timeout(),
        })
    }
}

impl SystemUnderTest for Veil {
    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    fn set_up(&self) -> LocalBoxFuture<'_, Result<(), RunError>> {
        Box::pin(async move {
            wait_for_leader(&self.client, self.timeout).await?;
            for worker in self.nodes.cluster.iter().flat_map(|cluster| &cluster.members()[self.founders..]) {
                self.client
                    .operator()
                    .add_learner(worker.clone())
                    .deadline(Instant::now() + self.timeout)
                    .await?;
            }
            Ok(())
        })
    }

    fn observe(&self, start: Instant) -> Result<Observer, ClientError> {
        let members = self.nodes.cluster.as_ref().map_or(&[][..], |cluster| cluster.members());
        Observer::of_members(self.network.clone(), self.client.nodes(), members, start)
    }

    fn ids(&self) -> LocalBoxFuture<'_, NodeIds> {
        Box::pin(async move {
            if let Some(known) = self.nodes.ids() {
                return known;
            }
            let mut ids = NodeIds::new();
            for address in self.client.nodes() {
                if let Ok(status) = self.client.node(address).status(STATUS_TIMEOUT).await {
                    ids.insert(address.clone(), status.node);
                }
            }
            ids
        })
    }

    fn read_back<'a>(&'a self, ids: &'a NodeIds) -> LocalBoxFuture<'a, Readback> {
        Box::pin(readback::read_back(&self.client, ids, self.timeout))
    }

    fn stages<'a>(&'a self, ids: &'a NodeIds) -> LocalBoxFuture<'a, Vec<StageSample>> {
        Box::pin(stages::ask(&self.client, ids))
    }
}
