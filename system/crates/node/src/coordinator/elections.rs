//! Elects a coordinator that need not be the leader of the log, and passes tasks on to it.
//!
//! Clients ask the leader about sealing tasks, whoever coordinates. The leader asks the coordinator, which keeps the
//! table of tasks, chooses the worker and gives it an order. A worker that has heard of a later epoch refuses the
//! order. So if a partition causes two coordinators, the earlier one can no longer assign tasks to nodes that know the
//! later one.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use sysinfo::System;
use tokio::{
    runtime::Handle,
    sync::{Semaphore, mpsc, watch},
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use veil_config::CoordinatorConfig;
use veil_consensus::ReplicatedLog;
use veil_election::{
    Coordination, CoordinatorAnswer, CoordinatorRequest, Detection, Election, ElectionTiming, Epoch, Message,
    Outgoing, Situation,
    balance::{TaskAnswer, TaskRequest},
    load_score,
};
use veil_env::executor;
use veil_types::{NodeId, codec};
use veil_wire::{
    client::ServiceError,
    server::{Caller, Service},
};

use super::{TASK_TIMEOUT, cluster_port::CoordinatorLinks, health::Health, tasks::Tasks};
use crate::metrics::Metrics;

/// How long another node may take to answer. This and the next two timeouts grow by the round trips involved.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(400);
/// How long a worker may take to answer an order. The leader waits meanwhile, so there is time for two of them.
const ORDER_TIMEOUT: Duration = Duration::from_millis(150);
/// How long a client's question may wait for a coordinator. The client itself gives up after a second, and asks again.
const QUESTION_TIMEOUT: Duration = Duration::from_millis(800);
/// The pause before a coordinator that has not answered is asked again.
const PAUSE: Duration = Duration::from_millis(100);
/// The pause of a node that is not a member yet, or is cut off.
const NOT_YET: Duration = Duration::from_millis(50);
/// Maximum number of messages that wait. Further ones are lost, which elections withstand.
const INBOX: usize = 1_024;
/// How many workers a coordinator tries for a task before it does the task itself.
const TRIES: usize = 2;
/// How many clients can wait for another worker at the coordinator at the same time. The connection to it must have room for
/// other questions.
const WAITS: usize = 1_024;

/// This node's part in the elections.
pub(crate) struct Elections {
    id: NodeId,
    timing: ElectionTiming,
    detect: Detection,
    log: Arc<dyn ReplicatedLog>,
    health: Arc<Health>,
    /// The tasks that this node assigns while it coordinates.
    tasks: Arc<Tasks>,
    metrics: Arc<Metrics>,
    /// Room for clients that wait for another worker.
    waits: Semaphore,
    links: CoordinatorLinks,
    /// The runtime on which questions of other nodes are answered. It is not that of Raft.
    runtime: Handle,
    inbox: mpsc::Sender<(NodeId, Message)>,
    coordination: watch::Sender<Coordination>,
    /// The load of the other nodes, as of their latest answers.
    loads: Mutex<BTreeMap<NodeId, u32>>,
    /// The memory of this machine, bytes.
    machine_memory: u64,
}

/// The messages that [`Elections::take_part`] handles.
pub(crate) type Inbox = mpsc::Receiver<(NodeId, Message)>;

impl Elections {
    /// Prepares node `id` for elections, which begin with [`take_part`](Self::take_part).
    pub(crate) fn new(
        id: NodeId,
        config: &CoordinatorConfig,
        log: Arc<dyn ReplicatedLog>,
        links: CoordinatorLinks,
        health: Arc<Health>,
        tasks: Arc<Tasks>,
        metrics: Arc<Metrics>,
    ) -> (Arc<Self>, Inbox) {
        let (inbox, messages) = mpsc::channel(INBOX);
        let elections = Self {
            id,
            timing: config.timing(),
            detect: config.detect,
            log,
            health,
            tasks,
            metrics,
            waits: Semaphore::new(WAITS),
            links,
            runtime: Handle::current(),
            inbox,
            coordination: watch::Sender::default(),
            loads: Mutex::default(),
            machine_memory: machine_memory(),
        };
        (Arc::new(elections), messages)
    }

    /// Who coordinates, as far as this node knows.
    pub(crate) fn coordination(&self) -> Coordination {
        *self.coordination.borrow()
    }

    /// Takes part in elections. Never returns.
    pub(crate) async fn take_part(self: Arc<Self>, mut election: Box<dyn Election>, mut inbox: Inbox) {
        let (began, mut departures) = (Instant::now(), self.log.departures());
        // The epoch whose coordinator was found to be gone. This only counts once, because the coordinator may still be
        // heard.
        let mut lost = None;
        // Sending ends with this task.
        let mut sending = JoinSet::new();
        loop {
            let due = match self.is_cut_off() {
                true => NOT_YET,
                false => {
                    election.due().map_or(self.timing.heartbeat, |due| due.saturating_sub(began.elapsed()))
                }
            };
            let heard = tokio::select! {
                heard = timeout(due, inbox.recv()) => heard.ok().flatten(),
                Ok(()) = departures.changed(), if self.detect == Detection::Suspicion => None,
            };
            // A new node with an empty folder knows no others, and would elect itself.
            let Some(others) = self.others() else {
                sleep(NOT_YET).await;
                continue;
            };
            // A node that was removed may not know it yet.
            let is_member = |from: NodeId| from == self.id || others.iter().any(|(other, _)| *other == from);
            let heard = heard.filter(|(from, _)| is_member(*from));
            let now = began.elapsed();
            let at =
                Situation { now, load: self.load(), others: &others, leader: None, timing: &self.timing };
            let mut outgoing =
                heard.map_or_else(Vec::new, |(from, message)| election.hear(from, message, &at));
            if let Some(epoch) = election.epoch()
                && self.detect == Detection::Suspicion
                && lost != Some(epoch)
                // Messages that the coordinator sent earlier would count as signs of life.
                && inbox.is_empty()
                && self.log.is_gone(epoch.node)
            {
                lost = Some(epoch);
                election.lose(epoch.node, &at);
            }
            if !self.is_cut_off() {
                outgoing.extend(election.tick(&at));
            }
            self.publish(Coordination::of(&*election));
            while sending.try_join_next().is_some() {}
            for Outgoing { to, message } in outgoing {
                sending.spawn(self.clone().tell(to, message));
            }
        }
    }

    /// The other members and their load; `None` if this node is not a member yet.
    fn others(&self) -> Option<Vec<(NodeId, u32)>> {
        let (members, loads) = (self.log.members(), self.loads.lock());
        members.iter().any(|member| member.id == self.id).then(|| {
            let others = members.iter().map(|member| member.id).filter(|id| *id != self.id);
            others.map(|id| (id, loads.get(&id).copied().unwrap_or(u32::MAX))).collect()
        })
    }

    /// Whether this node has heard neither from a majority nor from a confirmed leader for too long. The others may still
    /// hear it, and would obey it. But their questions do not arrive, so it must not coordinate.
    fn is_cut_off(&self) -> bool {
        self.log.age().is_some_and(|age| age > self.timing.failure_timeout)
    }

    fn load(&self) -> u32 {
        let own = self.health.own();
        let memory_percent = own.memory_bytes as f64 * 100.0 / self.machine_memory as f64;
        load_score(own.cpu_percent, own.active, memory_percent as f32)
    }

    fn publish(&self, now: Coordination) {
        // Only send real changes, because each one makes all waiting requests ask again.
        if !self.coordination.send_if_modified(|known| std::mem::replace(known, now) != now) {
            return;
        }
        if let Some(epoch) = now.epoch {
            tracing::info!(is_own = now.is_own, "the coordinator has changed: {epoch}");
        }
        if now.is_own {
            self.metrics.elections.won();
        }
    }

    /// Sends a message of an election.
    async fn tell(self: Arc<Self>, to: NodeId, message: Message) {
        let kind = message.name();
        let request = CoordinatorRequest::Election { from: self.id, message };
        let size = codec::encode(&request).map_or(0, |bytes| bytes.len());
        self.metrics.elections.sent(kind, 1, size as u64);
        if let Some(CoordinatorAnswer::Heard { load }) = self.ask(to, request).await {
            self.loads.lock().insert(to, load);
        }
    }

    async fn ask(&self, node: NodeId, request: CoordinatorRequest) -> Option<CoordinatorAnswer> {
        let within = match request {
            CoordinatorRequest::Order { .. } => ORDER_TIMEOUT,
            CoordinatorRequest::Task(TaskRequest::Await { .. }) => TASK_TIMEOUT + ANSWER_TIMEOUT,
            CoordinatorRequest::Task(_) | CoordinatorRequest::Election { .. } => ANSWER_TIMEOUT,
        };
        let member = self.log.members().into_iter().find(|member| member.id == node)?;
        self.links.ask(&member, request, within + self.log.round_trip()).await
    }

    /// Another node has heard of this epoch.
    fn learn(&self, epoch: Epoch) {
        if Some(epoch) > self.coordination().epoch {
            // If the inbox is full, another message will contain this epoch again.
            let _ = self.inbox.try_send((self.id, Message::Alive { epoch }));
        }
    }

    /// Gets the coordinator's answer for a client that asks this node.
    ///
    /// # Errors
    /// If there is no coordinator in time.
    pub(crate) async fn ask_coordinator(&self, request: TaskRequest) -> Result<TaskAnswer, ServiceError> {
        let TaskRequest::Await { worker, .. } = request else {
            let answered =
                timeout(QUESTION_TIMEOUT + 2 * self.log.round_trip(), self.ask_whoever_coordinates(request))
                    .await;
            return answered.map_err(|_| ServiceError::Unconfirmed("no node coordinates".to_owned()));
        };
        let waited = timeout(TASK_TIMEOUT, async {
            match self.waits.try_acquire() {
                Ok(_place) => self.ask_whoever_coordinates(request).await,
                Err(_) => std::future::pending().await,
            }
        });
        // Without news, the client continues to wait.
        Ok(waited.await.unwrap_or(TaskAnswer::Worker { node: worker }))
    }

    /// Asks the coordinator, and its successors, until there is an answer.
    async fn ask_whoever_coordinates(&self, request: TaskRequest) -> TaskAnswer {
        let mut coordination = self.coordination.subscribe();
        loop {
            let Coordination { epoch, is_own } = *coordination.borrow_and_update();
            let answer = match epoch {
                Some(epoch) if is_own => self.coordinate(epoch, request.clone()).await,
                Some(epoch) if epoch.node != self.id => tokio::select! {
                    answer = self.delegate(epoch.node, request.clone()) => answer,
                    // Does not fail: this node keeps the sender.
                    _ = coordination.changed() => continue,
                },
                // This node may have coordinated before it was restarted.
                _ => None,
            };
            if let Some(answer) = answer {
                return answer;
            }
            let _ = timeout(PAUSE, coordination.changed()).await;
        }
    }

    /// Asks another node to answer as the coordinator.
    async fn delegate(&self, coordinator: NodeId, request: TaskRequest) -> Option<TaskAnswer> {
        match self.ask(coordinator, CoordinatorRequest::Task(request)).await? {
            CoordinatorAnswer::Task(answer) => Some(answer),
            CoordinatorAnswer::Refused { latest } => {
                latest.into_iter().for_each(|latest| self.learn(latest));
                None
            }
            CoordinatorAnswer::Heard { .. } | CoordinatorAnswer::Taken => None,
        }
    }

    /// Answers as the coordinator of `epoch`. `None` if the epoch is over.
    async fn coordinate(&self, epoch: Epoch, request: TaskRequest) -> Option<TaskAnswer> {
        let (task, mut avoid, has_it) = match &request {
            TaskRequest::Assign { task, avoid } => (*task, avoid.clone(), None),
            TaskRequest::Await { task, worker } => (Some(*task), vec![*worker], Some(*worker)),
            TaskRequest::End { .. } | TaskRequest::List => (None, Vec::new(), None),
        };
        let until = Instant::now() + TASK_TIMEOUT;
        let answer = tokio::select! {
            answer = self.tasks.answer(epoch.number, request, until) => answer,
            () = self.is_over(epoch) => return None,
        };
        let TaskAnswer::Worker { node: mut worker } = answer else { return Some(answer) };
        if has_it == Some(worker) {
            return Some(answer);
        }
        for tried in 1..=TRIES {
            if worker == self.id {
                break;
            }
            match self.ask(worker, CoordinatorRequest::Order { epoch }).await {
                Some(CoordinatorAnswer::Taken) => break,
                Some(CoordinatorAnswer::Refused { latest }) => {
                    latest.into_iter().for_each(|latest| self.learn(latest));
                    return None;
                }
                _ => avoid.push(worker),
            }
            worker = match tried < TRIES {
                true => self.tasks.assign(epoch.number, task, &avoid),
                false => self.tasks.keep(epoch.number, task, &avoid),
            };
        }
        Some(TaskAnswer::Worker { node: worker })
    }

    /// Completes when this node does not coordinate in this epoch any more.
    async fn is_over(&self, epoch: Epoch) {
        let own = Coordination { epoch: Some(epoch), is_own: true };
        let mut coordination = self.coordination.subscribe();
        // Does not fail: this node keeps the sender.
        let _ = coordination.wait_for(|now| *now != own).await;
    }

    /// Answers another node.
    pub(super) async fn answer(self: Arc<Self>, request: CoordinatorRequest) -> CoordinatorAnswer {
        let Coordination { epoch: latest, is_own } = self.coordination();
        match request {
            CoordinatorRequest::Election { from, message } => {
                let _ = self.inbox.try_send((from, message));
                CoordinatorAnswer::Heard { load: self.load() }
            }
            CoordinatorRequest::Order { epoch } if epoch.is_stale(latest) => {
                CoordinatorAnswer::Refused { latest }
            }
            CoordinatorRequest::Order { epoch } => {
                self.learn(epoch);
                CoordinatorAnswer::Taken
            }
            CoordinatorRequest::Task(request) => {
                let Some(epoch) = latest.filter(|_| is_own) else {
                    return CoordinatorAnswer::Refused { latest };
                };
                // Ends with the request that it answers.
                let (coordinator, mut answering) = (self.clone(), JoinSet::new());
                let answer = async move { coordinator.coordinate(epoch, request).await };
                answering.spawn_on(answer, &self.runtime);
                match answering.join_next().await {
                    Some(Ok(Some(answer))) => CoordinatorAnswer::Task(answer),
                    _ => CoordinatorAnswer::Refused { latest: self.coordination().epoch },
                }
            }
        }
    }
}

impl Service for Elections {
    type Request = CoordinatorRequest;
    type Answer = CoordinatorAnswer;

    async fn answer(self: Arc<Self>, _caller: Caller, request: CoordinatorRequest) -> CoordinatorAnswer {
        Self::answer(self, request).await
    }
}

/// The memory of this machine, bytes. In a simulation, and if the system does not tell, it is so large that the
/// memory of this process does not count.
fn machine_memory() -> u64 {
    if executor::is_simulated() {
        return u64::MAX;
    }
    let Ok(mut system) = System::new() else { return u64::MAX };
    system.refresh_memory();
    Some(system.total_memory()).filter(|bytes| *bytes > 0).unwrap_or(u64::MAX)
}
