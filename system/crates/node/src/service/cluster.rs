//! Requests about the members of the cluster and its leader.

use std::time::Duration;

use tokio::time::Instant;
use veil_consensus::{ChangeError, TransferFailure};
use veil_directory::{Actor, Permission};
use veil_types::{Member, NodeId};
use veil_wire::client::{ADD_TIMEOUT_MAX_MS, Answer, Leadership, Reply, ServiceError, WATCH_TIMEOUT_MS};

use super::ClientService;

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
}
