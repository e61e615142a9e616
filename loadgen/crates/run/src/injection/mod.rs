//! Injects the faults of a scenario when they are due, and keeps a log of it.

mod coordinator;
mod healthy;
#[cfg(all(test, unix))]
mod tests;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::join_all;
use loadgen_cluster::{Cluster, FIRST_DATABASE};
use loadgen_record::{Event, EventKind};
use loadgen_scenario::{
    Fault, Target, When,
    fault::{Effect, FaultError},
};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::{
    sync::{Mutex, mpsc, watch},
    task::JoinSet,
    time::Instant,
};
use veil_election::Epoch;
use veil_types::NodeId;
use veil_wire::client::Leadership;

/// How long a fault may wait for a node that no other fault affects.
const TARGET_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a fault that was due before the end of the load may continue to wait for its nodes after that.
const LATE: Duration = Duration::from_secs(1);

/// The interval at which the nodes of a fault are verified one after the other. Probes need processor time. If all ran
/// at once, they would disturb the measurements of the fault.
const VERIFY_APART: Duration = Duration::from_millis(40);

/// The state of the load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// Further operations are due.
    Running,
    /// Its last stage has ended.
    Over,
    /// It was ended early.
    CutShort,
}

/// The injected faults, and the failures.
#[derive(Debug, Default)]
pub struct FaultLog {
    /// Faults and heals, in order of time.
    pub events: Vec<Event>,
    /// Faults that could not be injected or healed, in words.
    pub failures: Vec<String>,
}

/// The processes into which faults are injected.
#[derive(Clone)]
pub struct Targets {
    /// The nodes of the cluster.
    pub nodes: Arc<dyn Cluster>,
    /// How many nodes, counted from the last one, have no vote and are therefore no targets.
    pub workers: usize,
    /// The processes of the simulated peers, if there are any.
    pub peers: Option<Arc<dyn Cluster>>,
    /// The servers of the database with the log, if the run has started them.
    pub database: Option<Arc<dyn Cluster>>,
}

/// Those processes among which a fault finds its target.
struct Candidates {
    cluster: Arc<dyn Cluster>,
    /// How many of them, counted from the last one, are no targets.
    spared: usize,
    /// What is added to their numbers, so that no other process of the run has the same one.
    offset: u64,
}

impl Targets {
    fn of(&self, target: Target) -> Candidates {
        let (cluster, spared, offset) = match (target, &self.peers, &self.database) {
            (Target::Peer, Some(peers), _) => (peers, 0, 0),
            (Target::Database(_), _, Some(database)) => (database, 0, FIRST_DATABASE - 1),
            _ => (&self.nodes, self.workers, 0),
        };
        Candidates { cluster: cluster.clone(), spared, offset }
    }
}

/// Injects and heals every fault when it is due after `start`, independently of the others. A node is affected by one
/// fault at a time. Those that wait until the cluster is healthy are injected one after the other.
///
/// When the load is over, active faults are healed at once, so that the cluster can be read back. A fault that was due
/// just before the end is still injected, unless it waits until the cluster is healthy, or the load was ended early.
/// Events are sent to `told` as soon as they have happened.
pub async fn inject_all(
    faults: &[Fault],
    seed: u64,
    targets: &Targets,
    leadership: watch::Receiver<Leadership>,
    start: Instant,
    load: watch::Receiver<Progress>,
    told: mpsc::UnboundedSender<Event>,
) -> FaultLog {
    let mut running = JoinSet::new();
    let affected = Affected::default();
    let turn = Arc::new(Mutex::new(healthy::Watch::default()));
    let (coordinator, mut following) = (watch::Sender::new(None), JoinSet::new());
    if faults.iter().any(|fault| fault.target == Target::Coordinator) {
        following.spawn(coordinator::follow(targets.nodes.clone(), coordinator.clone()));
    }
    for (number, fault) in faults.iter().enumerate() {
        let injection = Injection {
            number,
            fault: fault.clone(),
            rng: ChaCha8Rng::seed_from_u64(seed.wrapping_add(number as u64)),
            nodes: targets.nodes.clone(),
            among: targets.of(fault.target),
            leadership: leadership.clone(),
            coordinator: coordinator.subscribe(),
            affected: affected.clone(),
            turn: turn.clone(),
            start,
            load: load.clone(),
            told: told.clone(),
        };
        running.spawn(injection.run());
    }
    let mut log = FaultLog::default();
    while let Some(done) = running.join_next().await {
        match done {
            Ok(part) => {
                log.events.extend(part.events);
                log.failures.extend(part.failures);
            }
            Err(panic) => log.failures.push(panic.to_string()),
        }
    }
    log.events.sort_by(|a, b| a.invoked_s.total_cmp(&b.invoked_s));
    log
}

struct Injection {
    number: usize,
    fault: Fault,
    rng: ChaCha8Rng,
    /// The cluster that must be healthy for some faults.
    nodes: Arc<dyn Cluster>,
    among: Candidates,
    leadership: watch::Receiver<Leadership>,
    /// The epoch of the coordinator. Only updated if a fault of the scenario is injected there.
    coordinator: watch::Receiver<Option<Epoch>>,
    affected: Affected,
    /// Held by the fault that waits until the cluster is healthy. Other such faults wait for the lock, in order of
    /// arrival.
    turn: Arc<Mutex<healthy::Watch>>,
    start: Instant,
    load: watch::Receiver<Progress>,
    told: mpsc::UnboundedSender<Event>,
}

/// The nodes with active faults.
#[derive(Debug, Clone, Default)]
struct Affected(watch::Sender<BTreeSet<NodeId>>);

impl Affected {
    /// Takes those of `wanted` that no other fault affects.
    fn take(&self, wanted: impl IntoIterator<Item = NodeId>) -> Vec<NodeId> {
        let mut taken = Vec::new();
        self.0.send_if_modified(|affected| {
            taken.extend(wanted.into_iter().filter(|node| affected.insert(*node)));
            !taken.is_empty()
        });
        taken
    }

    /// Takes up to `count` random nodes of `members` that no other fault affects.
    fn take_some(&self, members: &[NodeId], count: usize, rng: &mut impl Rng) -> Vec<NodeId> {
        let mut taken = Vec::new();
        self.0.send_if_modified(|affected| {
            let mut free: Vec<NodeId> =
                members.iter().copied().filter(|node| !affected.contains(node)).collect();
            while taken.len() < count && !free.is_empty() {
                let chosen = free.remove(rng.random_range(0..free.len()));
                affected.insert(chosen);
                taken.push(chosen);
            }
            !taken.is_empty()
        });
        taken
    }

    /// Waits until no fault is active.
    async fn until_none(&self) {
        // This cannot fail, because `self` keeps the sender.
        let _ = self.0.subscribe().wait_for(BTreeSet::is_empty).await;
    }

    fn give_back(&self, node: NodeId) {
        self.0.send_modify(|affected| {
            affected.remove(&node);
        });
    }
}

/// The effect of a fault on one of its nodes.
struct NodeFault {
    node: NodeId,
    effect: Box<dyn Effect>,
}

impl Injection {
    async fn run(mut self) -> FaultLog {
        let mut log = FaultLog::default();
        let (mut load, when) = (self.load.clone(), self.fault.when);
        let targets = async {
            let due = self.start + self.fault.at;
            tokio::time::sleep_until(due).await;
            match self.fault.when {
                When::Due => self.targets(due).await,
                When::Healthy => {
                    let turn = self.turn.clone();
                    let mut turn = turn.lock().await;
                    self.affected.until_none().await;
                    turn.until_healthy(&*self.nodes).await.map_err(|error| error.to_string())?;
                    self.targets(Instant::now()).await
                }
            }
        };
        let nodes = {
            let mut targets = std::pin::pin!(targets);
            tokio::select! {
                // If both are ready, the end of the load takes precedence.
                biased;
                how = ended(&mut load) => match (how, when) {
                    (Progress::Over, When::Due) => match tokio::time::timeout(LATE, targets).await {
                        Ok(nodes) => nodes,
                        Err(_) => return log,
                    },
                    _ => return log,
                },
                nodes = &mut targets => nodes,
            }
        };
        let (asked, nodes) = match nodes {
            Ok(found) => found,
            Err(reason) => {
                let reason: String = reason;
                log.failures.push(format!("fault {}: {reason}", self.number));
                return log;
            }
        };
        let members = self.members();
        let injected: Vec<NodeFault> = (nodes.iter())
            .map(|node| NodeFault { node: *node, effect: self.fault.kind.effect(&members, *node) })
            .collect();
        // All at once, not one after the other.
        self.note(&mut log, join_all(injected.iter().map(|fault| self.step(EventKind::Fault, fault))).await);
        let stay = |(place, fault)| self.stay(place, fault, asked, &nodes);
        let stayed = join_all((1..).zip(&injected).map(stay)).await;
        self.note_failures(&mut log, stayed.into_iter().flatten());
        self.note(&mut log, join_all(injected.iter().map(|fault| self.step(EventKind::Heal, fault))).await);
        let healthy = |node| self.is_healthy(node);
        let verifying =
            injected.iter().map(|fault| fault.effect.verify_healed(&*self.among.cluster, &healthy));
        self.note_failures(&mut log, join_all(verifying).await);
        log
    }

    /// Keeps a fault active until it is due to be healed, and verifies meanwhile that it has taken effect. `asked` is
    /// when it was requested, and `place` is its position, from 1, among the nodes that are verified. `nodes` are all
    /// nodes of the fault. They are expected to work, apart from its effects.
    async fn stay(
        &self,
        place: u32,
        fault: &NodeFault,
        asked: Instant,
        nodes: &[NodeId],
    ) -> [Result<(), FaultError>; 2] {
        let healthy = |node| nodes.contains(&node) || self.is_healthy(node);
        let mut verified = Ok(());
        let until = async {
            let verify = async {
                // Do not delay the healing of a short fault.
                let most = match self.fault.heal {
                    Some(heal) => heal / 2,
                    None if self.fault.kind.heals_by_itself() => Duration::ZERO,
                    None => Duration::MAX,
                };
                tokio::time::sleep((VERIFY_APART * place).min(most)).await;
                fault.effect.verify(&*self.among.cluster, &healthy).await
            };
            (verified, ()) = tokio::join!(verify, self.until_healed(asked));
        };
        let stayed = fault.effect.stay(&*self.among.cluster, Box::pin(until)).await;
        [stayed, verified]
    }

    /// Waits until the fault, which was requested at `asked`, is due to be healed.
    async fn until_healed(&self, asked: Instant) {
        let mut load = self.load.clone();
        let due = async {
            match self.fault.heal {
                _ if self.fault.kind.heals_by_itself() => {}
                Some(after) => tokio::time::sleep_until(asked + after).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = ended(&mut load) => {}
            () = due => {}
        }
    }

    /// Takes the nodes of the target as soon as no other fault affects them. Also returns the time from which the
    /// duration of the fault counts, so that a fault that had to wait lasts as long as any other. Takes no nodes if the
    /// load ends first.
    async fn targets(&mut self, due: Instant) -> Result<(Instant, Vec<NodeId>), String> {
        let taken = self.take_free();
        if !taken.is_empty() {
            return Ok((due, taken));
        }
        match tokio::time::timeout(TARGET_TIMEOUT, self.wait_for_free()).await {
            Ok(taken) => Ok((Instant::now(), taken)),
            Err(_) => Err(self.none_free()),
        }
    }

    /// Takes those of the target's nodes that no other fault affects.
    fn take_free(&mut self) -> Vec<NodeId> {
        let mut members = self.members();
        members.truncate(members.len().saturating_sub(self.among.spared));
        let count = self.fault.target.count(members.len());
        match self.fault.target {
            Target::All => self.affected.take(members),
            Target::Node(id) => self.affected.take([id]),
            Target::Database(id) => self.affected.take([id + self.among.offset]).iter().map(|_| id).collect(),
            Target::Random | Target::Minority | Target::Majority | Target::Peer => {
                self.affected.take_some(&members, count, &mut self.rng)
            }
            Target::Leader => {
                let leader = self.leadership.borrow().leader.as_ref().map(|leader| leader.id);
                self.affected.take(leader)
            }
            Target::Coordinator => {
                let coordinator = self.coordinator.borrow().map(|epoch| epoch.node);
                self.affected.take(coordinator)
            }
        }
    }

    /// Like [`take_free`](Self::take_free), but waits until there is one. Takes none if the load ends first.
    async fn wait_for_free(&mut self) -> Vec<NodeId> {
        let (mut affected, mut load) = (self.affected.0.subscribe(), self.load.clone());
        loop {
            affected.mark_unchanged();
            self.leadership.mark_unchanged();
            self.coordinator.mark_unchanged();
            let taken = self.take_free();
            if !taken.is_empty() {
                return taken;
            }
            tokio::select! {
                // At the end of the load, all other faults are healed, which would free their nodes.
                biased;
                _ = ended(&mut load) => return taken,
                // All of these senders live as long as the load.
                _ = self.leadership.changed() => {}
                _ = self.coordinator.changed() => {}
                _ = affected.changed() => {}
            }
        }
    }

    fn none_free(&self) -> String {
        let what = match self.fault.target {
            Target::Leader => "there was no leader that no other fault affects".to_owned(),
            Target::Coordinator => "there was no coordinator that no other fault affects".to_owned(),
            one @ (Target::Node(_) | Target::Database(_)) => format!("another fault affected {one}"),
            Target::Peer => "other faults affected every peer".to_owned(),
            Target::All | Target::Random | Target::Minority | Target::Majority => {
                "other faults affected every node".to_owned()
            }
        };
        format!("{what} for {} s after it was due", TARGET_TIMEOUT.as_secs())
    }

    async fn step(&self, event: EventKind, NodeFault { node, effect }: &NodeFault) -> Result<Event, String> {
        let node = node + self.among.offset;
        let invoked = self.start.elapsed();
        let kind = self.fault.kind;
        let done = match event {
            EventKind::Heal => effect.heal(&*self.among.cluster).await,
            _ => effect.inject(&*self.among.cluster).await,
        };
        let completed = self.start.elapsed();
        veil_env::info!(?event, kind = kind.name(), node, ?completed, "fault");
        done.map_err(|error| self.failure(&error))?;
        if event == EventKind::Heal {
            self.affected.give_back(node);
        }
        let event = Event {
            event,
            fault: Some(self.number),
            node,
            term: None,
            invoked_s: invoked.as_secs_f64(),
            completed_s: completed.as_secs_f64(),
            detail: kind.name().to_owned(),
        };
        // There may be no receiver.
        let _ = self.told.send(event.clone());
        Ok(event)
    }

    fn members(&self) -> Vec<NodeId> {
        self.among.cluster.members().iter().map(|member| member.id).collect()
    }

    /// Whether no fault affects that node.
    fn is_healthy(&self, node: NodeId) -> bool {
        !self.affected.0.borrow().contains(&(node + self.among.offset))
    }

    /// An error in words. Errors call every server of a database a node.
    fn failure(&self, error: &FaultError) -> String {
        match self.fault.target {
            server @ Target::Database(_) => {
                format!("fault {} at {server}, in the database: {error}", self.number)
            }
            _ => format!("fault {}: {error}", self.number),
        }
    }

    fn note_failures(&self, log: &mut FaultLog, verified: impl IntoIterator<Item = Result<(), FaultError>>) {
        let failed = verified.into_iter().filter_map(Result::err);
        log.failures.extend(failed.map(|error| self.failure(&error)));
    }

    fn note(&self, log: &mut FaultLog, steps: Vec<Result<Event, String>>) {
        for step in steps {
            match step {
                Ok(event) => log.events.push(event),
                Err(failure) => log.failures.push(failure),
            }
        }
    }
}

/// Waits until the load is over, and returns how it ended.
async fn ended(load: &mut watch::Receiver<Progress>) -> Progress {
    // The sender is only dropped at the end of the run. Then the load is over as well.
    load.wait_for(|now| *now != Progress::Running).await.map_or(Progress::CutShort, |now| *now)
}
