//! Raft as the [`ReplicatedLog`] of a node.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::{sync::watch, time::Instant};
use veil_directory::{Action, Actor, Applied};
use veil_types::{Member, NodeId, RequestId};
use veil_wire::client::{Leadership, MemberError, MemberRole, NodeTiming};

use crate::{
    BarrierError, ChangeError, DiskId, Judgement, LocalDirectory, News, Progress, ProposeError,
    ReplicatedLog, Time, TransferFailure, raft::Consensus,
};

impl ReplicatedLog for Consensus {
    fn propose(
        &self,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> BoxFuture<'_, Result<Applied, ProposeError>> {
        Box::pin(self.propose(request, actor, action))
    }

    fn propose_to<'a>(
        &'a self,
        leader: &'a Member,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> BoxFuture<'a, Result<Applied, ProposeError>> {
        Box::pin(self.propose_to(leader, request, actor, action))
    }

    fn read_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(self.read_barrier())
    }

    fn leader_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(self.leader_barrier())
    }

    fn leader_caught_up(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(self.leader_caught_up())
    }

    fn directory(&self) -> LocalDirectory<'_> {
        self.directory()
    }

    fn news(&self) -> &News {
        self.machine.news()
    }

    fn age(&self) -> Option<Duration> {
        self.age()
    }

    fn progress(&self) -> Progress {
        self.progress()
    }

    fn leads(&self) -> bool {
        self.leads()
    }

    fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership()
    }

    fn transfer(&self, to: Option<NodeId>) -> BoxFuture<'_, Result<Leadership, TransferFailure>> {
        Box::pin(self.transfer(to))
    }

    fn hand_over(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.hand_over())
    }

    fn leader_silence(&self) -> Option<Duration> {
        self.leader_silence()
    }

    fn round_trip(&self) -> Duration {
        self.round_trip().bound()
    }

    fn leader_index(&self) -> u64 {
        self.leader_index()
    }

    fn timing(&self) -> NodeTiming {
        self.timing()
    }

    fn check_leader(&self, urgent: bool) {
        self.check_leader(urgent);
    }

    fn wake(&self) {
        self.contacts.quiescence.wake();
    }

    fn rests(&self) -> bool {
        self.contacts.quiescence.until() > Instant::now()
    }

    fn is_gone(&self, node: NodeId) -> bool {
        self.contacts.evidence(|evidence| evidence.refuses(node))
    }

    fn departures(&self) -> watch::Receiver<()> {
        self.contacts.news()
    }

    fn is_put_back(&self) -> bool {
        self.is_put_back()
    }

    fn members(&self) -> Vec<Member> {
        self.members()
    }

    fn roles(&self) -> BoxFuture<'_, Result<Vec<MemberRole>, BarrierError>> {
        Box::pin(self.roles())
    }

    fn disk_of_newcomer<'a>(
        &'a self,
        member: &'a Member,
        until: Instant,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<DiskId, MemberError>> {
        Box::pin(async move { Ok(self.who_answers_nodes(member, until, timeout).await?.disk) })
    }

    fn add_member(
        &self,
        member: Member,
        votes: bool,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(self.add_member(member, votes, timeout))
    }

    fn remove_member(&self, id: NodeId) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(self.remove_member(id))
    }

    fn clock(&self) -> Judgement {
        self.clock()
    }

    fn time(&self) -> Time {
        self.time()
    }

    fn failed(&self) -> BoxFuture<'_, String> {
        Box::pin(self.failed())
    }

    fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.stop())
    }
}
