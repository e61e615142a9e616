//! Linearizable reads at any node (ReadIndex): a read is answered from the local directory once that includes
//! everything that was committed when the read arrived.
//!
//! The leader gets the commit index after a round of probes in which a majority confirms that it still
//! leads. Other nodes ask the leader. Reads that arrive during a round share a later one, so the number of
//! rounds does not grow with the number of reads.

use std::{
    future::{Future, pending},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use openraft::{
    async_runtime::watch::WatchReceiver as _,
    errors::{LinearizableReadError, RaftError},
    raft::linearizable_read::LinearizerOption,
};
use parking_lot::Mutex;
use tokio::{
    sync::{Semaphore, mpsc, oneshot, watch},
    time::Instant,
};
use veil_env::{executor, network::Network};
use veil_types::{
    NodeId,
    mutant::{Mutant, is_planted},
};
use veil_wire::{client::Leadership, frame::Link, links::Links};

use crate::raft::types::AppendAnswer;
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
        types::{MemberRecord, Vote},
    },
};

/// How long the leader may take to answer with the commit index, in addition to the round trips to it and to a majority.
const LEADER_TIMEOUT: Duration = Duration::from_millis(500);
/// How long the directory may take to reach the commit index.
const APPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum time that slow disks add to the lease when a majority has to confirm the leader.
const LONGEST_CONFIRMATION: Duration = Duration::from_secs(1);
/// A follower may have to finish this many writes before it answers a new leader: the current one, and the vote.
const WRITES_A_ROUND: u32 = 2;
/// Number of rounds at a time. With two, the next request is already at the leader when the first one is
/// answered.
const ROUNDS: usize = 2;
/// Between distant nodes, a further round may begin this long after the last one, so that no read waits for the round
/// trip of another.
const SPACING: Duration = Duration::from_millis(4);
/// The pause before a member is asked again, if no connection to it is open.
const RECONNECT: Duration = Duration::from_millis(5);

/// The head start of the voters that confirmed the last round. If they are near, the others are not asked.
const HEAD_START: Duration = Duration::from_millis(1);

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
pub(crate) fn ask_majority(
    raft: &Raft,
    contacts: &Contacts,
    leadership: &watch::Receiver<Leadership>,
    lease: Duration,
) -> IndexQueue {
    let (raft, contacts, leadership) = (raft.clone(), contacts.clone(), leadership.clone());
    let quorum = Arc::new(Quorum::default());
    in_rounds(is_distant(&contacts), move || {
        let (raft, contacts, leadership) = (raft.clone(), contacts.clone(), leadership.clone());
        let (timeout, quorum) = (confirmation_timeout(&contacts, lease), quorum.clone());
        async move {
            let late =
                |_| Err(BarrierError::Unconfirmed(format!("no majority has answered within {timeout:.0?}")));
            tokio::time::timeout(timeout, confirmed_index(&raft, &contacts, &quorum, leadership))
                .await
                .unwrap_or_else(late)
        }
    })
}

/// How long a majority may take to confirm the leader.
pub(crate) fn confirmation_timeout(contacts: &Contacts, lease: Duration) -> Duration {
    let writing = WRITES_A_ROUND * contacts.evidence(Evidence::slowest_pace);
    lease + writing.min(LONGEST_CONFIRMATION) + 2 * contacts.evidence(Evidence::round_trip).bound()
}

/// Takes the commit index, and then has a majority confirm that this node still leads.
async fn confirmed_index(
    raft: &Raft,
    contacts: &Contacts,
    quorum: &Quorum,
    mut leadership: watch::Receiver<Leadership>,
) -> Found {
    // This accepts any heartbeat within openraft's lease, which proves nothing. Its own fresh round would wait for the
    // heartbeat in flight, and for the followers' disks.
    let committed = match raft.get_read_linearizer(LinearizerOption::new(None, true)).await {
        Ok(linearizer) => *linearizer.read_log_id().log_id(),
        Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(_))) => {
            return Err(BarrierError::NotLeader);
        }
        Err(error) => return Err(BarrierError::Unconfirmed(error.to_string())),
    };
    // It is at least the first entry of this leader.
    let (own, term) = (*raft.node_id(), committed.committed_leader_id().term);
    let membership = raft.server_metrics().borrow_watched().membership_config.clone();
    let voters: Vec<_> = membership.voter_ids().collect();
    let ask = |id| {
        let record = membership.get_node(&id)?;
        Some(still_follows(contacts, record, Vote::new_committed(term, own)))
    };
    tokio::select! {
        biased;
        () = quorum.confirm(own, &voters, ask) => Ok(committed.index()),
        () = async { drop(leadership.wait_for(|now| now.term > term).await) } => Err(BarrierError::NotLeader),
    }
}

/// The followers that confirmed the last round, if they were quick enough to spare the others.
#[derive(Default)]
struct Quorum(Mutex<Vec<NodeId>>);

impl Quorum {
    /// Waits until a majority of the voters has answered. The node `own` is not asked.
    async fn confirm<F: Future>(&self, own: NodeId, voters: &[NodeId], ask: impl Fn(NodeId) -> Option<F>) {
        let (began, first) = (Instant::now(), self.0.lock().clone());
        let needed = voters.len() / 2 + usize::from(!voters.contains(&own));
        let mut answers = FuturesUnordered::new();
        for &id in voters.iter().filter(|id| **id != own) {
            let Some(answer) = ask(id) else { continue };
            let is_spare = first.len() >= needed && !first.contains(&id);
            answers.push(async move {
                if is_spare {
                    tokio::time::sleep_until(began + HEAD_START).await;
                }
                answer.await;
                id
            });
        }
        let mut confirmed = Vec::with_capacity(needed);
        while confirmed.len() < needed {
            let Some(id) = answers.next().await else { return pending().await };
            confirmed.push(id);
        }
        *self.0.lock() = if began.elapsed() < HEAD_START { confirmed } else { Vec::new() };
    }
}

/// Asks a member until it confirms that it follows the leader with this vote.
async fn still_follows(contacts: &Contacts, record: &MemberRecord, vote: Vote) {
    loop {
        let asked = is_planted(Mutant::DroppedLateAnswer).then(Instant::now);
        if let Some(contact) = contacts.get(record.member.id, record)
            && let Ok(ClusterAnswer::Append(AppendAnswer::Success)) =
                contact.call(&contacts.probe(record, vote)).await
            && asked.is_none_or(|asked| asked.elapsed() <= Duration::from_millis(25))
        {
            return;
        }
        tokio::time::sleep(RECONNECT).await;
    }
}

/// Tells whether a round trip takes so long that two rounds at a time are too few.
fn is_distant(contacts: &Contacts) -> impl Fn() -> bool + use<> {
    let contacts = contacts.clone();
    move || contacts.evidence(Evidence::round_trip).smoothed > ROUNDS as u32 * SPACING
}

/// Creates the queue that is answered by asking the leader.
pub(crate) fn ask_leader(
    network: Arc<dyn Network>,
    contacts: &Contacts,
    leadership: watch::Receiver<Leadership>,
) -> IndexQueue {
    let links = Arc::new(Links::<ClusterRequest, ClusterAnswer>::new(network, Link::Cluster, 1));
    let contacts = contacts.clone();
    in_rounds(is_distant(&contacts), move || {
        let (links, mut leadership) = (links.clone(), leadership.clone());
        let timeout = LEADER_TIMEOUT + 2 * contacts.evidence(Evidence::round_trip).bound();
        async move {
            let leader = leadership.borrow_and_update().leader.clone().ok_or(BarrierError::NotLeader)?;
            let question = ClusterRequest::ReadIndex;
            tokio::select! {
                answer = links.ask(&leader.cluster, &question, timeout) => match answer {
                    Ok(ClusterAnswer::ReadIndex(found)) => found,
                    Ok(answer) => Err(BarrierError::Unconfirmed(format!("unexpected answer {answer:?}"))),
                    Err(error) => Err(BarrierError::Unconfirmed(error.to_string())),
                },
                _ = leadership.changed() => Err(BarrierError::NotLeader),
            }
        }
    })
}

/// Starts a round when there are requests and fewer than [`ROUNDS`] in flight, or, if the nodes are distant,
/// [`SPACING`] after the last one. A round answers all requests that arrived before it began. Later ones may have to see
/// later changes, so they need a later round.
fn in_rounds<F>(
    is_distant: impl Fn() -> bool + Send + 'static,
    round: impl Fn() -> F + Send + 'static,
) -> IndexQueue
where
    F: Future<Output = Found> + Send + 'static,
{
    let (queue, mut waiting) = mpsc::unbounded_channel::<oneshot::Sender<Found>>();
    executor::spawn(async move {
        let rounds = Arc::new(Semaphore::new(ROUNDS));
        let mut next = Instant::now();
        while let Some(first) = waiting.recv().await {
            let place = tokio::select! {
                biased;
                place = rounds.clone().acquire_owned() => place.ok(),
                () = tokio::time::sleep_until(next), if is_distant() => None,
            };
            next = Instant::now() + SPACING;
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
