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
}

/// Checks the health of this node.
pub(crate) struct Liveness {
    pub(crate) id: NodeId,
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    began: Instant,
    /// How long a follower may go without a message from its leader.
    pub(crate) timeout: Duration,
    backlog: Mutex<Backlog>,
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
                format!("this node answers only stale reads: {reason}. Check that most nodes run and reach one another")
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
        match silence <= self.timeout {
            true => Ok(()),
            false => Err(NotServing::Silent { leader, silence }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
