//! An idle cluster is quiet, and a waiting user is what makes the followers look for their leader.
//!
//! An idle leader announces a period of *quiescence*, in which the followers expect no heartbeats. A follower that learns of a waiting user
//! *pings* the leader, and gives it up if nothing comes back in time. That is evidence of one node, like the end of the lease:
//! an election still needs the Pre-Vote of a majority. What a client says is no evidence at all.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures_util::{
    FutureExt as _,
    future::{OptionFuture, join_all},
};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::{
    sync::Notify,
    time::{Instant, sleep, sleep_until, timeout, timeout_at},
};
use veil_env::executor;
use veil_types::NodeId;

use crate::raft::{
    Consensus,
    network::message::{ClusterAnswer, RaftMessage},
    tracking::{stalls, suspicion::Attention},
    types::{MemberRecord, Vote},
};

/// How long quiescence lasts.
pub(crate) const QUIESCENCE: Duration = Duration::from_secs(1);
/// How often the leader renews its quiescence. The remainder is for the round trip.
pub(crate) const RENEWAL: Duration = Duration::from_millis(500);
/// The wait for a ping's answer is counted in such steps. A step counts as twice this at most, because the answer may be in
/// the socket of a node that was not running.
const STEP: Duration = Duration::from_millis(2);
/// The pause between two pings, however many users wait.
const PING_PAUSE: Duration = Duration::from_millis(5);

/// Requests to check the leader.
#[derive(Default)]
pub(crate) struct LeaderChecks {
    raised: Notify,
    /// Whether one of them allows a shorter timeout than the lease.
    urgent: AtomicBool,
}

impl Consensus {
    /// See [`ReplicatedLog::check_leader`](crate::ReplicatedLog::check_leader).
    pub(crate) fn check_leader(&self, urgent: bool) {
        if urgent {
            self.leader_checks.urgent.store(true, Ordering::Relaxed);
        } else if !self.contacts.evidence(|evidence| evidence.is_leader_quiesced(Instant::now())) {
            // The lease is running anyway.
            return;
        }
        self.leader_checks.raised.notify_one();
    }

    /// Pings the leader whenever a check is requested. Returns when Raft has stopped.
    pub(crate) async fn ping_on_demand(&self) {
        let mut metrics = self.raft.server_metrics();
        loop {
            tokio::select! {
                () = self.leader_checks.raised.notified() => {}
                changed = metrics.changed() => if changed.is_err() { return } else { continue },
            }
            let Some((vote, leader)) = self.followed() else {
                self.leader_checks.urgent.store(false, Ordering::Relaxed);
                continue;
            };
            let replaced = async {
                while metrics.changed().await.is_ok() && self.followed().is_some_and(|now| now.0 == vote) {}
                // If the leader was only stalled, its late answer makes this node wait longer the next time.
                sleep(stalls::FAULT).await;
            };
            tokio::select! {
                () = self.ping(vote, &leader) => sleep(PING_PAUSE).await,
                () = replaced => {}
            }
        }
    }

    /// The current vote and its leader, if that is another node.
    fn followed(&self) -> Option<(Vote, MemberRecord)> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader.filter(|leader| leader != self.raft.node_id())?;
        Some((metrics.vote, metrics.membership_config.get_node(&leader)?.clone()))
    }

    /// How long the leader may take to answer an urgent ping, without the round trip.
    pub(crate) fn ping_timeout(&self) -> Duration {
        self.contacts.evidence(|evidence| evidence.stalls.timeout(self.lease, Instant::now()))
    }

    /// Waits for a sign of life from the leader, and records if it is overdue.
    async fn ping(&self, vote: Vote, leader: &MemberRecord) {
        let (id, term, began) = (leader.member.id, vote.leader_id.term, Instant::now());
        let request = &self.contacts.addressed(leader, RaftMessage::Ping(vote));
        let mut round_trip = Duration::ZERO;
        let (mut ping, mut urgent, mut shared, mut overdue) = (None, false, false, false);
        // The time in which this node has listened: in all, and since the ping was sent.
        let (mut silence, mut unanswered) = (Duration::ZERO, Duration::ZERO);
        while self.contacts.evidence(|evidence| evidence.last_heard(id)) <= Some(began) {
            // The estimate is forgotten when the connection is replaced.
            round_trip = round_trip.max(self.contacts.evidence(|all| all.round_trip_among(&[id])).bound());
            if ping.is_none() {
                unanswered = Duration::ZERO;
                ping = self
                    .contacts
                    .get(id, leader)
                    .map(|contact| async move { contact.call(request).await }.boxed());
            }
            let slept = Instant::now();
            let answer = tokio::select! {
                biased;
                Some(answer) = OptionFuture::from(ping.as_mut()) => Some(answer),
                () = sleep(if overdue { Attention::STEP } else { STEP }) => None,
            };
            match answer {
                Some(Ok(answer)) => {
                    self.contacts.record(|evidence| evidence.set_overdue(None));
                    if !matches!(answer, ClusterAnswer::Noted) {
                        // It runs, but does not lead any more.
                        self.contacts.end_quiescence();
                    }
                    break;
                }
                // A broken connection is no evidence.
                Some(Err(_)) => {
                    ping = None;
                    sleep(STEP).await;
                }
                None => {}
            }
            let listened = slept.elapsed().min(2 * STEP);
            (silence, unanswered) = (silence + listened, unanswered + listened);
            urgent |= self.leader_checks.urgent.swap(false, Ordering::Relaxed);
            if !shared && silence > self.heartbeat + round_trip {
                shared = true;
                self.ask_followers_to_check(vote, id);
            }
            let is_late = urgent && ping.is_some() && unanswered >= self.ping_timeout() + round_trip;
            if !overdue && (is_late || silence > self.lease + round_trip) {
                overdue = true;
                self.contacts.report_overdue(id, term, began);
            }
        }
        self.leader_checks.urgent.store(false, Ordering::Relaxed);
        if unanswered == silence {
            self.contacts.note_stall(began.elapsed().saturating_sub(round_trip));
        }
    }

    /// Makes the other followers check the leader, too. The user may have told only this one.
    fn ask_followers_to_check(&self, vote: Vote, leader: NodeId) {
        for (record, contact) in self.contacts.all() {
            if record.member.id != leader {
                let ping = self.contacts.addressed(&record, RaftMessage::Ping(vote));
                executor::spawn(async move { drop(timeout(QUIESCENCE, contact.call(&ping)).await) });
            }
        }
    }

    /// Answers a follower's ping.
    pub(crate) fn answer_ping(&self, vote: Vote) -> ClusterAnswer {
        match self.leads() && self.leadership.borrow().term == vote.leader_id.term && !self.is_stepping_down()
        {
            true => ClusterAnswer::Noted,
            false => {
                self.check_leader(false);
                ClusterAnswer::Failed("this node does not lead in that term".to_owned())
            }
        }
    }

    /// Quiesces while this node leads and is idle. Returns when Raft has stopped.
    pub(crate) async fn quiesce_when_idle(&self) {
        let mut metrics = self.raft.server_metrics();
        loop {
            let began = Instant::now();
            if timeout_at(began + QUIESCENCE, self.announce_quiescence()).await == Ok(Some(true)) {
                // The followers count from a later time.
                self.contacts.quiescence.begin(began + QUIESCENCE);
            }
            tokio::select! {
                () = sleep_until(began + RENEWAL) => {}
                changed = metrics.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Whether all members have agreed to quiesce. One that expects heartbeats would give up this node.
    async fn announce_quiescence(&self) -> Option<bool> {
        let (vote, _) =
            self.leading_vote().filter(|_| self.contacts.quiescence.is_idle() && !self.is_stepping_down())?;
        let membership = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let others = membership.nodes().filter(|(id, _)| *id != self.raft.node_id());
        let others = others.map(|(_, record)| Some((record, self.contacts.get(record.member.id, record)?)));
        let telling = others.collect::<Option<Vec<_>>>()?.into_iter().map(|(record, contact)| async move {
            let answer = contact.call(&self.contacts.addressed(record, RaftMessage::Rest(vote))).await;
            matches!(answer, Ok(ClusterAnswer::Noted))
        });
        Some(join_all(telling).await.into_iter().all(|agreed| agreed))
    }

    /// Answers the announcement of quiescence, which came on `connection`.
    pub(crate) fn answer_quiescence(&self, vote: Vote, connection: u64) -> ClusterAnswer {
        // A follower that cannot ping its leader needs the heartbeats.
        let followed = self
            .followed()
            .filter(|(own, leader)| *own == vote && self.contacts.get(leader.member.id, leader).is_some());
        let Some((_, leader)) = followed else {
            return ClusterAnswer::Failed("this node has no connection to that leader".to_owned());
        };
        let id = leader.member.id;
        let until = Instant::now() + QUIESCENCE;
        self.contacts.hear(id, connection);
        self.contacts.record(|evidence| evidence.allow_quiescence(id, vote.leader_id.term, until));
        self.contacts.quiescence.begin(until);
        ClusterAnswer::Noted
    }
}
