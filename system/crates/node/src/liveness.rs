//! Decides whether a node is healthy: whether it has a leader that serves. Raises an alarm if it has none for long.
//!
//! Raft's own state is not enough, because a node that was cut off still remembers its last leader.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use veil_consensus::{BarrierError, Progress, ReplicatedLog};
use veil_types::NodeId;
use veil_wire::alarm::{Alarm, Alarms};

/// How long a majority may take to confirm that this node leads, in addition to a round trip.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// A follower is healthy for at least this long without a message from the leader.
const LEAST_SILENCE: Duration = Duration::from_secs(1);
/// How long a leader may have entries without committing any, in addition to a round trip.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// A follower is unhealthy if its replication lag has not fallen for this long.
const LAG_TIMEOUT: Duration = Duration::from_secs(15);
/// The alarm is raised when the node has been unhealthy for this long, which is more than an election takes.
const ALARM_AFTER: Duration = Duration::from_secs(3);
/// The time between two checks for the alarm, while the node is healthy and while it is not.
const LOOK: Duration = Duration::from_secs(1);
const SECOND_LOOK: Duration = Duration::from_millis(100);

/// Why a node is unhealthy.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotServing {
    #[error("no leader is known")]
    NoLeader,
    #[error("no message from the leader, node {leader}, for {} ms", silence.as_millis())]
    Silent { leader: NodeId, silence: Duration },
    #[error("the data folder of this node was restored from an older copy, and the node has not caught up")]
    PutBack,
    #[error("no majority confirms that this node still leads: {0}")]
    Unconfirmed(String),
    #[error("this node leads, but has committed no change for {} s: the disks of a majority may hang, or a follower that it needs is still catching up", .0.as_secs())]
    Stuck(Duration),
    #[error("it is {0} log entries behind the leader, and the lag has not shrunk for {timeout} s: its link or its disk may be too slow for the load, or a large snapshot is still arriving", timeout = LAG_TIMEOUT.as_secs())]
    Lagging(u64),
}

/// Checks the health of this node.
pub(crate) struct Liveness {
    pub(crate) id: NodeId,
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    began: Instant,
    /// How long a follower may go without a message from its leader.
    pub(crate) timeout: Duration,
    backlog: Mutex<Backlog>,
    lag: Mutex<Lag>,
}

/// Whether a follower gains on its leader, from one [`LAG_TIMEOUT`] to the next.
#[derive(Default)]
struct Lag {
    /// When the current period began, the leader's index then, and the lag in entries.
    period: Option<(Instant, u64, u64)>,
    is_stuck: bool,
}

impl Lag {
    /// The lag in entries, if the follower has neither reduced it in the last period nor reached where its leader was.
    fn stuck(&mut self, applied: u64, leader_index: u64, now: Instant) -> Option<u64> {
        let entries = leader_index.saturating_sub(applied);
        let current = self.period.filter(|(_, goal, _)| applied < *goal);
        if current.is_none_or(|(since, ..)| now - since >= LAG_TIMEOUT) {
            self.is_stuck = current.is_some_and(|(.., before)| entries >= before);
            self.period = Some((now, leader_index, entries));
        }
        self.is_stuck.then_some(entries)
    }
}

/// The term and the applied index of this leader, and since when entries after it have been waiting.
#[derive(Default)]
struct Backlog(Option<((u64, u64), Instant)>);

impl Backlog {
    /// How long entries have been waiting without any being applied.
    fn age(&mut self, term: u64, applied: u64, last_log: u64, now: Instant) -> Duration {
        let at = (term, applied);
        self.0 =
            (last_log > applied).then(|| self.0.filter(|(before, _)| *before == at).unwrap_or((at, now)));
        self.0.map_or(Duration::ZERO, |(_, since)| now - since)
    }
}

impl Liveness {
    pub(crate) fn new(id: NodeId, consensus: Arc<dyn ReplicatedLog>, lease: Duration) -> Self {
        Self {
            id,
            consensus,
            began: Instant::now(),
            timeout: LEAST_SILENCE.max(2 * lease),
            backlog: Mutex::default(),
            lag: Mutex::default(),
        }
    }

    /// Keeps the alarm up to date. Never returns.
    pub(crate) async fn watch(self: Arc<Self>, alarms: Alarms) {
        let mut failing_since = None;
        loop {
            // A restored node has an alarm of its own.
            let reason = self.check().await.err().filter(|reason| *reason != NotServing::PutBack);
            failing_since = reason.as_ref().map(|_| failing_since.unwrap_or_else(Instant::now));
            let lasting =
                reason.filter(|_| failing_since.is_some_and(|since| since.elapsed() >= ALARM_AFTER));
            let message = lasting.map(|reason| {
                let advice = match reason {
                    NotServing::Lagging(_) => "",
                    _ => ". Check that most nodes run and reach one another",
                };
                format!("this node answers only stale reads: {reason}{advice}")
            });
            alarms.set(Alarm::NotServing, message);
            sleep(if failing_since.is_some() { SECOND_LOOK } else { LOOK }).await;
        }
    }

    /// Checks that this leader commits. Followers confirm it even while their disks hang.
    fn commits(&self) -> Result<(), NotServing> {
        let Progress { last_log, applied, .. } = self.consensus.progress();
        let term = self.consensus.leadership().borrow().term;
        let waited = self.backlog.lock().age(term, applied, last_log, Instant::now());
        match waited > COMMIT_TIMEOUT + self.consensus.round_trip() {
            true => Err(NotServing::Stuck(waited)),
            false => Ok(()),
        }
    }

    /// Checks whether this node serves and knows the leader.
    pub(crate) async fn check(&self) -> Result<(), NotServing> {
        if self.consensus.is_put_back() {
            return Err(NotServing::PutBack);
        }
        let leader = self.consensus.leadership().borrow().leader.as_ref().map(|leader| leader.id);
        let leader = leader.ok_or(NotServing::NoLeader)?;
        if leader == self.id {
            let limit = CONFIRM_TIMEOUT + self.consensus.round_trip();
            let confirmed = tokio::time::timeout(limit, self.consensus.leader_barrier()).await;
            return match confirmed {
                // If another node has just taken over, this one is a healthy follower.
                Ok(Err(BarrierError::NotLeader)) => match &self.consensus.leadership().borrow().leader {
                    Some(leader) if leader.id != self.id => Ok(()),
                    Some(_) => Err(NotServing::Unconfirmed("it has resigned".to_owned())),
                    None => Err(NotServing::NoLeader),
                },
                Ok(Ok(())) => self.commits(),
                Ok(Err(BarrierError::Unconfirmed(reason))) => Err(NotServing::Unconfirmed(reason)),
                Err(_) => Err(NotServing::Unconfirmed(format!("no answer within {limit:.1?}"))),
            };
        }
        let silence = self.consensus.leader_silence().unwrap_or_else(|| self.began.elapsed());
        if silence > self.timeout {
            *self.lag.lock() = Lag::default();
            return Err(NotServing::Silent { leader, silence });
        }
        let applied = self.consensus.progress().applied;
        let stuck = self.lag.lock().stuck(applied, self.consensus.leader_index(), Instant::now());
        stuck.map_or(Ok(()), |entries| Err(NotServing::Lagging(entries)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_is_stuck_if_it_neither_gains_nor_reaches_where_its_leader_was() {
        let mut lag = Lag::default();
        let began = Instant::now();
        // The second, the applied index and the leader's, and the result.
        let looks = [
            (0, 100, 200, None),
            (15, 200, 400, None),
            (29, 210, 900, None),
            (30, 220, 900, Some(680)),
            (31, 230, 900, Some(670)),
            (45, 300, 900, None),
            (60, 300, 900, Some(600)),
            (61, 900, 950, None),
        ];
        for (second, applied, leader_index, stuck) in looks {
            let now = began + Duration::from_secs(second);
            assert_eq!(lag.stuck(applied, leader_index, now), stuck, "at {second} s");
        }
    }

    #[test]
    fn a_backlog_ages_only_while_nothing_is_applied_in_one_term() {
        let (mut backlog, began) = (Backlog::default(), Instant::now());
        // The second, the term, the applied index and the last one, and the age.
        let looks = [
            (0, 1, 5, 5, 0),
            (9, 1, 5, 6, 0),
            (16, 1, 5, 9, 7),
            (17, 1, 6, 9, 0),
            (30, 2, 6, 9, 0),
            (40, 2, 9, 9, 0),
        ];
        for (second, term, applied, last_log, age) in looks {
            let now = began + Duration::from_secs(second);
            assert_eq!(backlog.age(term, applied, last_log, now).as_secs(), age, "at {second} s");
        }
    }
}
