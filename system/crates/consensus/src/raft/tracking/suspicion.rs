//! Decides whether a follower still trusts its leader, and when it may stand for election. Pure: takes the
//! time as an argument.
//!
//! Raft is safe no matter how early followers try to replace a leader; waiting only prevents unnecessary
//! elections. So a follower waits for the lease if it has no information (the leader is *silent*). It does
//! not wait if it has evidence that the leader is *dead*, because all connections between them are closed and
//! a new one was refused, or if the leader has *resigned*. In each case it starts a Pre-Vote, in which a
//! majority must have come to the same conclusion on its own evidence. A single broken link therefore never
//! ends the term of a working leader.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::time::Instant;
use veil_types::NodeId;

use super::round_trip::RoundTrip;

/// How long a candidate may try before the next one does: enough for several round trips between busy nodes.
const SLOT: Duration = Duration::from_millis(20);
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
const SECOND_THOUGHTS: Duration = Duration::from_millis(10);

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

    /// Records a measured round trip to `node`, or forgets them all.
    pub(crate) fn measure(&mut self, node: NodeId, measured: Option<Duration>) {
        let known = self.round_trips.remove(&node);
        self.round_trips.extend(measured.map(|measured| (node, RoundTrip::after(known, measured))));
    }

    /// The round trip to the most distant connected node; zero if there is none.
    pub(crate) fn round_trip(&self) -> RoundTrip {
        self.round_trips.values().copied().max().unwrap_or_default()
    }

    /// The same among some nodes.
    pub(crate) fn round_trip_among(&self, nodes: &[NodeId]) -> RoundTrip {
        nodes.iter().filter_map(|node| self.round_trips.get(node)).copied().max().unwrap_or_default()
    }

    /// The latest time such that a majority of `voters` has answered at or after it. `own` counts as
    /// answering now.
    pub(crate) fn heard_majority(&self, own: NodeId, voters: &[NodeId], now: Instant) -> Option<Instant> {
        let heard = |voter: &NodeId| match *voter == own {
            true => Some(now),
            false => self.answered.get(voter).copied(),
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
            now.saturating_duration_since(resigned.first) >= SECOND_THOUGHTS
                && now.saturating_duration_since(resigned.last) <= lease
        }) {
            return Verdict::Resigned;
        }
        match self.last_heard(leader) {
            Some(heard) if now.saturating_duration_since(heard) <= lease => Verdict::Alive,
            _ => Verdict::Silent,
        }
    }
}

/// How long the candidate with this `rank` still has to wait, `waited` after the leader was given up. The
/// candidates take turns to avoid split votes; after the last one, the first tries again. `pace` is the
/// duration of a write on the slowest disk, and of a round trip to it.
pub(crate) fn until_next_try(rank: u32, ranks: u32, waited: Duration, pace: Duration) -> Duration {
    let turn = SLOT.max(WRITES_A_SLOT * pace);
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
mod tests {
    use super::*;

    const LEASE: Duration = Duration::from_millis(150);
    const TERM: u64 = 3;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn death_takes_every_connection_and_a_refusal() {
        let now = Instant::now();
        let mut evidence = Evidence::default();
        evidence.hear(1, 10, now);
        evidence.hear(1, 11, now);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
        // It is not enough that an incoming connection has closed, that outgoing ones are refused, or both, while
        // another connection is open.
        assert!(evidence.end(10));
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
        assert!(evidence.refuse(1));
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
        assert!(evidence.end(11));
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Dead);
        // A new connection from there or to there is a sign of life.
        evidence.hear(1, 12, now);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
        evidence.end(12);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Dead);
        evidence.reach(1);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
    }

    #[test]
    fn closed_connections_alone_are_silence_after_the_lease_and_no_earlier() {
        let now = Instant::now();
        let mut evidence = Evidence::default();
        evidence.hear(1, 10, now);
        assert!(evidence.end(10));
        assert!(!evidence.end(10), "the same end twice");
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + LEASE), Verdict::Alive);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + LEASE + ms(1)), Verdict::Silent);
    }

    #[test]
    fn the_death_of_another_says_nothing_of_the_leader() {
        let now = Instant::now();
        let mut evidence = Evidence::default();
        evidence.hear(1, 10, now);
        evidence.refuse(2);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
        assert_eq!(evidence.verdict(2, TERM, LEASE, now), Verdict::Dead);
    }

    #[test]
    fn candidates_take_turns_and_everybody_has_one() {
        assert_eq!(until_next_try(0, 2, ms(0), ms(1)), ms(0));
        assert_eq!(until_next_try(0, 2, ms(19), ms(1)), ms(0));
        assert_eq!(until_next_try(0, 2, ms(25), ms(1)), ms(15));
        assert_eq!(until_next_try(1, 2, ms(0), ms(1)), ms(20));
        assert_eq!(until_next_try(1, 2, ms(39), ms(1)), ms(0));
        assert_eq!(until_next_try(1, 2, ms(40), ms(1)), ms(20));
        for (pace, waited) in [1, 70].into_iter().flat_map(|pace| (0..400).map(move |by| (ms(pace), ms(by))))
        {
            let ready = (0..4).filter(|rank| until_next_try(*rank, 4, waited, pace).is_zero()).count();
            assert_eq!(ready, 1, "after {waited:?}");
        }
        // With a slow disk, each turn lasts until two votes are written.
        assert_eq!(until_next_try(0, 2, ms(399), ms(200)), ms(0));
        assert_eq!(until_next_try(1, 2, ms(399), ms(200)), ms(1));
        assert_eq!(election_timeout(LEASE, ms(200)), ms(950));
    }

    #[test]
    fn a_leader_that_has_resigned_is_given_up_for_a_lease_although_it_is_heard() {
        let now = Instant::now();
        let mut evidence = Evidence::default();
        evidence.hear(1, 10, now);
        evidence.resign(1, TERM, now);
        evidence.hear(1, 10, now + LEASE);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + LEASE), Verdict::Resigned);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + LEASE + ms(1)), Verdict::Alive);
        assert_eq!(evidence.verdict(2, TERM, LEASE, now + SECOND_THOUGHTS), Verdict::Silent, "another one");
        // A repeated announcement takes effect at once, without another delay.
        let again = now + LEASE + ms(1);
        evidence.resign(1, TERM, again);
        assert_eq!(evidence.verdict(1, TERM, LEASE, again), Verdict::Resigned);
    }

    #[test]
    fn a_resignation_may_be_taken_back_before_anybody_acts_on_it_and_after() {
        let now = Instant::now();
        let mut evidence = Evidence::default();
        evidence.hear(1, 10, now);
        evidence.resign(1, TERM, now);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + SECOND_THOUGHTS - ms(1)), Verdict::Alive);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + SECOND_THOUGHTS), Verdict::Resigned);
        evidence.lead_on(1, TERM - 1);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + SECOND_THOUGHTS), Verdict::Resigned, "an old word");
        evidence.lead_on(1, TERM);
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + SECOND_THOUGHTS), Verdict::Alive);
        // After that, a new resignation counts from its own time.
        evidence.resign(1, TERM, now + ms(50));
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + ms(50)), Verdict::Alive);
    }

    #[test]
    fn a_resignation_counts_in_its_term_alone() {
        let now = Instant::now();
        let mut evidence = Evidence::default();
        evidence.resign(1, TERM, now);
        evidence.hear(1, 10, now + ms(20));
        assert_eq!(evidence.verdict(1, TERM, LEASE, now + ms(20)), Verdict::Resigned);
        assert_eq!(evidence.verdict(1, TERM + 1, LEASE, now + ms(20)), Verdict::Alive, "elected again");
    }

    #[test]
    fn a_majority_is_heard_as_long_as_enough_have_answered() {
        let now = Instant::now();
        let mut evidence = Evidence::default();
        let heard = |evidence: &Evidence, voters: &[NodeId]| evidence.heard_majority(1, voters, now + ms(90));
        assert_eq!(heard(&evidence, &[1]), Some(now + ms(90)), "alone");
        assert_eq!(heard(&evidence, &[1, 2, 3]), None);
        assert_eq!(heard(&evidence, &[]), None);
        evidence.answer(2, now + ms(10));
        assert_eq!(heard(&evidence, &[1, 2, 3]), Some(now + ms(10)));
        assert_eq!(heard(&evidence, &[1, 2]), Some(now + ms(10)));
        assert_eq!(heard(&evidence, &[1, 2, 3, 4]), None);
        assert_eq!(heard(&evidence, &[2, 3]), None, "without a vote of its own");
        evidence.answer(3, now + ms(20));
        evidence.answer(4, now + ms(30));
        assert_eq!(heard(&evidence, &[1, 2, 3]), Some(now + ms(20)));
        assert_eq!(heard(&evidence, &[1, 2, 3, 4]), Some(now + ms(20)));
        assert_eq!(heard(&evidence, &[1, 2, 3, 4, 5]), Some(now + ms(20)));
        assert_eq!(heard(&evidence, &[2, 3, 4]), Some(now + ms(20)));
    }

    #[test]
    fn who_slept_has_not_listened() {
        let began = Instant::now();
        let mut attention = Attention::new(began);
        assert_eq!(attention.look(Some(began), began + ms(10)), ms(10));
        assert_eq!(attention.look(Some(began), began + ms(20)), ms(20));
        // One second without processor time.
        assert_eq!(attention.look(Some(began), began + ms(1_020)), ms(40));
        assert_eq!(attention.look(Some(began), began + ms(1_030)), ms(50));
        // A message ends the silence.
        assert_eq!(attention.look(Some(began + ms(1_035)), began + ms(1_040)), ms(5));
    }
}
