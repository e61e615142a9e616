//! The `simulated` driver: all nodes run in this process, on a clock, a network and disks that are simulated. A seed
//! decides everything that is random, so that a run can be repeated.

mod clock;
mod control;
mod log;
mod machine;
mod network;
mod simulation;
mod socket;
mod storage;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use veil_config::{NodeConfig, SealingConfig};
use veil_crypto::identity::ClusterKeys;
use veil_env::{Entropy, disk::SimulatedFiles, network::Network, system_clock};
use veil_types::{Member, NodeId};

pub use self::simulation::{first_panic, in_simulation};
use crate::{
    membership::VeilOperator,
    settings::{StartOptions, everybody_may_register, founding},
};
use loadgen_cluster::{
    ClockControl, Cluster, Crash, Description, DiskControl, DriverError, MachineControl, NodeControl,
    Operator,
    access::NodeAccess,
    evidence::Observation,
    link::{Links, OUTSIDE, Quality},
};

use self::{
    clock::MachineClock,
    machine::Machine,
    network::{Adapter, PowerCuts},
    simulation::Simulation,
};

/// How long a sync of a disk takes on average.
const SYNC: Duration = Duration::from_millis(1);
/// Maximum random delay of data, which is then delivered in the next turn. With less than two turns, everything would
/// arrive in the turn after it was sent, and data on one connection could never overtake that on another.
const JITTER: Duration = Duration::from_millis(2);
const CLIENT_PORT: u16 = 7101;
const CLUSTER_PORT: u16 = 7201;

/// Nodes in a simulation. They end with that simulation.
#[derive(Debug)]
pub struct SimulatedCluster {
    simulation: Simulation,
    members: Vec<Member>,
    links: Links,
    power_cuts: PowerCuts,
    /// The network, as seen from outside the machines.
    network: Adapter,
    /// What faults have done. It is not kept in the machines, because reaching them takes simulated time.
    effects: Mutex<BTreeMap<NodeId, Vec<Observation>>>,
    _connecting: JoinSet<()>,
}

/// The address of a machine. It is a loopback address, because plain TCP is only allowed there.
fn host(machine: NodeId) -> String {
    format!("127.0.0.{}", machine + 1)
}

impl SimulatedCluster {
    /// Starts all nodes and waits until they listen.
    ///
    /// # Errors
    /// If this thread belongs to no simulation, or a node does not start.
    pub async fn start(options: StartOptions) -> Result<Self, DriverError> {
        let StartOptions {
            nodes: count,
            founders,
            folder,
            raft,
            sealing,
            seed,
            operations,
            slow_disk,
            coordinator,
            ..
        } = options;
        let simulation = Simulation::current()?;
        let member = |id: NodeId| Member {
            id,
            client: format!("{}:{CLIENT_PORT}", host(id)),
            cluster: format!("{}:{CLUSTER_PORT}", host(id)),
        };
        let members: Vec<Member> = (1..=NodeId::from(count)).map(member).collect();
        let machines: Vec<NodeId> = std::iter::once(OUTSIDE).chain(members.iter().map(|m| m.id)).collect();
        let links = Links::between(&machines).usually(Quality { jitter: JITTER, ..Quality::HARMLESS });
        let addresses = members.iter().flat_map(|m| [(m.client.clone(), m.id), (m.cluster.clone(), m.id)]);
        let (power_cuts, mut connecting) = (PowerCuts::default(), JoinSet::new());
        let owners = addresses.collect();
        let network = Adapter::outside(links.clone(), owners, power_cuts.clone(), seed, &mut connecting);
        let keys = Entropy::from_system().draw(ClusterKeys::generate);
        let (raft, segments) = storage::draw(raft, seed, operations);
        for member in &members {
            let config = NodeConfig {
                bootstrap: member.id == 1,
                plain: true,
                members: founding(&members, founders, member.id),
                raft: raft.clone(),
                // Not one thread per processor, because the same seed must give the same run on every machine.
                sealing: SealingConfig { threads: 1, ..sealing.clone() },
                coordinator,
                limits: everybody_may_register(),
                ..NodeConfig::of(member)
            };
            let slower = slow_disk.filter(|slow| NodeId::from(slow.node) == member.id).map(|slow| slow.sync);
            let machine = Machine {
                id: member.id,
                config,
                files: SimulatedFiles::new(seed.wrapping_add(member.id), SYNC + slower.unwrap_or_default()),
                segments,
                network: Arc::new(network.of(member.id)),
                keys: keys.clone(),
                clock: MachineClock::new(system_clock()),
                log: log::create(&folder, member.id, &simulation)?,
                process: None,
            };
            simulation.between_turns(move |machines| machines.push(machine)).await?;
        }
        let cluster = Self {
            simulation,
            members,
            links,
            power_cuts,
            network,
            effects: Mutex::default(),
            _connecting: connecting,
        };
        // The founder comes last, so that the other nodes can elect it at once.
        for member in cluster.members.iter().rev() {
            cluster.restart(member.id).await?;
        }
        Ok(cluster)
    }
}

impl Cluster for SimulatedCluster {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn take_effects(&self, node: NodeId) -> BoxFuture<'_, Vec<Observation>> {
        Box::pin(async move { self.effects.lock().remove(&node).unwrap_or_default() })
    }

    fn disks(&self) -> Option<&dyn DiskControl> {
        Some(self)
    }

    fn clocks(&self) -> Option<&dyn ClockControl> {
        Some(self)
    }

    fn machines(&self) -> Option<&dyn MachineControl> {
        Some(self)
    }

    fn access(&self) -> NodeAccess {
        NodeAccess::plain()
    }

    fn transport(&self) -> Arc<dyn Network> {
        Arc::new(self.network.clone())
    }

    fn operator(&self) -> Option<Arc<dyn Operator>> {
        Some(Arc::new(VeilOperator))
    }

    fn crash(&self) -> Option<Crash> {
        first_panic().map(|panic| Crash::new(None, "", panic))
    }

    fn describe(&self) -> Description {
        let links = "in memory, without TLS; nodes have a simulated clock and disk, and work takes no time";
        Description { links, cluster_bytes: Some(self.links.carried()), ..Description::default() }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let ending = self.simulation.between_turns(|machines| {
                machines.iter_mut().for_each(|machine| machine.process = None);
            });
            // If the simulation has ended, there are no nodes left.
            let _ = ending.await;
        })
    }
}
