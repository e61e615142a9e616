//! Makes a leader resign when it hears no majority, and transfer the leadership when its disk hangs.
//!
//! Both only speed up the election of a new leader. They do not affect safety: a leader stays the leader of
//! its term until a majority elects another one in a higher term.

use std::time::Duration;

use openraft::{ServerState, async_runtime::watch::WatchReceiver};
use tokio::time::{Instant, sleep};
use veil_env::executor;
use veil_types::NodeId;
use veil_wire::client::TransferError;

use crate::{
    TransferFailure,
    raft::{
        Consensus,
        election::pings::{QUIESCENCE, RENEWAL},
        network::message::RaftMessage,
        tracking::suspicion::Attention,
        types::{Acting, Vote},
    },
};

/// The pause before the next attempt to transfer the leadership, if nobody could take over.
const NEXT_TRY: Duration = Duration::from_secs(1);

/// How often a leader that has resigned checks whether it hears a majority again. This must be faster than
/// the others act on the resignation, see `suspicion`.
const SECOND_LOOK: Duration = Duration::from_millis(2);

/// The time in which this node leads in one term.
struct Tenure {
    vote: Vote,
    since: Instant,
    attention: Attention,
    /// When it last announced its resignation, if it has resigned.
    resigned: Option<Instant>,
    /// When it may next try to transfer the leadership; `None` after it has.
    next_try: Option<Instant>,
}

impl Consensus {
    /// Checks the leadership whenever this node has it. Returns when Raft has stopped.
    pub(crate) async fn look_after_leadership(&self) {
        let mut metrics = self.raft.server_metrics();
        let mut tenure: Option<Tenure> = None;
        loop {
            let now = Instant::now();
            let Some((vote, voters)) = self.leading_vote() else {
                // Keep `acting` until the next tenure: Raft may not have recorded yet that another node
                // leads.
                tenure = None;
                if metrics.changed().await.is_err() {
                    return;
                }
                continue;
            };
            let current = match tenure.take() {
                Some(current) if current.vote == vote => current,
                _ => {
                    self.speak();
                    self.contacts.quiescence.wake();
                    self.ballots.victory();
                    Tenure {
                        vote,
                        since: now,
                        attention: Attention::new(now),
                        resigned: None,
                        next_try: Some(now),
                    }
                }
            };
            let current = tenure.insert(current);
            self.listen(current, &voters, now);
            if self.disk_hangs(now) && current.next_try.is_some_and(|at| now >= at) {
                let left = self.leave_to_a_better_disk().await;
                current.next_try = (!left).then(|| Instant::now() + NEXT_TRY);
            }
            let pause = if current.resigned.is_some() { SECOND_LOOK } else { Attention::STEP };
            tokio::select! {
                () = self.contacts.quiescence.pause(Instant::now(), pause, QUIESCENCE) => {}
                changed = metrics.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Sends heartbeats while this node leads. Returns when Raft has stopped.
    pub(crate) async fn send_heartbeats(&self) {
        let mut metrics = self.raft.server_metrics();
        loop {
            while metrics.borrow_watched().state != ServerState::Leader {
                if metrics.changed().await.is_err() {
                    return;
                }
            }
            if !self.is_silent() && self.raft.trigger().heartbeat().await.is_err() {
                return;
            }
            tokio::select! {
                () = self.contacts.quiescence.pause(Instant::now(), self.heartbeat, RENEWAL) => {}
                changed = metrics.changed() => if changed.is_err() { return },
            }
        }
    }

    /// The vote with which this node leads, and all voters. `None` if it does not lead.
    pub(super) fn leading_vote(&self) -> Option<(Vote, Vec<NodeId>)> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let leads = metrics.state == ServerState::Leader;
        leads.then(|| (metrics.vote, metrics.membership_config.voter_ids().collect()))
    }

    /// Resigns when no majority has answered for the lease, and continues when one answers again. Without
    /// this, a leader that can send but not receive would keep the others from electing a new one.
    fn listen(&self, tenure: &mut Tenure, voters: &[NodeId], now: Instant) {
        let own = *self.raft.node_id();
        let heard = self.contacts.evidence(|evidence| evidence.heard_majority(own, voters, now));
        // During quiescence, nobody is asked.
        let asking_since = tenure.since.max(self.contacts.quiescence.until());
        let silence = tenure.attention.look(heard.max(Some(asking_since)), now);
        if silence <= self.resign_timeout() {
            if tenure.resigned.take().is_some() {
                tracing::info!(
                    "a majority answers again, and no other leader was elected: this node continues to lead"
                );
                self.speak();
                self.tell_everybody(&RaftMessage::LeadOn(tenure.vote));
            }
            return;
        }
        // The others ignore a resignation that is older than the lease, so repeat it.
        if tenure.resigned.is_none_or(|at| now.saturating_duration_since(at) > self.lease) {
            if tenure.resigned.is_none() {
                tracing::warn!(
                    ?silence,
                    "no majority answers: this node stops leading until one does, or another leader is elected"
                );
                self.fall_silent(Acting::Resigned);
            }
            tenure.resigned = Some(now);
            self.tell_everybody(&RaftMessage::Resign(tenure.vote));
        }
    }

    /// Tells all members that this node has resigned, or continues.
    fn tell_everybody(&self, message: &RaftMessage) {
        for (record, contact) in self.contacts.all() {
            let told = self.contacts.addressed(&record, message.clone());
            self.ballots.request(&told);
            let timeout = self.lease;
            executor::spawn(async move {
                // A member that does not get the message waits for the lease.
                let _ = tokio::time::timeout(timeout, contact.call(&told)).await;
            });
        }
    }

    /// Waits until another node is heard as the leader after `since`.
    async fn heard_as_leader(&self, id: NodeId, since: Instant) {
        while self.contacts.evidence(|evidence| evidence.last_heard(id)) < Some(since) {
            sleep(Attention::STEP).await;
        }
    }

    /// Transfers the leadership to a node whose disk works, and returns whether that succeeded. The other
    /// nodes have everything that was acknowledged meanwhile, and the transfer does not need this node's
    /// disk.
    async fn leave_to_a_better_disk(&self) -> bool {
        let Ok(candidates) = self.successors() else { return false };
        let waited = self.disk_waits(Instant::now());
        let quick = |id: &NodeId| self.contacts.evidence(|evidence| evidence.pace(*id)) < waited / 2;
        let reason = format!("the disk has not finished a write for {} ms", waited.as_millis());
        let fit = |id: &NodeId| quick(id) && self.unfit_to_lead(*id).is_none();
        for candidate in candidates.into_iter().filter(fit) {
            let began = Instant::now();
            let moved = tokio::select! {
                moved = self.transfer_to(candidate) => moved.map(drop),
                // Raft only reports the new leader after it has recorded it on the hanging disk.
                () = self.heard_as_leader(candidate, began) => Ok(()),
            };
            match moved {
                Ok(()) => {
                    tracing::warn!(to = candidate, "{reason}: the leadership was transferred");
                    self.fall_silent(Acting::Replaced);
                    return true;
                }
                Err(TransferFailure::Refused(
                    TransferError::NotCaughtUp { .. } | TransferError::NotTaken { .. },
                )) => {}
                Err(_) => return false,
            }
        }
        tracing::warn!("{reason}, and nobody could take over the leadership");
        false
    }
}
