//! Determines which node coordinates, which means that it assigns sealing tasks.
//!
//! By default, this is the leader of the log. Otherwise, the nodes [elect](Elections) a coordinator. Clients ask the leader
//! about sealing tasks in any case, and only this file and those below it know who answers. Changes of the directory are up
//! to the leader, whichever node coordinates, and so is what the [primary](primary) does.

pub(super) mod cluster_port;
mod elections;
pub(super) mod health;
pub(super) mod primary;
pub(super) mod tasks;

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;

pub(crate) use self::elections::Elections;
use veil_consensus::ReplicatedLog;
use veil_election::{
    Coordination, Raft,
    balance::{TaskAnswer, TaskCounts, TaskRequest},
};
use veil_types::NodeId;
use veil_wire::{
    client::{Answer, Asked, ServiceError, TASK_TIMEOUT_MS},
    links::Links,
};

use self::{
    primary::{Primary, PrimaryTenure},
    tasks::Tasks,
};

/// How long a client waits for another worker before it gets an answer.
const TASK_TIMEOUT: Duration = Duration::from_millis(TASK_TIMEOUT_MS);
/// How often the coordinator looks for tasks of lost workers.
const TENDING: Duration = Duration::from_millis(100);

/// Knows which node coordinates. Clones share state.
#[derive(Clone)]
pub(crate) struct Coordinator {
    id: NodeId,
    /// The node that clients ask.
    primary: Primary,
    /// The tasks that this node has assigned.
    tasks: Arc<Tasks>,
    /// `None` if the leader coordinates.
    elections: Option<Arc<Elections>>,
}

impl Coordinator {
    /// Decides for node `id`, by who leads its log or by `elections`.
    pub(crate) fn new(
        id: NodeId,
        log: &dyn ReplicatedLog,
        tasks: Arc<Tasks>,
        elections: Option<Arc<Elections>>,
    ) -> Self {
        Self { id, primary: Primary::new(id, log), tasks, elections }
    }

    /// Who coordinates, as far as this node knows.
    pub(crate) fn coordination(&self) -> Coordination {
        match &self.elections {
            Some(elections) => elections.coordination(),
            None => Coordination::of(&Raft::new(self.id, self.primary.epoch())),
        }
    }

    /// Gets the coordinator's answer for a client that asks this leader.
    ///
    /// # Errors
    /// If this node does not lead any more, or if the coordinator has to be elected and there is none.
    pub(crate) async fn ask(&self, request: TaskRequest) -> Result<TaskAnswer, ServiceError> {
        if let Some(elections) = &self.elections {
            return elections.ask_coordinator(request).await;
        }
        let until = Instant::now() + TASK_TIMEOUT;
        loop {
            let PrimaryTenure { epoch, .. } = self.primary.tenure().await?;
            tokio::select! {
                answer = self.tasks.answer(epoch, request.clone(), until) => return Ok(answer),
                // If this node leads again, it begins with an empty table.
                () = self.primary.is_over(epoch) => {}
            }
        }
    }

    /// While this node coordinates, gives the tasks of lost workers to others. When it begins to coordinate, it asks
    /// the `nodes` for their current tasks. Never returns.
    pub(crate) async fn tend_tasks(self, nodes: Arc<Links<Asked, Answer>>) {
        let mut begun = None;
        let mut ticks = tokio::time::interval(TENDING);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let Coordination { epoch, is_own } = self.coordination();
            let Some(epoch) = epoch.filter(|_| is_own) else {
                self.tasks.forget();
                continue;
            };
            if begun.replace(epoch) != Some(epoch) {
                self.tasks.ask_workers(epoch.number, &nodes).await;
            }
            self.tasks.tend(epoch.number);
        }
    }

    /// The number of tasks that this node has assigned and that have not ended, and what has happened to tasks.
    pub(crate) fn task_counts(&self) -> (usize, TaskCounts) {
        self.tasks.counts()
    }
}

#[cfg(test)]
mod tests;
