//! Publishes who leads, and transfers the leadership.

use std::{cmp::Reverse, time::Duration};

use openraft::{async_runtime::watch::WatchReceiver, errors::Fatal};
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};
use veil_env::executor;
use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};
use veil_wire::client::{Leadership, TransferError};

use crate::{
    TransferFailure,
    raft::{Consensus, machine::Raft, types::TypeConfig},
};

/// How long the successor may take to receive everything that was in the log when the transfer began.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the successor may take to become the leader.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(1);
/// How many round trips are added to each of these.
const ROUND_TRIPS: u32 = 2;
/// How long a leader that is being stopped tries to transfer the leadership.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

impl Consensus {
    /// The current leader. The receiver is notified of changes.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.clone()
    }

    /// If this node leads, transfers the leadership to another voter and waits for it for up to
    /// [`STOP_TIMEOUT`]. Raft has to keep running meanwhile.
    pub async fn hand_over(&self) {
        let limit = STOP_TIMEOUT + 2 * ROUND_TRIPS * self.round_trip().bound();
        match timeout(limit, self.transfer(None)).await {
            Ok(Ok(_) | Err(TransferFailure::NotLeader | TransferFailure::Refused(TransferError::Alone))) => {}
            Ok(Err(error)) => tracing::warn!(%error, "the leadership cannot be transferred"),
            Err(_) => tracing::warn!("the leadership was not transferred within {limit:.1?}"),
        }
    }

    /// Transfers the leadership to `to`, or to the voter with the most complete log, and returns the new
    /// leader. The successor receives the whole log first, so the cluster has no leader only for the duration
    /// of an election.
    ///
    /// # Errors
    /// If this node does not lead, no voter can take over, or the transfer did not complete in time.
    pub async fn transfer(&self, to: Option<NodeId>) -> Result<Leadership, TransferFailure> {
        let candidates = self.successors()?;
        let Some(to) = to else {
            let mut failure = TransferError::Alone.into();
            // A candidate that did not take over in time, but may still do so.
            let mut asked = None;
            for candidate in candidates {
                if let Some(unfit) = self.unfit_to_lead(candidate) {
                    failure = unfit.into();
                    continue;
                }
                match self.transfer_to(candidate).await {
                    Err(TransferFailure::Refused(not_taken @ TransferError::NotTaken { .. })) => {
                        asked.get_or_insert(not_taken);
                    }
                    Err(refused @ TransferFailure::Refused(_)) => failure = refused,
                    // Another node leads now, so an earlier candidate may have taken over.
                    Err(TransferFailure::NotLeader) if asked.is_some() => {
                        return Err(TransferFailure::Stopped("this node no longer leads".to_owned()));
                    }
                    settled => return settled,
                }
            }
            return Err(asked.map_or(failure, TransferFailure::from));
        };
        if to == *self.raft.node_id() {
            return Err(TransferError::LeadsAlready { id: to }.into());
        }
        if let Some(unfit) = self.unfit_to_lead(to) {
            return Err(unfit.into());
        }
        if !candidates.contains(&to) {
            let member = self.members().iter().any(|member| member.id == to);
            let refused =
                if member { TransferError::NoVote { id: to } } else { TransferError::Unknown { id: to } };
            return Err(refused.into());
        }
        self.transfer_to(to).await
    }

    /// The other voters, those with the most complete log first. Among equals, the one heard from last comes
    /// first, because another one may be dead. Only a leader knows this.
    pub(crate) fn successors(&self) -> Result<Vec<NodeId>, TransferFailure> {
        let id = *self.raft.node_id();
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let (Some(matched), Some(heard)) = (&metrics.replication, &metrics.heartbeat) else {
            return Err(TransferFailure::NotLeader);
        };
        let mut voters: Vec<_> = metrics.membership_config.voter_ids().filter(|voter| *voter != id).collect();
        voters.sort_by_key(|voter| Reverse((matched.get(voter), heard.get(voter))));
        Ok(voters)
    }

    /// Why a node could not take over. This is checked in advance, because a leader stops leading as soon as
    /// it has asked a successor.
    pub(crate) fn unfit_to_lead(&self, id: NodeId) -> Option<TransferError> {
        if let Some(off_ms) = self.clock_of(id) {
            return Some(TransferError::WrongClock { id, off_ms });
        }
        let waits = self.contacts.evidence(|evidence| evidence.pace(id));
        (waits >= self.disk_timeout).then_some(TransferError::DiskHangs { id, waits })
    }

    pub(crate) async fn transfer_to(&self, to: NodeId) -> Result<Leadership, TransferFailure> {
        let stopped = |error: &dyn std::fmt::Display| TransferFailure::Stopped(error.to_string());
        let (id, began) = (*self.raft.node_id(), Instant::now());
        self.contacts.quiescence.wake();
        let distance = ROUND_TRIPS * self.round_trip().bound();
        match timeout(CATCH_UP_TIMEOUT + distance, self.caught_up_since(to, began)).await {
            Ok(caught_up) => caught_up?,
            Err(_) => return Err(TransferError::NotCaughtUp { id: to, waited: began.elapsed() }.into()),
        }
        let mut leadership = self.leadership();
        self.step_back_for(to).await.map_err(|error| stopped(&error))?;
        let moved = leadership.wait_for(|now| now.leader.as_ref().is_some_and(|leader| leader.id != id));
        match timeout(HAND_OVER_TIMEOUT + distance, moved).await {
            Ok(Ok(now)) => Ok(now.clone()),
            Ok(Err(closed)) => Err(stopped(&closed)),
            Err(_) => Err(TransferError::NotTaken { id: to, waited: began.elapsed() }.into()),
        }
    }

    /// Stops leading and tells all nodes to elect `to`. If it does not take over, others can be elected: see
    /// [`is_stepping_down`](Self::is_stepping_down).
    pub(crate) async fn step_back_for(&self, to: NodeId) -> Result<(), Fatal<TypeConfig>> {
        let vote = self.raft.server_metrics().borrow_watched().vote;
        *self.leaving.lock() = Some(vote);
        self.raft.trigger().transfer_leader(to).await
    }

    /// Waits until a node has answered after `began` and has everything that was in the log then. A leader
    /// that has already stepped back sends no heartbeats, so only the log counts.
    async fn caught_up_since(&self, to: NodeId, began: Instant) -> Result<(), TransferFailure> {
        let stopped = |error: &dyn std::fmt::Display| TransferFailure::Stopped(error.to_string());
        let mut metrics = self.raft.metrics();
        let goal = metrics.borrow_watched().last_log_index;
        let vote = self.raft.server_metrics().borrow_watched().vote;
        let stepped_back = self.has_stepped_back(vote);
        self.raft.trigger().heartbeat().await.map_err(|error| stopped(&error))?;
        loop {
            {
                let now = metrics.borrow_watched();
                let matched = now.replication.as_ref().ok_or(TransferFailure::NotLeader)?;
                let matched = matched.get(&to).copied().flatten().map(|log_id| log_id.index);
                let heard = self.contacts.confirmations.latest(to) >= Some(began);
                if matched >= goal && (heard || stepped_back) {
                    return Ok(());
                }
            }
            metrics.changed().await.map_err(|error| stopped(&error))?;
        }
    }
}

/// Publishes changes of the term and the leader. When Raft has stopped, no leader is known, and nothing changes any
/// more.
///
/// The vote in openraft's metrics is the last one on disk, but its leader is the current one. While the disk is behind, they
/// belong to different terms. Only the full metrics have the leader's term. They change with every entry, so they are
/// watched only then.
pub(crate) fn watch_leadership(raft: &Raft) -> watch::Receiver<Leadership> {
    let (mut server, mut full) = (raft.server_metrics(), raft.metrics());
    let (sender, receiver) = watch::channel(Leadership::default());
    let usurper = is_planted(Mutant::UsurpedTerm).then_some(*raft.node_id());
    executor::spawn(async move {
        loop {
            let told = server.borrow_watched().clone();
            let (now, is_settled) = {
                let metrics = full.borrow_watched();
                let membership = metrics.membership_config.membership();
                let member = |id| membership.get_node(&id).map(|record| record.member.clone());
                // A term without a leader is only published once it is on disk: a crash could undo it.
                let on_disk = metrics.vote.leader_id.term;
                let term = match metrics.current_leader {
                    Some(_) => metrics.current_term,
                    None => on_disk.max(sender.borrow().term),
                };
                // The full metrics are updated last.
                let is_current = (metrics.vote, metrics.current_leader, &metrics.membership_config)
                    == (told.vote, told.current_leader, &told.membership_config);
                let leader = metrics.current_leader.or(usurper).and_then(member);
                (Leadership { term, leader }, is_current && on_disk == metrics.current_term)
            };
            sender.send_if_modified(|known| {
                let changed = *known != now;
                if changed {
                    *known = now;
                }
                changed
            });
            let changed = if is_settled { server.changed().await } else { full.changed().await };
            if changed.is_err() {
                break;
            }
        }
        sender.send_if_modified(|known| known.leader.take().is_some());
        // Keep the sender: without one, every wait for the next change would end at once, again and again.
        sender.closed().await;
    });
    receiver
}
