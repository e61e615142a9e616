//! Answers the requests of other nodes.

use std::sync::{Arc, atomic::Ordering};

use futures_util::future::BoxFuture;
use openraft::{async_runtime::watch::WatchReceiver, raft::VoteRequest};
use tokio::time::Instant;
use veil_types::mutant::{Mutant, is_planted};
use veil_wire::{
    client::ClockError,
    server::{Caller, Service},
};

use super::{
    contacts::HOLD,
    message::{ClusterAnswer, ClusterRequest, RaftMessage},
};
use crate::raft::types::AppendAnswer;
use crate::{
    Judgement,
    raft::{
        Consensus,
        invariants::check_granted,
        tracking::promise::{DiskState, Promise},
        types::TypeConfig,
    },
};

/// Runs where Raft runs.
impl Service for Consensus {
    type Request = ClusterRequest;
    type Answer = ClusterAnswer;

    async fn answer(self: Arc<Self>, caller: Caller, request: ClusterRequest) -> ClusterAnswer {
        Self::answer(&self, request, caller.connection).await
    }

    fn gone(&self, caller: &Caller) {
        self.lose(caller.connection);
    }
}

impl Consensus {
    /// Answers a request of another node. `connection` identifies the connection that it came on.
    pub fn answer(&self, request: ClusterRequest, connection: u64) -> BoxFuture<'_, ClusterAnswer> {
        Box::pin(self.dispatch(request, connection))
    }

    /// Rare requests are boxed, because the future of every append would be as large as theirs.
    async fn dispatch(&self, request: ClusterRequest, connection: u64) -> ClusterAnswer {
        match request {
            ClusterRequest::Raft { to, told, message } if to == self.disk => {
                self.account(&told);
                let is_candidate = matches!(message, RaftMessage::PreVote(_) | RaftMessage::Vote(_));
                let answer = self.answer_member(message, connection).await;
                if is_candidate {
                    self.ballots.vote(&answer);
                }
                answer
            }
            ClusterRequest::Raft { to, .. } => self.refuse(to),
            ClusterRequest::Propose { request, actor, action } => {
                ClusterAnswer::Proposed(Box::pin(self.propose(request, actor, action)).await)
            }
            ClusterRequest::ReadIndex => ClusterAnswer::ReadIndex(self.read_index().await),
            // A node that holds such elections answers this itself.
            ClusterRequest::Coordinate(_) => {
                ClusterAnswer::Failed("the leader of the log coordinates this cluster".to_owned())
            }
            ClusterRequest::Greet => match self.identity().await {
                Ok(identity) => ClusterAnswer::Identity(identity),
                Err(reason) => ClusterAnswer::Failed(reason),
            },
            ClusterRequest::Hold => {
                self.is_listed.store(true, Ordering::Relaxed);
                let asked = Instant::now();
                tokio::time::sleep(HOLD).await;
                ClusterAnswer::Held {
                    acknowledged: self.report(asked),
                    pace: self.disk_pace(),
                    clock_ms: self.clocks.own_ms(),
                    disk: self.disk,
                    stand: self.holdings(),
                }
            }
        }
    }

    /// What this node's disk contains, without what is known to be committed.
    fn durable(&self) -> DiskState {
        let (term, last) = self.housekeeping.log.durable();
        DiskState {
            term,
            last: last.max(self.machine.snapshots().last_covered()),
            held: None,
            put_back: false,
        }
    }

    /// What this node's disk contains.
    fn holdings(&self) -> DiskState {
        let durable = self.durable();
        // An applied entry may have been committed by the others before it was written here.
        let applied = self.machine.look(|state| state.applied);
        let put_back = self.promises.was_put_back();
        DiskState { held: applied.min(durable.last), put_back, ..durable }
    }

    /// Compares what others remember about this node with what it has.
    fn account(&self, told: &Promise) {
        self.promises.remind(told, &self.durable());
        if self.is_put_back() {
            self.promises.catch_up(&self.holdings());
        }
    }

    /// Whether this node lacks entries or votes that it has promised to keep. This happens if its folder was
    /// restored from a copy.
    pub fn is_put_back(&self) -> bool {
        self.promises.debt().is_some()
    }

    /// A refusal to vote, if this node or the candidate has lost data. `binding` is false for a Pre-Vote.
    fn forbids(&self, asked: &VoteRequest<TypeConfig>, binding: bool) -> Option<ClusterAnswer> {
        let candidate = asked.vote.leader_id.voted_for;
        let reason = match self.promises.is_known_to_lack(candidate, asked.last_log_id) {
            true => format!("node {candidate} was restored from a copy, and has lost committed log entries"),
            false => self.promises.forbids(&asked.vote, asked.last_log_id, binding)?,
        };
        tracing::debug!("no vote for node {candidate}: {reason}");
        Some(ClusterAnswer::Failed(reason))
    }

    /// A connection from another node has closed.
    pub fn lose(&self, connection: u64) {
        self.contacts.end(connection);
    }

    async fn answer_member(&self, mut message: RaftMessage, connection: u64) -> ClusterAnswer {
        fn or_failed<T, E: std::error::Error>(
            result: Result<T, E>,
            wrap: impl FnOnce(T) -> ClusterAnswer,
        ) -> ClusterAnswer {
            result.map_or_else(|error| ClusterAnswer::Failed(error.to_string()), wrap)
        }
        match &mut message {
            RaftMessage::Append(append) if is_planted(Mutant::IgnoredTerm) => {
                let own = self.raft.server_metrics().borrow_watched().vote;
                if own.committed && own > append.vote {
                    append.vote = own;
                }
            }
            RaftMessage::Vote(vote) | RaftMessage::PreVote(vote) if is_planted(Mutant::VoteForLaggard) => {
                let own = self.raft.data_metrics().borrow_watched().last_log;
                vote.last_log_id = vote.last_log_id.max(own);
            }
            _ => {}
        }
        let forbidden = match &message {
            RaftMessage::Vote(vote) => self.forbids(vote, true),
            RaftMessage::PreVote(vote) => self.forbids(vote, false),
            _ => None,
        };
        if let Some(refused) = forbidden {
            return refused;
        }
        match message {
            RaftMessage::Append(append) => {
                // Record this at once. The answer below waits for this node's disk, which says nothing about
                // the leader.
                if append.vote >= self.raft.server_metrics().borrow_watched().vote {
                    self.contacts.hear(append.vote.leader_id.voted_for, connection);
                }
                if !append.entries.is_empty() {
                    self.contacts.expect_entries(&append.entries);
                }
                // No later leader is elected by this node before it has another vote on its disk.
                let is_probe =
                    append.entries.is_empty() && append.prev_log_id.or(append.leader_commit).is_none();
                if is_probe
                    && !is_planted(Mutant::ConfirmationAfterFlush)
                    && self.housekeeping.log.vote() == Some(append.vote)
                {
                    return ClusterAnswer::Append(AppendAnswer::Success);
                }
                let now = Instant::now();
                if self.disk_hangs(now) {
                    // While Raft waits for the disk, further entries would pile up in memory. The leader
                    // sends them again.
                    let waited = self.disk_waits(now);
                    return ClusterAnswer::Failed(format!(
                        "the disk has not finished a write for {} ms",
                        waited.as_millis()
                    ));
                }
                let end = crate::raft::types::end_of(&append);
                let answer = self.raft.append_entries(append).await;
                or_failed(answer, |result| ClusterAnswer::Append(AppendAnswer::of(result, end)))
            }
            // The leader itself asked for this election, so its lease does not count.
            RaftMessage::Vote(vote) if vote.leadership_transfer_from.is_some() => {
                self.vote(self.despite_lease(vote)).await
            }
            RaftMessage::Vote(vote) => match self.defend_leader().await {
                Some(refused) => refused,
                None if self.is_stepping_down() => self.vote(self.despite_lease(vote)).await,
                None => self.vote(vote).await,
            },
            RaftMessage::PreVote(vote) => match self.defend_leader().await.or_else(|| self.contest(&vote)) {
                Some(refused) => refused,
                None if self.is_stepping_down() => ClusterAnswer::Vote(self.would_vote(&vote)),
                None => or_failed(self.raft.pre_vote(vote).await, ClusterAnswer::Vote),
            },
            RaftMessage::TransferLeader(transfer) => {
                self.contacts.end_quiescence();
                // The other nodes are only told, so that they no longer wait for the old leader.
                if transfer.to_node_id() == self.raft.node_id() {
                    if let Judgement::Wrong { off_ms, against } = self.clock() {
                        return ClusterAnswer::Failed(ClockError::Wrong { off_ms, against }.to_string());
                    }
                    if self.disk_hangs(Instant::now()) {
                        return ClusterAnswer::Failed("the disk hangs".to_owned());
                    }
                    if self.is_put_back() {
                        let reason = "it was restored from an older copy, and has not caught up".to_owned();
                        return ClusterAnswer::Failed(reason);
                    }
                }
                or_failed(
                    Box::pin(self.raft.handle_transfer_leader(transfer)).await,
                    ClusterAnswer::TransferLeader,
                )
            }
            RaftMessage::Snapshot(piece) => Box::pin(self.take_snapshot_piece(piece)).await,
            RaftMessage::Resign(vote) => {
                // Ignore a late message of an earlier leader.
                if vote == self.raft.server_metrics().borrow_watched().vote {
                    self.contacts.resign(vote.leader_id.voted_for, vote.leader_id.term);
                }
                ClusterAnswer::Resigned
            }
            RaftMessage::LeadOn(vote) => {
                self.contacts.lead_on(vote.leader_id.voted_for, vote.leader_id.term);
                ClusterAnswer::Resigned
            }
            RaftMessage::Ping(vote) => self.answer_ping(vote),
            RaftMessage::Rest(vote) => self.answer_quiescence(vote, connection),
        }
    }

    /// Makes openraft ignore the lease of this node's leader. It still compares the logs and writes the vote to disk.
    fn despite_lease(&self, request: VoteRequest<TypeConfig>) -> VoteRequest<TypeConfig> {
        let leader = self.raft.server_metrics().borrow_watched().vote;
        VoteRequest { leadership_transfer_from: Some(leader), ..request }
    }

    /// Lets openraft decide about a vote.
    async fn vote(&self, request: VoteRequest<TypeConfig>) -> ClusterAnswer {
        let vote = request.vote;
        let answer = match self.raft.vote(request).await {
            Ok(answer) => answer,
            Err(error) => return ClusterAnswer::Failed(error.to_string()),
        };
        if answer.vote_granted
            && let Err(violation) = check_granted(self.housekeeping.log.vote(), vote)
        {
            self.ending.tell(&violation.to_string());
            return ClusterAnswer::Failed(violation.to_string());
        }
        ClusterAnswer::Vote(answer)
    }
}
