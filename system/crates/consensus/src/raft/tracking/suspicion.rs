//! Decides whether a follower still trusts its leader, and when it may stand for election. Pure: takes the
//! time as an argument.
//!
//! Raft is safe no matter how early followers try to replace a leader; waiting only prevents unnecessary
//! elections. So a follower waits for the lease if it has no information (the leader is *silent*). It does
//! not wait if it has evidence that the leader is *dead*, because all connections between them are closed and
//! a new one was refused, if the leader has *resigned*, or if its answer to a ping is *overdue*. In each case it
//! starts a Pre-Vote, in which a majority must have come to the same conclusion on its own evidence. A single broken link
//! therefore never ends the term of a working leader.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::time::Instant;
use veil_types::NodeId;
use veil_wire::round_trip::RoundTrip;

use super::stalls::{FAULT, Stalls};

/// How long a candidate may try before the next one does: enough for several round trips between busy nodes.
pub(crate) const SLOT: Duration = Duration::from_millis(20);
/// Number of writes, one after the other, before a candidate has its votes: its own vote and those of the
/// others.
const WRITES_A_SLOT: u32 = 2;
/// Number of writes before a new leader is heard: these votes, each after a write that was in progress, and
/// the leader's first entry.
const WRITES_AN_ELECTION: u32 = 4;
/// The pause after a refused attempt. Others may give up the leader a little later.
pub(crate) const REFUSED_PAUSE: Duration = Duration::from_millis(2);
/// The pause after an attempt without an answer. A new attempt would disturb an election in progress.
pub(crate) const UNANSWERED_PAUSE: Duration = Duration::from_millis(15);

/// Delay before a resignation is acted on. If a busy machine kept the processor from all nodes, the answers
/// that the leader missed are in its sockets, and it withdraws its resignation as soon as it has read them.
const RESIGN_GRACE_PERIOD: Duration = Duration::from_millis(10);

/// What a follower concludes about its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It was heard within the lease, and there is no evidence that it is dead.
    Alive,
    /// It was not heard for longer than the lease.
    Silent,
    /// Its process has ended, or its host is gone.
    Dead,
    /// It has announced within the last lease that it cannot lead, and has not withdrawn that.
    Resigned,
    /// Somebody waits for it, and it has not answered a ping in time.
    Overdue,
}

/// What this node has observed of the others.
#[derive(Debug, Default)]
pub(crate) struct Evidence {
    /// When each node was last heard as a leader.
    heard: BTreeMap<NodeId, Instant>,
    /// Open incoming connections on which a leader has sent something, by number.
    leader_connections: BTreeMap<u64, NodeId>,
    /// Nodes to which no connection is open, and that refused a new one.
    refusing: BTreeSet<NodeId>,
    /// The last resignation of each node.
    resigned: BTreeMap<NodeId, Resignation>,
    /// When each node last answered a request of this one.
    answered: BTreeMap<NodeId, Instant>,
    /// How long a write usually takes on each connected node.
    paces: BTreeMap<NodeId, Duration>,
    /// The round trip to each connected node.
    round_trips: BTreeMap<NodeId, RoundTrip>,
    /// The nodes whose last round trip was far longer than usual.
    outliers: BTreeSet<NodeId>,
    /// The leader that is quiesced, with its term, and until when.
    quiescence: Option<((NodeId, u64), Instant)>,
    /// The leader that has not answered a ping in time, with its term.
    overdue: Option<(NodeId, u64)>,
    /// The last term in which this node stood, and for whom the others have voted in it.
    votes: (u64, BTreeMap<NodeId, NodeId>),
    /// The term of this node's last Pre-Vote, and until when it is under way.
    standing: Option<(u64, Instant)>,
    /// The last term in which this node has [contested](Self::contests) another Pre-Vote.
    contested: u64,
    /// The last term in which this node has let another candidate go first, and until when.
    deferred: Option<(u64, Instant)>,
    pub stalls: Stalls,
}

/// A leader's announcement that it cannot lead.
#[derive(Debug)]
struct Resignation {
    term: u64,
    /// When it was first announced.
    first: Instant,
    /// When it was last announced.
    last: Instant,
}

impl Evidence {
    /// `leader` has sent a message on an open connection.
    pub(crate) fn hear(&mut self, leader: NodeId, connection: u64, now: Instant) {
        self.heard.insert(leader, now);
        self.leader_connections.insert(connection, leader);
        self.overdue.take_if(|(overdue, _)| *overdue == leader);
        // A failed Pre-Vote leaves the term as it is, and the next one needs these again.
        (self.contested, self.deferred) = (0, None);
    }

    /// Records which leader of which term is overdue, if any.
    pub(crate) fn set_overdue(&mut self, overdue: Option<(NodeId, u64)>) {
        self.overdue = overdue;
    }

    /// `leader` need not send anything until then.
    pub(crate) fn allow_quiescence(&mut self, leader: NodeId, term: u64, until: Instant) {
        self.quiescence = Some(((leader, term), until));
    }

    /// The lease of a quiesced leader runs from now.
    pub(crate) fn end_quiescence(&mut self, now: Instant) {
        self.quiescence = self.quiescence.map(|(of, until)| (of, until.min(now)));
    }

    pub(crate) fn is_leader_quiesced(&self, now: Instant) -> bool {
        self.quiescence.is_some_and(|(_, until)| until > now)
    }

    /// From when the silence of `leader` counts. During quiescence, that is in the future.
    pub(crate) fn silent_since(&self, leader: NodeId, term: u64) -> Option<Instant> {
        let quiescence = self.quiescence.filter(|(of, _)| *of == (leader, term));
        self.last_heard(leader).max(quiescence.map(|(_, until)| until))
    }

    /// Whether this node may ask for Pre-Votes for `term`. If so, that is under way until `until`.
    pub(crate) fn stand(&mut self, term: u64, now: Instant, until: Instant) -> bool {
        let defers = self.deferred.is_some_and(|(of, until)| of == term && now < until);
        if !defers {
            self.standing = Some((term, until));
        }
        !defers
    }

    /// Lets another candidate for `term` go first for one turn. That happens once a term at most, so that a node that
    /// cannot win does not block this one.
    pub(crate) fn defer(&mut self, term: u64, now: Instant, pace: Duration) {
        if self.deferred.is_none_or(|(of, _)| of != term) {
            self.deferred = Some((term, now + turn(pace)));
        }
    }

    /// Whether to refuse a Pre-Vote for `term` because it has crossed this node's own. This too happens once a term.
    pub(crate) fn contests(&mut self, term: u64, now: Instant) -> bool {
        let crossed = self.standing.is_some_and(|(own, until)| own == term && now <= until);
        crossed && std::mem::replace(&mut self.contested, term) != term
    }

    /// This node stands in `term`, in which `voter` has voted for `candidate`.
    pub(crate) fn note_vote(&mut self, term: u64, voter: NodeId, candidate: NodeId) {
        if term > self.votes.0 {
            self.votes = (term, BTreeMap::new());
        }
        if term == self.votes.0 {
            self.votes.1.insert(voter, candidate);
        }
    }

    /// Whether `own` stands in `term`, and no candidate can get a majority of `voters` without the vote of the leader that
    /// was `given_up`.
    pub(crate) fn is_split(
        &self,
        term: u64,
        own: NodeId,
        voters: &[NodeId],
        given_up: Option<NodeId>,
    ) -> bool {
        let vote_of =
            |voter: NodeId| if voter == own { Some(own) } else { self.votes.1.get(&voter).copied() };
        let may_vote = |voter: NodeId, candidate| {
            vote_of(voter).map_or(Some(voter) != given_up, |voted| voted == candidate)
        };
        let may_win =
            |candidate| 2 * voters.iter().filter(|voter| may_vote(**voter, candidate)).count() > voters.len();
        self.votes.0 == term && !self.votes.1.is_empty() && !voters.iter().copied().any(may_win)
    }

    /// `leader` has resigned in this term. Messages that it sent before may still arrive.
    pub(crate) fn resign(&mut self, leader: NodeId, term: u64, now: Instant) {
        let before = self.resigned.get(&leader).filter(|before| before.term == term);
        let first = before.map_or(now, |before| before.first);
        self.resigned.insert(leader, Resignation { term, first, last: now });
    }

    /// `leader` has withdrawn its resignation.
    pub(crate) fn lead_on(&mut self, leader: NodeId, term: u64) {
        if self.resigned.get(&leader).is_some_and(|resigned| resigned.term == term) {
            self.resigned.remove(&leader);
        }
    }

    /// Whether `leader` has resigned and not withdrawn that.
    #[cfg(test)]
    pub(crate) fn has_resigned(&self, leader: NodeId) -> bool {
        self.resigned.contains_key(&leader)
    }

    /// `node` has answered a request.
    pub(crate) fn answer(&mut self, node: NodeId, now: Instant) {
        self.answered.insert(node, now);
    }

    /// When `node` last answered a request, if ever.
    pub(crate) fn last_answer(&self, node: NodeId) -> Option<Instant> {
        self.answered.get(&node).copied()
    }

    /// Records how long a write usually takes on `node`, or forgets it.
    pub(crate) fn set_pace(&mut self, node: NodeId, pace: Option<Duration>) {
        match pace {
            Some(pace) => self.paces.insert(node, pace),
            None => self.paces.remove(&node),
        };
    }

    /// How long a write usually takes on `node`; zero if unknown.
    pub(crate) fn pace(&self, node: NodeId) -> Duration {
        self.paces.get(&node).copied().unwrap_or_default()
    }

    /// How long a write usually takes on the slowest known disk.
    pub(crate) fn slowest_pace(&self) -> Duration {
        self.paces.values().copied().max().unwrap_or_default()
    }

    /// The same for the `count` quickest of these nodes, as far as they are connected.
    pub(crate) fn pace_of_quickest(&self, count: usize, nodes: impl Iterator<Item = NodeId>) -> Duration {
        let mut paces: Vec<_> = nodes.filter_map(|node| self.paces.get(&node)).copied().collect();
        paces.sort_unstable();
        paces.into_iter().take(count).max().unwrap_or_default()
    }

    /// Records a measured round trip to `node`, or forgets them all. One that is longer than usual by a [`FAULT`] counts
    /// only if the one before was, too. Otherwise a node that was paused would look distant for seconds.
    pub(crate) fn measure(&mut self, node: NodeId, measured: Option<Duration>) {
        let usual = self.round_trips.get(&node).map(|usual| usual.smoothed);
        if measured.zip(usual).is_none_or(|(measured, usual)| measured < usual + FAULT) {
            self.outliers.remove(&node);
        } else if self.outliers.insert(node) {
            return;
        }
        let known = self.round_trips.remove(&node);
        self.round_trips.extend(measured.map(|measured| (node, RoundTrip::after(known, measured))));
    }

    /// The round trip to the most distant connected node; zero if there is none.
    pub(crate) fn round_trip(&self) -> RoundTrip {
        self.round_trips.values().copied().max().unwrap_or_default()
    }

    /// The round trip to each connected node.
    pub(crate) fn round_trips(&self) -> impl Iterator<Item = (NodeId, RoundTrip)> {
        self.round_trips.iter().map(|(node, round_trip)| (*node, *round_trip))
    }

    /// The round trip to the most distant of some nodes.
    pub(crate) fn round_trip_among(&self, nodes: &[NodeId]) -> RoundTrip {
        nodes.iter().filter_map(|node| self.round_trips.get(node)).copied().max().unwrap_or_default()
    }

    /// The `candidates` that are not much farther away than the `needed` nearest ones.
    pub(crate) fn nearby(&self, candidates: &[NodeId], needed: usize) -> Vec<NodeId> {
        let distance = |node: &NodeId| self.round_trips.get(node).map(|round_trip| round_trip.smoothed);
        let mut distances: Vec<_> = candidates.iter().filter_map(distance).collect();
        distances.sort_unstable();
        let limit = distances.get(needed.saturating_sub(1)).map(|majority| 2 * *majority + SLOT);
        let is_near =
            |node: &NodeId| distance(node).zip(limit).is_none_or(|(distance, limit)| distance <= limit);
        candidates.iter().copied().filter(is_near).collect()
    }

    /// The latest time such that a majority of `voters` has answered at or after it. `own` counts as
    /// answering now.
    pub(crate) fn heard_majority(&self, own: NodeId, voters: &[NodeId], now: Instant) -> Option<Instant> {
        let heard = |voter: &NodeId| match *voter == own {
            true => Some(now),
            false => self.last_answer(*voter),
        };
        let mut heard: Vec<_> = voters.iter().map(heard).collect();
        heard.sort_unstable();
        // This voter and all later ones are a majority.
        heard.get(heard.len().checked_sub(1)? / 2).copied().flatten()
    }

    /// An incoming connection has closed. Returns whether a leader had used it.
    pub(crate) fn end(&mut self, connection: u64) -> bool {
        self.leader_connections.remove(&connection).is_some()
    }

    /// A connection to `node` was opened. Returns whether it had refused one before.
    pub(crate) fn reach(&mut self, node: NodeId) -> bool {
        self.refusing.remove(&node)
    }

    /// No connection to `node` is open, and it refuses a new one. Returns whether this is new.
    pub(crate) fn refuse(&mut self, node: NodeId) -> bool {
        self.refusing.insert(node)
    }

    /// Whether no connection to `node` is open, and it has refused a new one.
    pub(crate) fn refuses(&self, node: NodeId) -> bool {
        self.refusing.contains(&node)
    }

    /// When `leader` was last heard, if ever.
    pub(crate) fn last_heard(&self, leader: NodeId) -> Option<Instant> {
        self.heard.get(&leader).copied()
    }

    /// What to conclude about `leader`, which leads in `term`.
    pub(crate) fn verdict(&self, leader: NodeId, term: u64, lease: Duration, now: Instant) -> Verdict {
        let connected = self.leader_connections.values().any(|id| *id == leader);
        if self.refusing.contains(&leader) && !connected {
            return Verdict::Dead;
        }
        let resigned = self.resigned.get(&leader).filter(|resigned| resigned.term == term);
        if resigned.is_some_and(|resigned| {
            now.saturating_duration_since(resigned.first) >= RESIGN_GRACE_PERIOD
                && now.saturating_duration_since(resigned.last) <= lease
        }) {
            return Verdict::Resigned;
        }
        if self.overdue == Some((leader, term)) {
            return Verdict::Overdue;
        }
        match self.silent_since(leader, term) {
            Some(heard) if now.saturating_duration_since(heard) <= lease => Verdict::Alive,
            _ => Verdict::Silent,
        }
    }
}

/// The length of a candidate's turn.
fn turn(pace: Duration) -> Duration {
    SLOT.max(WRITES_A_SLOT * pace)
}

/// How long the candidate with this `rank` still has to wait, `waited` after the leader was given up. The
/// candidates take turns to avoid split votes; after the last one, the first tries again. `pace` is the
/// duration of a write on the slowest disk of a majority, and of a round trip.
pub(crate) fn until_next_try(rank: u32, ranks: u32, waited: Duration, pace: Duration) -> Duration {
    let turn = turn(pace);
    let round = turn * ranks.max(1);
    let into = Duration::from_nanos((waited.as_nanos() % round.as_nanos()) as u64);
    let slot = turn * rank..turn * (rank + 1);
    if slot.contains(&into) {
        return Duration::ZERO;
    }
    match into < slot.start {
        true => slot.start - into,
        false => round - into + slot.start,
    }
}

/// How long an election may take, from when this node has recorded its vote until it hears the new leader. A
/// new attempt before that would disturb the election.
pub(crate) fn election_timeout(lease: Duration, pace: Duration) -> Duration {
    lease + WRITES_AN_ELECTION * pace
}

/// Measures the time in which nothing was heard. Only time in which this node was running counts: if it was
/// not scheduled for a while, the messages of that time are still in its sockets.
#[derive(Debug)]
pub(crate) struct Attention {
    last: Instant,
    silence: Duration,
}

impl Attention {
    /// The interval between two measurements. A longer gap counts as twice this.
    pub(crate) const STEP: Duration = Duration::from_millis(10);

    pub(crate) fn new(now: Instant) -> Self {
        Self { last: now, silence: Duration::ZERO }
    }

    /// The duration of the silence at `now`, if the last message was heard at `heard`.
    pub(crate) fn look(&mut self, heard: Option<Instant>, now: Instant) -> Duration {
        let gap = now.saturating_duration_since(self.last);
        self.last = now;
        self.silence += gap.min(2 * Self::STEP);
        if let Some(heard) = heard {
            self.silence = self.silence.min(now.saturating_duration_since(heard));
        }
        self.silence
    }
}

#[cfg(test)]
mod tests;
