//! Measures the load of this node, and collects the measurements of the others.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use rand::Rng as _;
use tokio::time::Instant;
use veil_consensus::ReplicatedLog;
use veil_election::balance::{HealthSample, PolicyName, Workers};
use veil_env::{
    Entropy,
    process::{Process, Usage},
};
use veil_types::NodeId;
use veil_wire::{
    client::{Answer, Asked, Reply, Request},
    connection::CallError,
    connections::Connections,
    links::Links,
};

use crate::pool::Pool;

/// The interval at which nodes measure themselves and ask each other.
const PERIOD: Duration = Duration::from_millis(250);
/// Time limit for an answer, in addition to a round trip. It is not longer than the interval, so that a silent node
/// delays the next round by no more than that round trip.
const TIMEOUT: Duration = PERIOD;

/// The latest measurements of this node and the others, and the policy that chooses a worker by them.
pub(crate) struct Health {
    started: Instant,
    pool: Arc<Pool>,
    clients: Connections,
    usage: Mutex<Usage>,
    workers: Mutex<Workers>,
    /// See [`delays`](Self::delays).
    delays: Mutex<BTreeMap<NodeId, Duration>>,
}

impl Health {
    /// Measures a node with this sealing pool and these connections of clients.
    pub(crate) fn new(policy: PolicyName, pool: Arc<Pool>, clients: Connections) -> Self {
        let workers = Mutex::new(Workers::new(policy));
        Self {
            started: Instant::now(),
            pool,
            clients,
            usage: Mutex::default(),
            workers,
            delays: Mutex::default(),
        }
    }

    /// The load of this node: the queue as it is now, and the latest measurement of the process.
    pub(crate) fn own(&self) -> HealthSample {
        let (active, queued, workers, latency_ms) = self.pool.load();
        let Usage { cpu_percent, memory_bytes, machine_cpu_percent, machine_memory_percent } =
            *self.usage.lock();
        HealthSample {
            cpu_percent,
            memory_bytes,
            active,
            queued,
            workers,
            latency_ms,
            machine_cpu_percent,
            machine_memory_percent,
            connections: self.clients.open() as u32,
        }
    }

    /// How long each member took to answer this node the last time, including the way there and back; zero for this node
    /// itself. Those that did not answer are missing.
    pub(crate) fn delays(&self) -> BTreeMap<NodeId, Duration> {
        self.delays.lock().clone()
    }

    /// How old the latest measurement of each node is.
    pub(crate) fn ages(&self) -> BTreeMap<NodeId, Duration> {
        self.workers.lock().ages(self.started.elapsed())
    }

    /// The worker for the next task. See [`Workers::assign`].
    pub(crate) fn assign(&self, avoid: &[NodeId], entropy: &Entropy) -> Option<NodeId> {
        let mut random = || entropy.draw(|rng| rng.next_u64());
        self.workers.lock().assign(avoid, self.started.elapsed(), &mut random)
    }

    /// Whether a node that could seal before is unreachable or silent now.
    pub(crate) fn is_lost(&self, node: NodeId) -> bool {
        self.workers.lock().is_lost(node, self.started.elapsed())
    }

    /// Stores the measurement of a node. It was taken this long after `self` was created, or later.
    pub(crate) fn report(&self, node: NodeId, sample: HealthSample, taken: Duration) {
        self.workers.lock().report(node, sample, taken);
    }
}

/// Measures this node periodically. Never returns.
pub(crate) async fn sample_own(id: NodeId, health: Arc<Health>) {
    let mut process = Process::this();
    let mut ticks = tokio::time::interval(PERIOD);
    loop {
        ticks.tick().await;
        *health.usage.lock() = process.usage();
        health.report(id, health.own(), health.started.elapsed());
    }
}

/// Asks all other members periodically. Never returns.
pub(crate) async fn ask_others(
    id: NodeId,
    health: Arc<Health>,
    consensus: Arc<dyn ReplicatedLog>,
    links: Arc<Links<Asked, Answer>>,
) {
    let mut ticks = tokio::time::interval(PERIOD);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        // Every second round keeps the samples fresh enough.
        if consensus.rests() {
            ticks.tick().await;
        }
        let others = consensus.members().into_iter().filter(|member| member.id != id);
        let round_trip = consensus.round_trip();
        health.workers.lock().set_round_trip(round_trip);
        let timeout = TIMEOUT + round_trip;
        let asking = others.map(|member| {
            let (links, health) = (&links, &health);
            async move {
                let asked = health.started.elapsed();
                let answer =
                    links.ask(&member.client, &Asked::unauthenticated(Request::Status), timeout).await;
                let took = answer.is_ok().then(|| health.started.elapsed() - asked);
                match answer {
                    // A node that knows no leader cannot record a sealed image, so it must not be chosen.
                    Ok(Ok(Reply::Status(status))) if status.leadership.leader.is_some() => {
                        health.report(member.id, status.health, asked);
                    }
                    Err(CallError::Connect { .. }) => health.workers.lock().lose(member.id),
                    _ => {}
                }
                (member.id, took)
            }
        });
        let answered = futures_util::future::join_all(asking).await.into_iter();
        let delays = answered.filter_map(|(node, took)| Some((node, took?)));
        *health.delays.lock() = delays.chain([(id, Duration::ZERO)]).collect();
    }
}
