//! Decides whether a node is healthy: whether it currently knows the leader.
//!
//! Raft's own state is not enough, because a node that was cut off still remembers its last leader.

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;
use veil_consensus::{BarrierError, ReplicatedLog};
use veil_types::NodeId;

/// How long a majority may take to confirm that this node leads.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// A follower is healthy for at least this long without a message from the leader.
const LEAST_SILENCE: Duration = Duration::from_secs(1);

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
}

/// Checks the health of this node.
pub(crate) struct Liveness {
    pub(crate) id: NodeId,
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    began: Instant,
    /// How long a follower may go without a message from its leader.
    pub(crate) timeout: Duration,
}

impl Liveness {
    pub(crate) fn new(id: NodeId, consensus: Arc<dyn ReplicatedLog>, lease: Duration) -> Self {
        Self { id, consensus, began: Instant::now(), timeout: LEAST_SILENCE.max(2 * lease) }
    }

    /// Checks whether this node serves and knows the leader.
    pub(crate) async fn check(&self) -> Result<(), NotServing> {
        if self.consensus.is_put_back() {
            return Err(NotServing::PutBack);
        }
        let leader = self.consensus.leadership().borrow().leader.as_ref().map(|leader| leader.id);
        let leader = leader.ok_or(NotServing::NoLeader)?;
        if leader == self.id {
            let confirmed = tokio::time::timeout(CONFIRM_TIMEOUT, self.consensus.leader_barrier()).await;
            return match confirmed {
                // If another node has just taken over, this one is a healthy follower.
                Ok(Err(BarrierError::NotLeader)) => match &self.consensus.leadership().borrow().leader {
                    Some(leader) if leader.id != self.id => Ok(()),
                    _ => Err(NotServing::NoLeader),
                },
                Ok(Ok(())) => Ok(()),
                Ok(Err(BarrierError::Unconfirmed(reason))) => Err(NotServing::Unconfirmed(reason)),
                Err(_) => Err(NotServing::Unconfirmed(format!("no answer within {CONFIRM_TIMEOUT:?}"))),
            };
        }
        let silence = self.consensus.leader_silence().unwrap_or_else(|| self.began.elapsed());
        match silence <= self.timeout {
            true => Ok(()),
            false => Err(NotServing::Silent { leader, silence }),
        }
    }
}
