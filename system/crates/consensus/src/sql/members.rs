//! The members of the cluster, and transfers of the leadership.
//!
//! A node that joins needs no copy of the log, and no majority depends on it. So a change of the members is a change of one
//! row.

use std::{sync::atomic::Ordering, time::Duration};

use tokio::time::{Instant, timeout};
use veil_types::{Member, NodeId};
use veil_wire::client::{Leadership, MemberError, MemberRole, TransferError};

use super::{
    SqlLog,
    lease::LEASE,
    store::{Lease, StoreError, within},
};
use crate::{BarrierError, ChangeError, TransferFailure, raft::who_answers_nodes};

/// How long another node may take to lead after this one has left it the lease. After half of this time, any node may
/// take the lease.
const HAND_OVER: Duration = Duration::from_secs(2);

impl SqlLog {
    /// Waits until this node knows everything that was acknowledged before the call, and that it leads. Returns the epoch.
    pub(super) async fn confirm(&self) -> Result<u64, BarrierError> {
        self.looks.next().await?;
        self.leads_in().ok_or(BarrierError::NotLeader)
    }

    /// Makes a node a member, or gives a member a vote: only voters lead.
    pub(super) async fn admit(&self, member: Member, votes: bool) -> Result<(), ChangeError> {
        let _change = self.changing.try_lock().map_err(|_| MemberError::InProgress)?;
        let epoch = self.confirm().await?;
        let known = self.seen.lock().members.clone();
        let mut members = known.clone();
        match members.iter().position(|role| role.member.id == member.id) {
            None => members.push(MemberRole { member, voter: votes }),
            Some(at) if members[at].member != member => {
                return Err(MemberError::OtherAddress { known: members[at].member.clone() }.into());
            }
            Some(at) if votes && !members[at].voter => members[at].voter = true,
            Some(_) => return Ok(()),
        }
        self.install(epoch, &known, &members).await
    }

    /// Removes a member. Its process ends when it learns of that.
    pub(super) async fn dismiss(&self, id: NodeId) -> Result<(), ChangeError> {
        let change = self.changing.try_lock().map_err(|_| MemberError::InProgress)?;
        let epoch = self.confirm().await?;
        let known = self.seen.lock().members.clone();
        if !known.iter().any(|role| role.member.id == id) {
            return Err(MemberError::Unknown { id }.into());
        }
        if !known.iter().any(|role| role.voter && role.member.id != id) {
            return Err(MemberError::Last { id }.into());
        }
        if id == self.id {
            drop(change);
            // The next leader removes the member.
            let _ = self.leave_to(None).await;
            return Err(ChangeError::NotLeader);
        }
        let others: Vec<_> = known.iter().filter(|role| role.member.id != id).cloned().collect();
        self.install(epoch, &known, &others).await
    }

    async fn install(
        &self,
        epoch: u64,
        known: &[MemberRole],
        members: &[MemberRole],
    ) -> Result<(), ChangeError> {
        match within(LEASE, self.store.set_members(epoch, known, members)).await {
            Ok(true) => {
                // This node learns of the change with the next look, or with a later one if that fails.
                let _ = self.looks.next().await;
                Ok(())
            }
            Ok(false) => Err(ChangeError::NotLeader),
            Err(StoreError::Conflict(reason)) => Err(ChangeError::Unconfirmed(reason)),
            Err(StoreError::Failed(reason)) => Err(ChangeError::OutcomeUnknown(reason)),
        }
    }

    /// Leaves the lease to `to`, or to any voter that answers, and returns the new leader.
    pub(super) async fn leave_to(&self, to: Option<NodeId>) -> Result<Leadership, TransferFailure> {
        let epoch = self.leads_in().ok_or(TransferFailure::NotLeader)?;
        let members = self.seen.lock().members.clone();
        if let Some(id) = to {
            let role = members.iter().find(|role| role.member.id == id);
            let refused = match role {
                Some(_) if id == self.id => Some(TransferError::LeadsAlready { id }),
                Some(role) if role.voter => None,
                Some(_) => Some(TransferError::NoVote { id }),
                None => Some(TransferError::Unknown { id }),
            };
            if let Some(refused) = refused {
                return Err(refused.into());
            }
        }
        let others = members.into_iter().filter(|role| role.voter && role.member.id != self.id);
        let mut failure = TransferError::Alone;
        for MemberRole { member, .. } in others.filter(|role| to.is_none_or(|to| to == role.member.id)) {
            let began = Instant::now();
            // Asks once.
            match who_answers_nodes(&*self.network, &member, began, Duration::ZERO).await {
                Ok(_) => return self.leave(epoch, member.id).await,
                Err(_) => failure = TransferError::NotCaughtUp { id: member.id, waited: began.elapsed() },
            }
        }
        Err(failure.into())
    }

    async fn leave(&self, epoch: u64, to: NodeId) -> Result<Leadership, TransferFailure> {
        let lease = Lease { epoch: epoch + 1, holder: Some(to), process: String::new(), left: LEASE };
        match within(LEASE, self.store.grant(epoch, &lease)).await {
            Ok(true) => {}
            Ok(false) => return Err(TransferFailure::NotLeader),
            Err(error) => return Err(TransferFailure::Stopped(error.to_string())),
        }
        let began = Instant::now();
        match self.next_leader(epoch).await {
            Some(now) => match now.leader.as_ref().map(|leader| leader.id) {
                Some(leader) if leader != to => Err(TransferError::Elsewhere { id: to, leader }.into()),
                _ => Ok(now),
            },
            None => Err(TransferError::NotTaken { id: to, waited: began.elapsed() }.into()),
        }
    }

    /// Waits until there is a leader in a later epoch.
    async fn next_leader(&self, epoch: u64) -> Option<Leadership> {
        let mut leadership = self.leadership.subscribe();
        self.looks.want();
        let next = leadership.wait_for(|now| now.term > epoch && now.leader.is_some());
        let next = timeout(HAND_OVER, next).await.ok()?.ok()?.clone();
        Some(next)
    }

    /// Gives the lease back before this node stops, and waits until another node leads.
    pub(super) async fn retire(&self) {
        self.leaving.store(true, Ordering::SeqCst);
        let Some(epoch) = self.leads_in() else { return };
        let lease = Lease { epoch: epoch + 1, holder: None, process: String::new(), left: Duration::ZERO };
        let given_back = within(LEASE, self.store.grant(epoch, &lease)).await;
        let is_alone = !self.seen.lock().members.iter().any(|role| role.voter && role.member.id != self.id);
        if given_back == Ok(true) && !is_alone && self.next_leader(epoch).await.is_none() {
            tracing::warn!("no other node has taken over the leadership within {HAND_OVER:?}");
        }
    }
}
