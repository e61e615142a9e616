//! Observes the nodes during a run over separate connections: who leads, and the state of each node.

mod resources;

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use loadgen_cluster::{Cluster, NodeStates, Usage};
use loadgen_record::{
    Event, EventKind, NodeSample,
    transitions::{NodeCondition, Transition},
};
use loadgen_scenario::{Limit, NodeResource};
use loadgen_workload::systems::Polling;
use parking_lot::Mutex;
use tokio::{sync::watch, task::JoinSet, time::Instant};
use veil_client::{Client, ClientError};
use veil_env::network::Network;
use veil_types::{Member, NodeId};
use veil_wire::client::{ElectionCost, Leadership, NodeStatus};

pub(crate) use self::resources::Sampled;
use self::resources::Sampler;

/// Connections to each node.
const CONNECTIONS: usize = 1;
/// The pause before a node that does not answer is asked again.
const PAUSE: Duration = Duration::from_millis(20);
/// How often each node is sampled.
const SAMPLE_PERIOD: Duration = Duration::from_secs(1);
/// If a node takes longer to answer, it has no sample for that second.
const SAMPLE_TIMEOUT: Duration = Duration::from_millis(500);

/// All observations of a run.
#[derive(Debug, Default)]
pub struct Observations {
    /// Every leader of a term, with the time when it was first observed, in order of time.
    pub leaders: Vec<Event>,
    /// One sample per node and second.
    pub samples: Vec<NodeSample>,
}

/// Observes until it is dropped or [`finish`](Self::finish)ed.
pub struct Observer {
    seen: Arc<Mutex<Observations>>,
    leadership: watch::Sender<Leadership>,
    tasks: JoinSet<()>,
    resources: Arc<Mutex<Sampled>>,
    transitions: Arc<Mutex<Vec<Transition>>>,
}

impl Observer {
    /// Begins to observe the nodes at these addresses. Times are relative to `start`.
    ///
    /// # Errors
    /// If `nodes` is empty.
    pub fn begin(network: Arc<dyn Network>, nodes: &[String], start: Instant) -> Result<Self, ClientError> {
        Self::of_members(network, nodes, &[], start)
    }

    /// The same, with the transitions of those nodes that are among `members`.
    pub(crate) fn of_members(
        network: Arc<dyn Network>,
        nodes: &[String],
        members: &[Member],
        start: Instant,
    ) -> Result<Self, ClientError> {
        // A separate client, so that messages about the leadership do not wait behind pictures.
        let client = Client::new(network, nodes.to_vec(), CONNECTIONS)?;
        let mut observer = Self::without_leader();
        for address in client.nodes() {
            let node = members.iter().find(|member| member.client == *address).map(|member| member.id);
            observer.tasks.spawn(watch_leader(client.clone(), address.clone(), observer.news(node, start)));
            observer.tasks.spawn(sample(client.clone(), address.clone(), observer.seen.clone(), start));
        }
        Ok(observer)
    }

    /// Begins to observe nodes of another system, by repeatedly asking them for the leader.
    pub(crate) fn polling(
        states: &Arc<dyn NodeStates>,
        members: &[Member],
        start: Instant,
        polling: Polling,
    ) -> Self {
        let (members, mut observer): (Arc<[Member]>, _) = (members.into(), Self::without_leader());
        let denied = Denied::default();
        for member in members.iter() {
            let (news, members) = (observer.news(Some(member.id), start), (members.clone(), denied.clone()));
            observer.tasks.spawn(ask_who_leads(states.clone(), member.id, members, news, polling));
        }
        observer
    }

    fn news(&self, node: Option<NodeId>, start: Instant) -> News {
        let (seen, leadership, transitions) =
            (self.seen.clone(), self.leadership.clone(), self.transitions.clone());
        News { seen, leadership, transitions, start, node, condition: None }
    }

    /// Observes nodes that cannot be asked for their leader.
    pub(crate) fn without_leader() -> Self {
        Self {
            seen: Arc::default(),
            leadership: watch::Sender::default(),
            tasks: JoinSet::new(),
            resources: Arc::default(),
            transitions: Arc::default(),
        }
    }

    /// Also samples what the nodes use, as far as their driver measures it.
    pub(crate) fn sample_usage(&mut self, cluster: &Arc<dyn Cluster>, limits: &[Limit], start: Instant) {
        // On the faulty file system, listing files competes with the node's own requests.
        let measures_disk = cluster.faulty_disks().is_none()
            || limits.iter().filter_map(Limit::resource).any(|metric| metric.resource == NodeResource::Disk);
        for member in cluster.members().iter().filter(|_| !veil_env::executor::is_simulated()) {
            self.tasks.spawn(sample_usage(Arc::downgrade(cluster), member.id, self.seen.clone(), start));
            let sampler = Sampler {
                cluster: Arc::downgrade(cluster),
                node: member.id,
                measures_disk,
                sampled: self.resources.clone(),
                start: start.into_std(),
            };
            self.tasks.spawn(sampler.run(SAMPLE_PERIOD));
        }
    }

    /// The latest samples of the nodes, for the live view.
    pub fn samples(&self) -> Samples {
        Samples { seen: self.seen.clone(), known: 0, known_leaders: 0, resources: self.resources.clone() }
    }

    /// The leader of the highest term that any node has reported.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    /// When nodes stopped answering or lost their leader, so far.
    pub(crate) fn transitions(&self) -> Vec<Transition> {
        self.transitions.lock().clone()
    }

    /// Ends the observation, and returns the results.
    pub fn finish(self) -> Observations {
        let mut seen = std::mem::take(&mut *self.seen.lock());
        seen.leaders.sort_by(|a, b| a.completed_s.total_cmp(&b.completed_s));
        seen.samples.sort_by(|a, b| a.at_s.total_cmp(&b.at_s).then(a.node.cmp(&b.node)));
        seen
    }
}

/// The latest samples of the nodes.
#[cfg_attr(test, derive(Default))]
pub struct Samples {
    seen: Arc<Mutex<Observations>>,
    known: usize,
    known_leaders: usize,
    pub(crate) resources: Arc<Mutex<Sampled>>,
}

impl Samples {
    /// The samples since the last call.
    pub fn take(&mut self) -> Vec<NodeSample> {
        let seen = self.seen.lock();
        let new = seen.samples.get(self.known..).unwrap_or_default().to_vec();
        self.known = seen.samples.len();
        new
    }

    /// The leaders that were first seen since the last call.
    pub(crate) fn take_leaders(&mut self) -> Vec<Event> {
        let seen = self.seen.lock();
        let new = seen.leaders.get(self.known_leaders..).unwrap_or_default().to_vec();
        self.known_leaders = seen.leaders.len();
        new
    }
}

/// Records what one node says about the leader.
struct News {
    seen: Arc<Mutex<Observations>>,
    leadership: watch::Sender<Leadership>,
    transitions: Arc<Mutex<Vec<Transition>>>,
    start: Instant,
    /// Its ID, if the run has started it.
    node: Option<NodeId>,
    /// `None` while it names a leader.
    condition: Option<NodeCondition>,
}

impl News {
    fn enter(&mut self, condition: Option<NodeCondition>) {
        if std::mem::replace(&mut self.condition, condition) != condition
            && let Some((node, state)) = self.node.zip(condition)
        {
            self.transitions.lock().push(Transition {
                at_s: self.start.elapsed().as_secs_f64(),
                node,
                state,
            });
        }
    }

    /// `term` is the one that the system has reported, if any. The leader was elected `between` two instants.
    fn record(&mut self, now: &Leadership, term: Option<u64>, between: [Instant; 2]) {
        self.enter(now.leader.is_none().then_some(NodeCondition::Leaderless));
        let is_newer = self.leadership.send_if_modified(|known| {
            let newer = now.term > known.term || (now.term == known.term && known.leader.is_none());
            if newer && now.leader.is_some() {
                known.clone_from(now);
            }
            newer
        });
        let Some(leader) = &now.leader else { return };
        let mut seen = self.seen.lock();
        // Each term must have at most one leader, so a second one has to be reported.
        let known = seen.leaders.iter().any(|event| (event.term, event.node) == (term, leader.id));
        let is_news = if term.is_some() { !known } else { is_newer };
        if is_news {
            // The observation began before the first stage, and times before that are not on the time axis.
            let [invoked_s, completed_s] = between.map(|at| at.duration_since(self.start).as_secs_f64());
            seen.leaders.push(Event {
                event: EventKind::Leader,
                fault: None,
                node: leader.id,
                term,
                invoked_s,
                completed_s,
                detail: String::new(),
            });
        }
    }
}

async fn watch_leader(client: Client, address: String, mut news: News) {
    let mut seen = Leadership::default();
    loop {
        match client.node(&address).watch_leadership(seen.clone()).await {
            Ok(now) => {
                news.record(&now, Some(now.term), [Instant::now(); 2]);
                seen = now;
            }
            Err(_) => {
                news.enter(Some(NodeCondition::Unreachable));
                // A node that is back may know nothing new, and would then not answer for a long time.
                seen = Leadership::default();
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// For each node, when the last question was sent that it answered without naming itself.
type Denied = Arc<Mutex<BTreeMap<NodeId, Instant>>>;

async fn ask_who_leads(
    states: Arc<dyn NodeStates>,
    node: NodeId,
    (members, denied): (Arc<[Member]>, Denied),
    mut news: News,
    polling: Polling,
) {
    loop {
        let sent = Instant::now();
        let state = tokio::time::timeout(SAMPLE_TIMEOUT, states.state(node)).await.ok().flatten();
        if let Some(state) = &state {
            let leader = members.iter().find(|member| Some(member.id) == state.leader).cloned();
            if state.leader != Some(node) {
                denied.lock().insert(node, sent);
            }
            let elected =
                |id| states.elected(id).unwrap_or((denied.lock().get(&id).copied(), Instant::now()));
            let (after, seen) = state.leader.map_or((None, sent), elected);
            let term = states.has_terms().then_some(state.term);
            news.record(&Leadership { term: state.term, leader }, term, [after.unwrap_or(news.start), seen]);
        } else {
            news.enter(Some(NodeCondition::Unreachable));
        }
        tokio::time::sleep(polling.interval(state.is_some_and(|state| state.leader.is_some()))).await;
    }
}

async fn sample(client: Client, address: String, seen: Arc<Mutex<Observations>>, start: Instant) {
    let mut ticks = tokio::time::interval_at(start, SAMPLE_PERIOD);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        let asked = Instant::now();
        if let Ok(status) = client.node(&address).status(SAMPLE_TIMEOUT).await {
            let (at, took) = (start.elapsed(), asked.elapsed());
            let cost = client.node(&address).election_cost(SAMPLE_TIMEOUT).await.ok();
            seen.lock().samples.push(row(&status, cost, at, took));
        }
    }
}

async fn sample_usage(
    cluster: Weak<dyn Cluster>,
    node: NodeId,
    seen: Arc<Mutex<Observations>>,
    start: Instant,
) {
    let mut ticks = tokio::time::interval_at(start, SAMPLE_PERIOD);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    let mut last: Option<(Usage, Duration)> = None;
    loop {
        ticks.tick().await;
        let Some(cluster) = cluster.upgrade() else { return };
        let now = cluster.usage(node).await.map(|usage| (usage, start.elapsed()));
        if let (Some((usage, at)), Some((before, then))) = (now, last) {
            let cpu_percent =
                100.0 * usage.cpu.saturating_sub(before.cpu).div_duration_f32(at - then).min(1e3);
            let (at_s, memory_bytes) = (at.as_secs_f64(), usage.memory_bytes);
            seen.lock().samples.push(NodeSample {
                at_s,
                node,
                cpu_percent,
                memory_bytes,
                ..NodeSample::default()
            });
        }
        last = now;
    }
}

fn row(status: &NodeStatus, cost: Option<ElectionCost>, at: Duration, took: Duration) -> NodeSample {
    let health = &status.health;
    NodeSample {
        at_s: at.as_secs_f64(),
        node: status.node,
        cpu_percent: health.cpu_percent,
        memory_bytes: health.memory_bytes,
        health_score: health.score(),
        tasks_active: health.active,
        tasks_queued: health.queued,
        term: status.leadership.term,
        leader: status.leadership.leader.as_ref().map(|leader| leader.id),
        applied: status.applied,
        seal_threads: Some(health.workers),
        seal_latency_ms: Some(health.latency_ms),
        elections_won: cost.map(|cost| cost.won),
        election_messages: cost.map(|cost| cost.messages),
        election_bytes: cost.map(|cost| cost.bytes),
        machine_cpu_percent: Some(health.machine_cpu_percent),
        machine_memory_percent: Some(health.machine_memory_percent),
        connections: Some(health.connections),
        answer_ms: Some(took.as_secs_f32() * 1e3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_leader_is_told_once_and_a_second_one_of_a_term_too() {
        let mut news = Observer::without_leader().news(Some(1), Instant::now());
        for (term, id) in [(1, 1), (1, 1), (2, 2), (2, 3), (2, 2)] {
            let leader = Member { id, client: String::new(), cluster: String::new() };
            news.record(&Leadership { term, leader: Some(leader) }, Some(term), [Instant::now(); 2]);
        }
        let told: Vec<_> = news.seen.lock().leaders.iter().map(|event| (event.term, event.node)).collect();
        assert_eq!(told, [(Some(1), 1), (Some(2), 2), (Some(2), 3)]);
    }
}
