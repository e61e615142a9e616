//! Assigns sealing tasks while this node coordinates.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};
use veil_consensus::ReplicatedLog;
use veil_election::balance::{TaskAnswer, TaskCounts, TaskRequest, TaskTable};
use veil_env::Entropy;
use veil_types::{NodeId, RequestId};
use veil_wire::{
    client::{Answer, Asked, Reply, Request},
    links::Links,
};

use super::health::Health;

/// Maximum number of tasks that are listed, without those that have ended.
const LISTED: usize = 1_000;
/// How long a worker may take to list its tasks, in addition to a round trip. Shorter than [`PAUSED`].
const WORKER_TIMEOUT: Duration = Duration::from_millis(250);
/// The interval at which the coordinator checks whether a task for which a client waits has ended.
const LOOK: Duration = Duration::from_millis(500);
/// If lost workers were not checked for this long, this process was paused. All nodes then seem silent until they are
/// asked again. Shorter than the time after which a node counts as silent.
const PAUSED: Duration = Duration::from_millis(400);

/// The tasks that this node has assigned as the coordinator.
pub(crate) struct Tasks {
    id: NodeId,
    log: Arc<dyn ReplicatedLog>,
    health: Arc<Health>,
    entropy: Arc<Entropy>,
    began: Instant,
    state: Mutex<State>,
    /// Changes when tasks were given to other workers.
    moves: watch::Sender<u64>,
}

#[derive(Default)]
struct State {
    /// The number of the epoch in which these tasks were assigned.
    epoch: u64,
    table: TaskTable,
    /// When this node last checked for lost workers.
    tended: Option<Instant>,
}

impl Tasks {
    /// The empty table of node `id`.
    pub(crate) fn new(
        id: NodeId,
        log: Arc<dyn ReplicatedLog>,
        health: Arc<Health>,
        entropy: Arc<Entropy>,
    ) -> Self {
        let (state, moves) = (Mutex::default(), watch::Sender::new(0));
        Self { id, log, health, entropy, began: Instant::now(), state, moves }
    }

    /// Answers as the coordinator of an epoch. Clients that wait for another worker are answered at `until` at the
    /// latest.
    pub(crate) async fn answer(&self, epoch: u64, request: TaskRequest, until: Instant) -> TaskAnswer {
        match request {
            TaskRequest::Assign { task, avoid } => {
                TaskAnswer::Worker { node: self.assign(epoch, task, &avoid) }
            }
            TaskRequest::Await { task, worker } => {
                TaskAnswer::Worker { node: self.wait(epoch, task, worker, until).await }
            }
            TaskRequest::End { tasks } => {
                self.at(epoch, |table, now| tasks.iter().for_each(|task| table.acknowledge(*task, now)));
                TaskAnswer::Ended
            }
            TaskRequest::List => TaskAnswer::Tasks(self.at(epoch, |table, now| table.records(LISTED, now))),
        }
    }

    /// The worker for a task: this node, if the load of no member is known.
    pub(crate) fn assign(&self, epoch: u64, task: Option<RequestId>, avoid: &[NodeId]) -> NodeId {
        self.assign_by(epoch, task, avoid, || self.choose(avoid).unwrap_or(self.id))
    }

    /// Assigns a task to this node itself, because the nodes in `avoid` have failed.
    pub(crate) fn keep(&self, epoch: u64, task: Option<RequestId>, avoid: &[NodeId]) -> NodeId {
        self.assign_by(epoch, task, avoid, || self.id)
    }

    fn assign_by(
        &self,
        epoch: u64,
        task: Option<RequestId>,
        avoid: &[NodeId],
        choose: impl FnOnce() -> NodeId,
    ) -> NodeId {
        match task {
            Some(task) => self.at(epoch, |table, now| table.assign(task, avoid, now, choose)),
            None => choose(),
        }
    }

    /// Waits until a task is at another worker than this one, and returns the worker that has it. Returns soon after
    /// the task has ended, because the client no longer waits, and its connection must have room for other requests.
    async fn wait(&self, epoch: u64, task: RequestId, worker: NodeId, until: Instant) -> NodeId {
        let mut moves = self.moves.subscribe();
        // An earlier coordinator may have assigned it.
        self.at(epoch, |table, now| table.claim(task, worker, now));
        let mut is_open = false;
        loop {
            match self.at(epoch, |table, _| table.worker(task)) {
                Some(other) if other != worker => return other,
                Some(_) => is_open = true,
                None if is_open => return worker,
                // The table is full.
                None => {}
            }
            tokio::select! {
                // Does not fail: this node keeps the sender.
                _ = moves.changed() => {}
                () = sleep(LOOK) => {}
                () = sleep_until(until) => return worker,
            }
        }
    }

    /// Asks all nodes which tasks they are working on. An earlier coordinator has assigned these.
    pub(crate) async fn ask_workers(&self, epoch: u64, nodes: &Links<Asked, Answer>) {
        let request = &Asked::unauthenticated(Request::Working);
        let asking = self.log.members().into_iter().map(|worker| async move {
            let answer = nodes.ask(&worker.client, request, WORKER_TIMEOUT + self.log.round_trip()).await;
            if let Ok(Ok(Reply::Working(tasks))) = answer {
                self.at(epoch, |table, now| table.adopt(&tasks, worker.id, now));
            }
        });
        join_all(asking).await;
    }

    /// Gives the tasks of lost workers to others, and informs waiting clients.
    pub(crate) fn tend(&self, epoch: u64) {
        let before = self.state.lock().tended.replace(Instant::now());
        if before.is_none_or(|before| before.elapsed() > PAUSED) {
            return;
        }
        let moved = self.at(epoch, |table, now| {
            table.tend(now, |worker| self.health.is_lost(worker), |lost| self.choose(&[lost]))
        });
        if moved {
            self.moves.send_modify(|moves| *moves += 1);
        }
    }

    /// Forgets all tasks, because another node coordinates.
    pub(crate) fn forget(&self) {
        self.state.lock().table.clear();
    }

    /// The number of tasks in the table, and what has happened to tasks since the node was started.
    pub(crate) fn counts(&self) -> (usize, TaskCounts) {
        let state = self.state.lock();
        (state.table.len(), state.table.counts())
    }

    /// Uses the table of an epoch. If a new one has begun, the table is empty, because another node may have coordinated
    /// since. A late request of an earlier epoch empties nothing.
    fn at<T>(&self, epoch: u64, on: impl FnOnce(&mut TaskTable, Duration) -> T) -> T {
        let mut state = self.state.lock();
        if epoch > state.epoch {
            state.epoch = epoch;
            state.table.clear();
        }
        on(&mut state.table, self.began.elapsed())
    }

    /// The worker for the next task. `None` if the load of no member is known.
    fn choose(&self, avoid: &[NodeId]) -> Option<NodeId> {
        let named = self.health.assign(avoid, &self.entropy)?;
        self.log.members().iter().any(|member| member.id == named).then_some(named)
    }
}
