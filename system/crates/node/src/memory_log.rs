//! A log of a single node in memory, for tests: every change is committed and applied at once, and nothing is kept.

use std::{future::ready, time::Duration};

use futures_util::future::BoxFuture;
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use tokio::{sync::watch, time::Instant};
use veil_consensus::{
    BarrierError, ChangeError, DiskId, Judgement, LocalDirectory, News, Progress, ProposeError,
    ReplicatedLog, Time, TransferFailure,
};
use veil_directory::{Action, Actor, Applied, Command, Directory, in_time};
use veil_env::{UnixClock, system_clock};
use veil_types::{Member, NodeId, RequestId};
use veil_wire::client::{Leadership, MemberError, MemberRole, TransferError};

/// The log of one node, which leads from the beginning.
pub(crate) struct SingleNode {
    member: Member,
    clock: UnixClock,
    /// The directory, and the number of changes that it reflects.
    state: RwLock<(Directory, u64)>,
    /// Committed changes that the directory does not reflect yet.
    pending: Mutex<Vec<Command>>,
    leadership: watch::Sender<Leadership>,
    news: News,
}

fn member(id: NodeId) -> Member {
    Member { id, client: format!("n{id}:clients"), cluster: format!("n{id}:nodes") }
}

impl SingleNode {
    /// The log of node `id`.
    pub(crate) fn new(id: NodeId) -> Self {
        let leadership = watch::Sender::new(Leadership { term: 1, leader: Some(member(id)) });
        Self {
            member: member(id),
            clock: system_clock(),
            state: RwLock::default(),
            pending: Mutex::default(),
            leadership,
            news: News::default(),
        }
    }

    /// Makes a node the leader of the next term, as if it had been elected. If it is another node, this log accepts no
    /// proposals.
    pub(crate) fn elect(&self, id: NodeId) {
        self.leadership.send_modify(|now| *now = Leadership { term: now.term + 1, leader: Some(member(id)) });
    }

    /// Commits a change that is only applied once somebody waits for it, as if this node had just restarted, or another
    /// one had led in the meantime.
    pub(crate) fn commit_unapplied(&self, request: RequestId, actor: Actor, action: Action) {
        let command = Command { request, at_ms: (self.clock)(), actor, action };
        self.pending.lock().push(command);
    }

    /// Applies all committed changes.
    fn catch_up(&self) {
        let (directory, applied) = &mut *self.state.write();
        for command in self.pending.lock().drain(..) {
            *applied += 1;
            // Nobody waits for the answer.
            let _ = directory.apply(command);
        }
    }

    fn apply(&self, request: RequestId, actor: Actor, action: Action) -> Result<Applied, ProposeError> {
        if !self.leads() {
            return Err(ProposeError::NotLeader);
        }
        self.catch_up();
        let at_ms = (self.clock)();
        in_time(request, at_ms).map_err(ProposeError::Declined)?;
        let (directory, applied) = &mut *self.state.write();
        *applied += 1;
        let answer = directory.apply(Command { request, at_ms, actor, action });
        self.news.tell(directory.told());
        Ok(answer)
    }

    fn barrier(&self) -> Result<(), BarrierError> {
        self.catch_up();
        if self.leads() { Ok(()) } else { Err(BarrierError::NotLeader) }
    }

    /// The error for any other node, which cannot become a member.
    fn alone(id: NodeId, waited: Duration) -> MemberError {
        MemberError::NotCaughtUp { id, waited, reason: "this log has a single node".to_owned() }
    }
}

impl ReplicatedLog for SingleNode {
    fn propose(
        &self,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> BoxFuture<'_, Result<Applied, ProposeError>> {
        Box::pin(ready(self.apply(request, actor, action)))
    }

    fn propose_to<'a>(
        &'a self,
        _leader: &'a Member,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> BoxFuture<'a, Result<Applied, ProposeError>> {
        self.propose(request, actor, action)
    }

    fn read_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(ready(self.barrier()))
    }

    fn leader_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(ready(self.barrier()))
    }

    fn leader_caught_up(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(ready(self.barrier()))
    }

    fn directory(&self) -> LocalDirectory<'_> {
        let state = self.state.read();
        let applied = state.1;
        LocalDirectory::new(RwLockReadGuard::map(state, |(directory, _)| directory), applied)
    }

    fn news(&self) -> &News {
        &self.news
    }

    fn age(&self) -> Option<Duration> {
        Some(Duration::ZERO)
    }

    fn progress(&self) -> Progress {
        let applied = self.state.read().1;
        Progress { first_log: applied + 1, last_log: applied, applied, snapshot: 0 }
    }

    fn leads(&self) -> bool {
        self.leadership.borrow().leader.as_ref().is_some_and(|leader| leader.id == self.member.id)
    }

    fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    fn transfer(&self, _to: Option<NodeId>) -> BoxFuture<'_, Result<Leadership, TransferFailure>> {
        Box::pin(ready(Err(TransferError::Alone.into())))
    }

    fn hand_over(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }

    fn leader_silence(&self) -> Option<Duration> {
        None
    }

    fn is_gone(&self, _node: NodeId) -> bool {
        false
    }

    fn departures(&self) -> watch::Receiver<()> {
        watch::Sender::new(()).subscribe()
    }

    fn is_put_back(&self) -> bool {
        false
    }

    fn members(&self) -> Vec<Member> {
        vec![self.member.clone()]
    }

    fn roles(&self) -> BoxFuture<'_, Result<Vec<MemberRole>, BarrierError>> {
        let own = MemberRole { member: self.member.clone(), voter: true };
        Box::pin(ready(self.barrier().map(|()| vec![own])))
    }

    fn disk_of_newcomer<'a>(
        &'a self,
        member: &'a Member,
        _until: Instant,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<DiskId, MemberError>> {
        Box::pin(ready(Err(Self::alone(member.id, timeout))))
    }

    fn add_member(
        &self,
        member: Member,
        _votes: bool,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(ready(Err(Self::alone(member.id, timeout).into())))
    }

    fn remove_member(&self, id: NodeId) -> BoxFuture<'_, Result<(), ChangeError>> {
        let own = id == self.member.id;
        let refused = if own { MemberError::Last { id } } else { MemberError::Unknown { id } };
        Box::pin(ready(Err(refused.into())))
    }

    fn clock(&self) -> Judgement {
        Judgement::Right { off_ms: 0 }
    }

    fn time(&self) -> Time {
        Time { now_ms: (self.clock)(), agreed: true }
    }

    fn failed(&self) -> BoxFuture<'_, String> {
        Box::pin(std::future::pending())
    }

    fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
