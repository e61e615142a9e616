//! Linearizable reads at any node (ReadIndex): a read is answered from the local directory once that includes
//! everything that was committed when the read arrived.
//!
//! The leader gets the commit index after a round of heartbeats in which a majority confirms that it still
//! leads. Other nodes ask the leader. Reads that arrive during a round share a later one, so the number of
//! rounds does not grow with the number of reads.

use std::{future::Future, sync::Arc, time::Duration};

use openraft::{
    ReadPolicy,
    errors::{LinearizableReadError, RaftError},
};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use veil_env::{executor, network::Network};
use veil_types::mutant::{Mutant, is_planted};
use veil_wire::{client::Leadership, frame::Link, links::Links};

use crate::{
    BarrierError,
    raft::{
        Consensus,
        machine::Raft,
        network::{
            contacts::Contacts,
            message::{ClusterAnswer, ClusterRequest},
        },
        tracking::suspicion::Evidence,
    },
};

/// How long the leader may take to answer with the commit index.
const LEADER_TIMEOUT: Duration = Duration::from_millis(500);
/// How long the directory may take to reach the commit index.
const APPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum time that slow disks add to the lease when a majority has to confirm the leader.
const LONGEST_CONFIRMATION: Duration = Duration::from_secs(1);
/// A follower may have to finish this many writes before it answers a heartbeat: the current one, and the one
/// that collected meanwhile.
const WRITES_A_ROUND: u32 = 2;
/// Number of rounds at a time. With two, the next request is already at the leader when the first one is
/// answered.
const ROUNDS: usize = 2;

type Found = Result<u64, BarrierError>;

/// A queue of requests for the commit index.
pub(crate) type IndexQueue = mpsc::UnboundedSender<oneshot::Sender<Found>>;

impl Consensus {
    /// Waits until the local directory includes every change that any node acknowledged before the call.
    /// Works on every node that is connected to a leader.
    ///
    /// # Errors
    /// [`BarrierError::NotLeader`] if this node knows no leader; [`BarrierError::Unconfirmed`] if the leader
    /// is not confirmed or does not answer in time.
    pub async fn read_barrier(&self) -> Result<(), BarrierError> {
        if is_planted(Mutant::StaleRead) || (is_planted(Mutant::LeaseRead) && self.leads()) {
            return Ok(());
        }
        let index = match self.leads() {
            true => self.read_index().await?,
            false => queued(&self.leaders_indices).await?,
        };
        self.reach(index).await
    }

    /// Waits until a majority has confirmed that this node leads, and the local directory includes every
    /// change acknowledged before the call.
    ///
    /// # Errors
    /// If this node does not lead, or no majority confirms it in time.
    pub async fn leader_barrier(&self) -> Result<(), BarrierError> {
        let index = self.read_index().await?;
        self.reach(index).await
    }

    /// Waits until this leader has applied an entry of its own term, and with it everything that was acknowledged
    /// before.
    ///
    /// # Errors
    /// If this node does not lead, or does not get that far in time.
    pub async fn leader_caught_up(&self) -> Result<(), BarrierError> {
        let caught_up = async {
            let (mut applied, mut leadership) = (self.machine.watch_applied(), self.leadership());
            let mut acting = self.acting.subscribe();
            while self.acknowledged().is_none() {
                // A leader that has resigned takes no proposals either.
                if !self.leads() || self.is_silent() {
                    return Err(BarrierError::NotLeader);
                }
                // None of these can fail: the senders last as long as `self`.
                tokio::select! {
                    _ = applied.changed() => {}
                    _ = leadership.changed() => {}
                    _ = acting.changed() => {}
                }
            }
            Ok(())
        };
        tokio::time::timeout(APPLY_TIMEOUT, caught_up).await.unwrap_or_else(|_| Err(behind()))
    }

    /// The commit index. Only the leader knows it.
    pub(crate) async fn read_index(&self) -> Found {
        if self.is_silent() {
            return Err(BarrierError::NotLeader);
        }
        queued(&self.own_indices).await
    }

    /// Whether this node leads, as far as it knows.
    pub fn leads(&self) -> bool {
        self.leadership.borrow().leader.as_ref().is_some_and(|leader| leader.id == *self.raft.node_id())
    }

    async fn reach(&self, index: u64) -> Result<(), BarrierError> {
        let applied = tokio::time::timeout(APPLY_TIMEOUT, self.machine.wait_applied(index));
        applied.await.map_err(|_| behind())
    }
}

fn behind() -> BarrierError {
    BarrierError::Unconfirmed("the directory lags behind the log".to_owned())
}

async fn queued(queue: &IndexQueue) -> Found {
    let stopped = || BarrierError::Unconfirmed("raft has stopped".to_owned());
    let (sender, found) = oneshot::channel();
    queue.send(sender).map_err(|_| stopped())?;
    found.await.map_err(|_| stopped())?
}

/// Creates the queue that is answered by this node's Raft, if it leads.
pub(crate) fn ask_majority(raft: &Raft, contacts: &Contacts, lease: Duration) -> IndexQueue {
    let (raft, contacts) = (raft.clone(), contacts.clone());
    in_rounds(move || {
        let raft = raft.clone();
        // A follower answers a heartbeat only after it has written the entries before it.
        let writing = WRITES_A_ROUND * contacts.evidence(Evidence::slowest_pace);
        let timeout = lease + writing.min(LONGEST_CONFIRMATION);
        async move {
            match tokio::time::timeout(timeout, raft.get_read_linearizer(ReadPolicy::ReadIndex)).await {
                Ok(Ok(linearizer)) => Ok(linearizer.read_log_id().index()),
                Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(_)))) => {
                    Err(BarrierError::NotLeader)
                }
                Ok(Err(error)) => Err(BarrierError::Unconfirmed(error.to_string())),
                Err(_) => {
                    Err(BarrierError::Unconfirmed(format!("no majority has answered within {timeout:?}")))
                }
            }
        }
    })
}

/// Creates the queue that is answered by asking the leader.
pub(crate) fn ask_leader(network: Arc<dyn Network>, leadership: watch::Receiver<Leadership>) -> IndexQueue {
    let links = Arc::new(Links::<ClusterRequest, ClusterAnswer>::new(network, Link::Cluster, 1));
    in_rounds(move || {
        let (links, mut leadership) = (links.clone(), leadership.clone());
        async move {
            let leader = leadership.borrow_and_update().leader.clone().ok_or(BarrierError::NotLeader)?;
            let question = ClusterRequest::ReadIndex;
            tokio::select! {
                answer = links.ask(&leader.cluster, &question, LEADER_TIMEOUT) => match answer {
                    Ok(ClusterAnswer::ReadIndex(found)) => found,
                    Ok(answer) => Err(BarrierError::Unconfirmed(format!("unexpected answer {answer:?}"))),
                    Err(error) => Err(BarrierError::Unconfirmed(error.to_string())),
                },
                _ = leadership.changed() => Err(BarrierError::NotLeader),
            }
        }
    })
}

/// Starts a round when there are requests and fewer than [`ROUNDS`] in flight. A round answers all requests
/// that arrived before it began. Later ones may have to see later changes, so they need a later round.
fn in_rounds<F>(round: impl Fn() -> F + Send + 'static) -> IndexQueue
where
    F: Future<Output = Found> + Send + 'static,
{
    let (queue, mut waiting) = mpsc::unbounded_channel::<oneshot::Sender<Found>>();
    executor::spawn(async move {
        let rounds = Arc::new(Semaphore::new(ROUNDS));
        while let Some(first) = waiting.recv().await {
            let Ok(place) = rounds.clone().acquire_owned().await else { return };
            let mut sharing = vec![first];
            while let Ok(next) = waiting.try_recv() {
                sharing.push(next);
            }
            let round = round();
            executor::spawn(async move {
                let found = round.await;
                drop(place);
                for caller in sharing {
                    // The caller may have given up.
                    let _ = caller.send(found.clone());
                }
            });
        }
    });
    queue
}

#[cfg(test)]
mod tests;
