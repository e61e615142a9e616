//! The table of sealing tasks: which worker has which task.
//!
//! The coordinator keeps it in memory. The next coordinator can restore it: it asks the workers for their tasks, and
//! learns of the others from the clients that wait for them.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, NodeId, RequestId};

/// Maximum number of tasks in the table. Further ones are assigned, but not remembered.
const MAX_TASKS: usize = 65_536;
/// Number of ended tasks that are remembered.
const MAX_ENDED: usize = 256;
/// A task is given up if its client has been silent for this long.
const ORPHANED_AFTER: Duration = Duration::from_secs(10);

/// The tasks that a coordinator has assigned, and the latest of those that have ended. Times are durations since the start of
/// any monotonic clock.
#[derive(Debug, Default)]
pub struct TaskTable {
    /// By the id of the request to seal.
    open: BTreeMap<RequestId, Task>,
    /// The oldest first.
    ended: VecDeque<TaskRecord>,
    counts: TaskCounts,
}

#[derive(Debug, Clone, Copy)]
struct Task {
    worker: NodeId,
    began: Duration,
    /// When the client last asked about it, or the worker last reported it.
    heard: Duration,
    /// The number of workers to which it was assigned.
    workers: u32,
    /// Whether only the worker has reported it. The client may have moved on to another worker since.
    is_hearsay: bool,
}

/// What has happened to tasks so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TaskCounts {
    /// Tasks that were assigned for the first time.
    pub assigned: u64,
    /// How often a task was assigned to another worker.
    pub reassigned: u64,
    /// Tasks whose clients have acknowledged the result.
    pub acknowledged: u64,
    /// Tasks that were given up because their clients were silent.
    pub orphaned: u64,
}

/// The state of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TaskState {
    /// A worker has it, or the client is about to acknowledge the result.
    Assigned,
    /// The client has acknowledged the result.
    Acknowledged,
    /// The task was given up because its client was silent.
    Orphaned,
}

/// A task, as shown to operators.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskRecord {
    /// The id that the sealed image has, or will have.
    pub image: ImageId,
    /// The worker to which it was last assigned.
    pub worker: NodeId,
    /// Its state.
    pub state: TaskState,
    /// The time since it was first assigned, or from then to its end, in milliseconds.
    pub age_ms: u64,
    /// The number of workers to which it was assigned.
    pub workers: u32,
}

impl Task {
    fn record(&self, task: RequestId, state: TaskState, now: Duration) -> TaskRecord {
        let Self { worker, began, workers, .. } = *self;
        let age_ms = now.saturating_sub(began).as_millis() as u64;
        TaskRecord { image: ImageId(task.0), worker, state, age_ms, workers }
    }
}

impl TaskTable {
    /// The worker for a task. As long as that worker is not in `avoid`, the answer stays the same, however often the client
    /// asks. Otherwise `choose` names another one.
    pub fn assign(
        &mut self,
        task: RequestId,
        avoid: &[NodeId],
        now: Duration,
        choose: impl FnOnce() -> NodeId,
    ) -> NodeId {
        if let Some(known) = self.open.get_mut(&task) {
            (known.heard, known.is_hearsay) = (now, false);
            if avoid.contains(&known.worker) {
                let worker = choose();
                // `choose` returns the same worker if there is no other.
                if worker != known.worker {
                    known.worker = worker;
                    known.workers += 1;
                    self.counts.reassigned += 1;
                }
            }
            return known.worker;
        }
        let worker = choose();
        self.counts.assigned += 1;
        self.insert(task, worker, now, false);
        worker
    }

    /// Notes that a client waits for a task at `worker`. If this coordinator has not assigned the task, an earlier one has.
    pub fn claim(&mut self, task: RequestId, worker: NodeId, now: Duration) {
        if let Some(known) = self.open.get_mut(&task) {
            known.heard = now;
            if std::mem::take(&mut known.is_hearsay) {
                known.worker = worker;
            }
        } else if !self.is_acknowledged(task) {
            self.insert(task, worker, now, false);
        }
    }

    /// Notes that `worker` is working on these tasks. Those that this coordinator does not know were assigned by an earlier
    /// one.
    pub fn adopt(&mut self, tasks: &[RequestId], worker: NodeId, now: Duration) {
        for task in tasks {
            if !self.open.contains_key(task) && !self.is_acknowledged(*task) {
                self.insert(*task, worker, now, true);
            }
        }
    }

    fn insert(&mut self, task: RequestId, worker: NodeId, now: Duration, is_hearsay: bool) {
        if self.open.len() < MAX_TASKS {
            self.open.insert(task, Task { worker, began: now, heard: now, workers: 1, is_hearsay });
        }
    }

    /// A claim may arrive after the acknowledgement.
    fn is_acknowledged(&self, task: RequestId) -> bool {
        let ended = |record: &TaskRecord| record.image.0 == task.0 && record.state == TaskState::Acknowledged;
        self.ended.iter().any(ended)
    }

    /// The worker that has a task; `None` if the task is not in the table.
    pub fn worker(&self, task: RequestId) -> Option<NodeId> {
        self.open.get(&task).map(|known| known.worker)
    }

    /// Ends a task, because its client has acknowledged the result.
    pub fn acknowledge(&mut self, task: RequestId, now: Duration) {
        if let Some(known) = self.open.remove(&task) {
            self.counts.acknowledged += 1;
            self.end(known.record(task, TaskState::Acknowledged, now));
        }
    }

    /// Assigns the tasks of lost workers to others, and gives up those whose clients are silent. `choose` returns
    /// another worker than the given one, if there is one. Returns whether any task has moved.
    pub fn tend(
        &mut self,
        now: Duration,
        is_lost: impl Fn(NodeId) -> bool,
        mut choose: impl FnMut(NodeId) -> Option<NodeId>,
    ) -> bool {
        let mut orphans = Vec::new();
        let before = self.counts.reassigned;
        for (task, known) in &mut self.open {
            if now.saturating_sub(known.heard) > ORPHANED_AFTER {
                orphans.push(*task);
            } else if is_lost(known.worker)
                && let Some(other) = choose(known.worker).filter(|other| *other != known.worker)
            {
                (known.worker, known.is_hearsay) = (other, false);
                known.workers += 1;
                self.counts.reassigned += 1;
            }
        }
        for task in orphans {
            if let Some(known) = self.open.remove(&task) {
                self.counts.orphaned += 1;
                self.end(known.record(task, TaskState::Orphaned, now));
            }
        }
        self.counts.reassigned > before
    }

    fn end(&mut self, record: TaskRecord) {
        if self.ended.len() == MAX_ENDED {
            self.ended.pop_front();
        }
        self.ended.push_back(record);
    }

    /// Forgets all tasks, because another node has coordinated since. The counts remain.
    pub fn clear(&mut self) {
        self.open.clear();
        self.ended.clear();
    }

    /// Up to `limit` tasks in the table, the oldest first, and those that have ended lately, the latest first.
    pub fn records(&self, limit: usize, now: Duration) -> Vec<TaskRecord> {
        let open = self.open.iter().map(|(task, known)| known.record(*task, TaskState::Assigned, now));
        open.take(limit).chain(self.ended.iter().rev().copied()).collect()
    }

    /// The number of tasks in the table.
    pub fn len(&self) -> usize {
        self.open.len()
    }

    /// Whether no task is in the table.
    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// What has happened to tasks so far.
    pub fn counts(&self) -> TaskCounts {
        self.counts
    }
}

#[cfg(test)]
mod tests;
