//! Decides when this node stands for election: once it considers the leader dead or lost, and it is its turn.
//! This replaces openraft's election timer. Pre-Vote, and everything that makes elections safe, is
//! openraft's.

use std::time::Duration;

use openraft::{
    ServerState,
    async_runtime::watch::WatchReceiver,
    raft::{TransferLeaderRequest, VoteRequest, VoteResponse},
};
use tokio::time::{Instant, sleep_until};
use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};
use veil_wire::round_trip::RoundTrip;

use crate::{
    Judgement,
    raft::{
        Consensus,
        network::message::ClusterAnswer,
        tracking::suspicion::{Attention, REFUSED_PAUSE, SLOT, UNANSWERED_PAUSE, Verdict, until_next_try},
        types::{TypeConfig, Vote},
    },
};

/// What this node knows about the current term when it considers standing for election.
struct Situation {
    vote: Vote,
    /// The current leader, if it is another node.
    leader: Option<NodeId>,
    /// The possible candidates.
    candidates: Vec<NodeId>,
    /// To the most distant of them. The leader and the learners have no part in the election.
    round_trip: RoundTrip,
    /// Those that take turns, and this node's position among them.
    turns: Vec<NodeId>,
    rank: u32,
}

impl Consensus {
    /// Stands for election whenever necessary. Returns when Raft has stopped.
    pub(crate) async fn campaign(&self) {
        let mut metrics = self.raft.server_metrics();
        let mut news = self.contacts.news();
        let mut attention = Attention::new(Instant::now());
        // The vote of the leader that was given up, and when.
        let mut given_up: Option<(Vote, Instant)> = None;
        // The current vote, and when it was first seen.
        let mut vote_since: Option<(Vote, Instant)> = None;
        // When this node last stood for election, and how often it had been refused by then.
        let mut last_try: Option<(Instant, u64)> = None;
        let mut last_leader = None;
        loop {
            let now = Instant::now();
            let Some(situation) = self.situation() else {
                (given_up, vote_since) = (None, None);
                attention = Attention::new(now);
                if metrics.changed().await.is_err() {
                    return;
                }
                continue;
            };
            let since = match vote_since {
                Some((vote, since)) if vote == situation.vote => since,
                _ => {
                    attention = Attention::new(now);
                    vote_since.insert((situation.vote, now)).1
                }
            };
            let term = situation.vote.leader_id.term;
            let ranks = situation.turns.len() as u32;
            last_leader = situation.leader.or(last_leader);
            let (verdict, heard) = match situation.leader {
                Some(leader) => self.contacts.evidence(|evidence| {
                    (evidence.verdict(leader, term, self.lease, now), evidence.silent_since(leader, term))
                }),
                // An election is in progress or has failed.
                None => (Verdict::Silent, Some(since)),
            };
            let silence = attention.look(heard.max(Some(since)), now);
            let alone = ranks == 1 && situation.leader.is_none();
            let split = situation.leader.is_none()
                && !is_planted(Mutant::SplitVoteWaits)
                && self.contacts.evidence(|evidence| {
                    evidence.is_split(term, *self.raft.node_id(), &situation.candidates, last_leader)
                });
            // A former leader has a part in the election only if it has answered since that began.
            let election = match situation.leader {
                Some(_) => given_up.filter(|(vote, _)| *vote == situation.vote).map_or(now, |(_, at)| at),
                None => since,
            };
            let absent = last_leader
                .filter(|leader| self.contacts.evidence(|all| all.last_answer(*leader)) <= Some(election));
            let (pace, round_trip) = (self.majority_pace(absent, now), situation.round_trip);
            let timeout = match situation.leader {
                Some(_) => self.lease,
                None => self.election_timeout(round_trip, pace),
            };
            let lost = match verdict {
                Verdict::Dead | Verdict::Resigned | Verdict::Overdue => true,
                Verdict::Silent => silence > timeout || alone || split,
                Verdict::Alive => false,
            };
            // A node that cannot write its own vote, or lacks entries that it has acknowledged, must not
            // stand.
            let able = !self.disk_hangs(now) && !self.is_put_back();
            // The directory takes its time from the leader.
            let may_stand = lost && able && !matches!(self.clock(), Judgement::Wrong { .. });
            let wait = if may_stand {
                let began = match given_up {
                    Some((vote, began)) if vote == situation.vote => began,
                    _ => {
                        tracing::info!(leader = ?situation.leader, ?verdict, "no usable leader: becoming a candidate");
                        given_up.insert((situation.vote, now)).1
                    }
                };
                let refusals = self.contacts.refusals();
                let paused = last_try.map_or(Duration::ZERO, |(at, before)| {
                    let pause = match refusals > before {
                        true => REFUSED_PAUSE,
                        false => UNANSWERED_PAUSE + round_trip.bound(),
                    };
                    (at + pause).saturating_duration_since(now)
                });
                let distance = self.contacts.evidence(|evidence| evidence.round_trip_among(&situation.turns));
                let turn = until_next_try(situation.rank, ranks, now - began, pace + distance.smoothed);
                let wait = paused.max(turn);
                if wait.is_zero() && self.stand(&situation).await {
                    last_try = Some((now, refusals));
                }
                wait.clamp(REFUSED_PAUSE, Attention::STEP)
            } else {
                given_up = None;
                // While the leader is quiesced, only news can change the verdict.
                Attention::STEP
                    .max(heard.map_or(Duration::ZERO, |heard| heard.saturating_duration_since(now)))
            };
            let due = Instant::now() + wait;
            tokio::select! {
                () = sleep_until(due) => self.contacts.note_stall(due.elapsed()),
                changed = metrics.changed() => if changed.is_err() { return },
                // Cannot fail: `self` owns the sender.
                _ = news.changed() => {}
            }
        }
    }

    /// The current situation, or `None` if this node leads or has no vote.
    fn situation(&self) -> Option<Situation> {
        let own = *self.raft.node_id();
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        if metrics.state == ServerState::Leader {
            return None;
        }
        // After a restart, a former leader still finds itself recorded as the leader.
        let leader = metrics.current_leader.filter(|leader| *leader != own);
        let candidates: Vec<_> =
            metrics.membership_config.voter_ids().filter(|voter| Some(*voter) != leader).collect();
        // Nobody waits for a distant voter that a majority does not need, unless an election has already failed.
        let needed = metrics.membership_config.voter_ids().count() / 2;
        let turns = match leader {
            Some(_) => self.contacts.evidence(|evidence| evidence.nearby(&candidates, needed)),
            None => candidates.clone(),
        };
        let rank = turns.iter().position(|voter| *voter == own)?;
        let round_trip = self.contacts.evidence(|evidence| evidence.round_trip_among(&candidates));
        Some(Situation { vote: metrics.vote, leader, candidates, round_trip, turns, rank: rank as u32 })
    }

    /// Starts a Pre-Vote. If a majority would vote for this node, openraft holds the election. Returns false if another
    /// candidate goes first.
    async fn stand(&self, situation: &Situation) -> bool {
        // Raft may be writing a vote, which it publishes only afterwards. Standing again would undo the
        // election that this vote is for. Once Raft has answered, the published vote is current.
        let answered = self.raft.with_raft_state(|_| ()).await;
        if answered.is_err() || self.situation().is_none_or(|now| now.vote != situation.vote) {
            return true;
        }
        if let Some(leader) = situation.leader {
            self.lift_lease(situation.vote, leader).await;
        }
        let (term, now) = (situation.vote.leader_id.term + 1, Instant::now());
        let answered_by = now + situation.round_trip.bound() + SLOT;
        if !self.contacts.record(|evidence| evidence.stand(term, now, answered_by)) {
            return false;
        }
        if let Err(error) = self.raft.trigger().elect(true).await {
            tracing::debug!(%error, "no election");
        }
        true
    }

    /// Cancels the lease that openraft has granted the leader. It lasts for [`LONGEST_ELECTION`]; here,
    /// evidence alone decides how long a leader is trusted.
    ///
    /// [`LONGEST_ELECTION`]: crate::raft::types::LONGEST_ELECTION
    async fn lift_lease(&self, vote: Vote, leader: NodeId) {
        // A leadership transfer to a node other than this one has no further effect here.
        let lift = TransferLeaderRequest::new(vote, leader, None);
        if let Err(error) = self.raft.handle_transfer_leader(lift).await {
            tracing::debug!(%error, "the lease of the leader cannot be lifted");
        }
    }

    /// Checks the leader before a vote request is answered. Returns a refusal if the leader seems to be
    /// alive, or if this node's disk hangs and could not record a vote.
    ///
    /// This does not affect safety: there is at most one leader per term, because each node records its vote
    /// before it sends it, and votes once per term.
    pub(crate) async fn defend_leader(&self) -> Option<ClusterAnswer> {
        let now = Instant::now();
        let (vote, leader) = {
            let metrics = self.raft.server_metrics();
            let metrics = metrics.borrow_watched();
            (metrics.vote, metrics.current_leader.filter(|_| metrics.state != ServerState::Leader))
        };
        let refused = Some(ClusterAnswer::Vote(VoteResponse::new(vote, None, false)));
        if self.disk_hangs(now) {
            return refused;
        }
        let leader = leader.filter(|leader| *leader != *self.raft.node_id())?;
        match self
            .contacts
            .evidence(|evidence| evidence.verdict(leader, vote.leader_id.term, self.lease, now))
        {
            Verdict::Alive => {
                // The candidate may be right, and will ask again.
                self.check_leader(false);
                refused
            }
            Verdict::Silent | Verdict::Dead | Verdict::Resigned | Verdict::Overdue => {
                self.lift_lease(vote, leader).await;
                None
            }
        }
    }

    /// Decides who goes first, this node or a candidate that asks for a Pre-Vote. Returns a refusal if this node does.
    /// Followers give up their leader at different times, so their turns can overlap. If each granted the other's
    /// Pre-Vote, the vote would be split.
    pub(crate) fn contest(&self, asked: &VoteRequest<TypeConfig>) -> Option<ClusterAnswer> {
        let vote = self.raft.server_metrics().borrow_watched().vote;
        let last_log = self.raft.data_metrics().borrow_watched().last_log;
        let (candidate, term, now) =
            (asked.vote.leader_id.voted_for, asked.vote.leader_id.term, Instant::now());
        if asked.last_log_id < last_log {
            // Raft refuses it anyway.
            return None;
        }
        let is_ahead = *self.raft.node_id() < candidate && last_log == asked.last_log_id;
        let pace = self.majority_pace(self.other_leader(), now);
        self.contacts.record(|evidence| {
            if is_ahead && evidence.contests(term, now) {
                return Some(ClusterAnswer::Vote(VoteResponse::new(vote, None, false)));
            }
            evidence.defer(term, now, pace + evidence.round_trip_among(&[candidate]).smoothed);
            None
        })
    }

    /// Whether this node leads but should be replaced. Without this, openraft would refuse other candidates
    /// for [`LONGEST_ELECTION`] after it last heard from a majority.
    ///
    /// Ignoring openraft's lease is safe. The lease only prevents unnecessary elections; no read relies on
    /// it. The vote still requires that the candidate has all of this node's log, is written to disk first,
    /// and ends this node's term as leader.
    ///
    /// [`LONGEST_ELECTION`]: crate::raft::types::LONGEST_ELECTION
    pub(crate) fn is_stepping_down(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        metrics.state == ServerState::Leader && (self.has_stepped_back(metrics.vote) || self.is_silent())
    }

    /// Whether this node, while it led by this vote, told the others to elect a successor.
    pub(crate) fn has_stepped_back(&self, vote: Vote) -> bool {
        *self.leaving.lock() == Some(vote)
    }

    /// Answers a Pre-Vote while this node [steps down](Self::is_stepping_down), which openraft does not
    /// support. The answer is not binding; openraft decides about the vote itself.
    pub(crate) fn would_vote(&self, asked: &VoteRequest<TypeConfig>) -> VoteResponse<TypeConfig> {
        let vote = self.raft.server_metrics().borrow_watched().vote;
        let last_log = self.raft.data_metrics().borrow_watched().last_log;
        let granted = asked.last_log_id >= last_log && asked.vote >= vote;
        VoteResponse::new(vote, last_log, granted)
    }

    /// Time since the leader was last heard, if it is another node and was heard at all.
    pub fn leader_silence(&self) -> Option<Duration> {
        let leader = self.other_leader()?;
        self.contacts.evidence(|evidence| evidence.last_heard(leader)).map(|heard| heard.elapsed())
    }

    /// The leader of the current term, if it is another node.
    pub(super) fn other_leader(&self) -> Option<NodeId> {
        self.raft
            .server_metrics()
            .borrow_watched()
            .current_leader
            .filter(|leader| leader != self.raft.node_id())
    }
}
