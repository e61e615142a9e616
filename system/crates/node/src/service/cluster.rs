//! Requests about the cluster: its members, its leader, the status of this node, and sealing tasks.

use std::{future::Future, time::Duration};

use tokio::time::Instant;
use veil_consensus::{BarrierError, ChangeError, TransferFailure};
use veil_directory::{Actor, Permission};
use veil_election::balance::{TaskAnswer, TaskRequest};
use veil_types::{Member, NodeId};
use veil_wire::client::{
    ADD_TIMEOUT_MAX_MS, Answer, Leadership, NodeStatus, Reply, ServiceError, WATCH_TIMEOUT_MS,
};

use super::ClientService;
use crate::{coordinator::primary::PrimaryTenure, failure::not_leader};

impl ClientService {
    pub(super) async fn members(&self) -> Answer {
        match self.consensus.roles().await {
            Ok(roles) => Ok(Reply::Members(roles)),
            Err(error) => Err(self.not_confirmed(error).await),
        }
    }

    /// Makes a node a member, after checking that it answers at the given addresses.
    pub(super) async fn add_member(
        &self,
        actor: Actor,
        member: Member,
        votes: bool,
        timeout_ms: u64,
    ) -> Answer {
        let timeout = Duration::from_millis(timeout_ms.min(ADD_TIMEOUT_MAX_MS));
        self.authorise(actor, &Permission::Operator).await?;
        let until = Instant::now() + timeout;
        self.confirm().await?;
        self.newcomers.check(&member, timeout).await.map_err(ServiceError::Membership)?;
        let _steady = self.version.admit(&member).await?;
        let left = until.saturating_duration_since(Instant::now());
        match self.consensus.add_member(member, votes, left).await {
            Ok(()) => Ok(Reply::MemberAdded),
            Err(error) => Err(self.not_changed(error).await),
        }
    }

    pub(super) async fn remove_member(&self, actor: Actor, id: NodeId) -> Answer {
        self.authorise(actor, &Permission::Operator).await?;
        match self.consensus.remove_member(id).await {
            Ok(()) => Ok(Reply::MemberRemoved),
            Err(error) => Err(self.not_changed(error).await),
        }
    }

    pub(super) async fn watch_leadership(&self, seen: Leadership) -> Leadership {
        let mut leadership = self.consensus.leadership();
        let changed = leadership.wait_for(|now| *now != seen);
        // If nothing changes, the client gets the same answer again, which shows that this node is alive.
        let _ = tokio::time::timeout(Duration::from_millis(WATCH_TIMEOUT_MS), changed).await;
        leadership.borrow().clone()
    }

    /// Transfers the leadership from the leader of `term` to another node.
    pub(super) async fn transfer_leadership(&self, actor: Actor, term: u64, to: Option<NodeId>) -> Answer {
        if !self.leads() {
            return Err(self.not_leader().await);
        }
        self.authorise(actor, &Permission::Operator).await?;
        let known = self.consensus.leadership().borrow().clone();
        if known.term > term {
            // The leadership has already moved, probably by an earlier attempt.
            return Ok(Reply::Leadership(known));
        }
        match self.consensus.transfer(to).await {
            Ok(leadership) => Ok(Reply::Leadership(leadership)),
            Err(TransferFailure::NotLeader) => Err(self.not_leader().await),
            Err(TransferFailure::Refused(error)) => Err(ServiceError::Transfer(error)),
            Err(TransferFailure::Stopped(reason)) => Err(ServiceError::OutcomeUnknown(reason)),
        }
    }

    async fn not_changed(&self, error: ChangeError) -> ServiceError {
        match error {
            ChangeError::NotLeader => self.not_leader().await,
            ChangeError::Refused(error) => ServiceError::Membership(error),
            ChangeError::OutcomeUnknown(reason) => ServiceError::OutcomeUnknown(reason),
            ChangeError::Unconfirmed(reason) => ServiceError::Unconfirmed(reason),
        }
    }

    pub(crate) fn status(&self) -> NodeStatus {
        let progress = self.consensus.progress();
        let (users, images) = self.consensus.directory().counts();
        NodeStatus {
            node: self.id,
            disk: self.disk.to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            leadership: self.consensus.leadership().borrow().clone(),
            members: self.consensus.members(),
            applied: progress.applied,
            first_log: progress.first_log,
            last_log: progress.last_log,
            snapshot: progress.snapshot,
            health: self.health.own(),
            users: users as u64,
            images: images as u64,
            wrapping_keys: self.keys.get().ring().numbers().collect(),
            alarms: self.alarms.active(),
            clock_off_ms: self.consensus.clock().off_ms(),
        }
    }
}

/// How long a linearizable read may wait for a majority.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

impl ClientService {
    /// Whether this node leads the log. For other tasks of a single node, ask the [primary](crate::coordinator::primary).
    pub(super) fn leads(&self) -> bool {
        self.consensus.leads()
    }

    /// Waits until a majority confirms that this node leads, and the local directory reflects every change acknowledged
    /// before.
    pub(super) async fn confirm(&self) -> Result<(), ServiceError> {
        self.within_timeout(self.consensus.leader_barrier()).await
    }

    pub(super) async fn within_timeout(
        &self,
        barrier: impl Future<Output = Result<(), BarrierError>>,
    ) -> Result<(), ServiceError> {
        match tokio::time::timeout(READ_TIMEOUT, barrier).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(self.not_confirmed(error).await),
            Err(_) => Err(ServiceError::Unconfirmed(format!("no majority within {READ_TIMEOUT:?}"))),
        }
    }

    pub(super) async fn not_leader(&self) -> ServiceError {
        not_leader(self.id, self.consensus.leadership()).await
    }

    pub(super) async fn not_confirmed(&self, error: BarrierError) -> ServiceError {
        match error {
            BarrierError::NotLeader => self.not_leader().await,
            BarrierError::Unconfirmed(reason) => ServiceError::Unconfirmed(reason),
        }
    }

    /// Tells a coordinator which tasks this node is working on.
    pub(super) async fn tell_work(&self, actor: Actor) -> Answer {
        self.authorise(actor, &Permission::Operator).await?;
        Ok(Reply::Working(self.sealing.working.tasks()))
    }

    /// Answers a client that asks this node as the leader.
    pub(super) async fn ask_coordinator(&self, actor: Actor, request: TaskRequest) -> Answer {
        let PrimaryTenure { node, .. } = self.primary.tenure().await?;
        let permission = match request {
            TaskRequest::Assign { .. } | TaskRequest::Await { .. } | TaskRequest::End { .. } => {
                &Permission::AnyUser
            }
            TaskRequest::List => &Permission::Operator,
        };
        self.authorise(actor, permission).await?;
        Ok(match self.coordinator.ask(request).await? {
            TaskAnswer::Worker { node: worker } => {
                let worker = self.consensus.members().into_iter().find(|member| member.id == worker);
                // If the worker was just removed from the cluster, this node does the task.
                Reply::Worker(worker.unwrap_or(node))
            }
            TaskAnswer::Ended => Reply::Done,
            TaskAnswer::Tasks(tasks) => Reply::Tasks(tasks),
        })
    }
}
