//! A log in a database as the [`ReplicatedLog`] of a node.

use std::{future::ready, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use tokio::{sync::watch, time::Instant};
use veil_directory::{Action, Actor, Applied};
use veil_types::{Member, NodeId, RequestId};
use veil_wire::{
    client::{Leadership, MemberError, MemberRole},
    server::{Caller, Service},
};

use super::SqlLog;
use crate::{
    BarrierError, ChangeError, DiskId, Judgement, LocalDirectory, News, Progress, ProposeError,
    ReplicatedLog, Time, TransferFailure,
    raft::{ClusterAnswer, ClusterRequest, NodeIdentity, who_answers_nodes},
};

impl ReplicatedLog for SqlLog {
    fn propose(
        &self,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> BoxFuture<'_, Result<Applied, ProposeError>> {
        Box::pin(self.append(request, actor, action))
    }

    fn propose_to<'a>(
        &'a self,
        leader: &'a Member,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> BoxFuture<'a, Result<Applied, ProposeError>> {
        Box::pin(self.append_at(leader, request, actor, action))
    }

    /// The database contains everything that was acknowledged, whoever leads.
    fn read_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(self.looks.next())
    }

    fn leader_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(async move { self.confirm().await.map(|_epoch| ()) })
    }

    /// A node reads the log after it has taken the lease, and leads only after that.
    fn leader_caught_up(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(ready(self.leads_in().map(|_epoch| ()).ok_or(BarrierError::NotLeader)))
    }

    fn directory(&self) -> LocalDirectory<'_> {
        self.machine.directory()
    }

    fn news(&self) -> &News {
        self.machine.news()
    }

    fn age(&self) -> Option<Duration> {
        self.seen.lock().reflected.map(|at| at.elapsed())
    }

    fn progress(&self) -> Progress {
        self.seen.lock().progress
    }

    fn leads(&self) -> bool {
        self.leads_in().is_some()
    }

    fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    fn transfer(&self, to: Option<NodeId>) -> BoxFuture<'_, Result<Leadership, TransferFailure>> {
        Box::pin(self.leave_to(to))
    }

    fn hand_over(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.retire())
    }

    fn leader_silence(&self) -> Option<Duration> {
        self.seen.lock().led.map(|at| at.elapsed())
    }

    fn is_gone(&self, _node: NodeId) -> bool {
        false
    }

    fn departures(&self) -> watch::Receiver<()> {
        self.departures.subscribe()
    }

    fn is_put_back(&self) -> bool {
        false
    }

    fn members(&self) -> Vec<Member> {
        self.seen.lock().members.iter().map(|role| role.member.clone()).collect()
    }

    fn roles(&self) -> BoxFuture<'_, Result<Vec<MemberRole>, BarrierError>> {
        Box::pin(async move {
            self.confirm().await?;
            Ok(self.seen.lock().members.clone())
        })
    }

    fn disk_of_newcomer<'a>(
        &'a self,
        member: &'a Member,
        until: Instant,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<DiskId, MemberError>> {
        Box::pin(async move { Ok(who_answers_nodes(&*self.network, member, until, timeout).await?.disk) })
    }

    /// The node need not catch up first: no majority depends on it.
    fn add_member(
        &self,
        member: Member,
        votes: bool,
        _timeout: Duration,
    ) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(self.admit(member, votes))
    }

    fn remove_member(&self, id: NodeId) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(self.dismiss(id))
    }

    fn clock(&self) -> Judgement {
        self.clock.judge()
    }

    fn time(&self) -> Time {
        self.clock.time()
    }

    fn failed(&self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            let mut ending = self.ending.subscribe();
            let told = ending.wait_for(Option::is_some).await;
            // Cannot fail: `self` owns the sender.
            told.ok().and_then(|reason| reason.clone()).unwrap_or_default()
        })
    }

    fn stop(&self) -> BoxFuture<'_, ()> {
        self.lose_leader();
        Box::pin(ready(()))
    }
}

/// Answers other nodes. Most of what they need to know about each other is in the database.
impl Service for SqlLog {
    type Request = ClusterRequest;
    type Answer = ClusterAnswer;

    async fn answer(self: Arc<Self>, _caller: Caller, request: ClusterRequest) -> ClusterAnswer {
        match request {
            ClusterRequest::Propose { request, actor, action } => {
                ClusterAnswer::Proposed(self.append(request, actor, action).await)
            }
            ClusterRequest::Greet => ClusterAnswer::Identity(NodeIdentity {
                node: self.id,
                disk: self.disk,
                run: self.disk,
                empty: true,
                held: None,
            }),
            ClusterRequest::Raft { .. }
            | ClusterRequest::Hold
            | ClusterRequest::ReadIndex
            | ClusterRequest::Coordinate(_) => {
                let reason = "this node keeps its log in a database: `store` has to be the same on all nodes";
                ClusterAnswer::Failed(reason.to_owned())
            }
        }
    }
}
