//! Determines which node is the *primary*. The primary knows who is online, counts attempts to log in and to register,
//! and answers clients that ask about sealing tasks.
//!
//! It is the leader of the log, but only this file relies on that. It cannot be the [coordinator](crate::coordinator)
//! that nodes elect, because a partition can cause two of those, and two primaries would allow twice as many wrong
//! passwords.

use tokio::sync::watch;
use veil_consensus::ReplicatedLog;
use veil_election::Epoch;
use veil_types::{Member, NodeId};
use veil_wire::client::{Leadership, ServiceError};

use crate::failure::not_leader;

/// Knows which node is the primary. Clones share state.
#[derive(Clone)]
pub(crate) struct Primary {
    id: NodeId,
    leadership: watch::Receiver<Leadership>,
}

/// The time in which this node is the primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PrimaryTenure {
    /// Higher than that of every earlier primary. There is at most one in an epoch.
    pub(crate) epoch: u64,
    /// This node.
    pub(crate) node: Member,
}

impl Primary {
    /// Decides for node `id`, by who leads its log.
    pub(crate) fn new(id: NodeId, log: &dyn ReplicatedLog) -> Self {
        Self { id, leadership: log.leadership() }
    }

    /// The primary and its epoch, as far as this node knows.
    pub(crate) fn epoch(&self) -> Option<Epoch> {
        let now = self.leadership.borrow();
        let node = now.leader.as_ref()?.id;
        Some(Epoch { number: now.term, node })
    }

    /// This node's tenure.
    ///
    /// # Errors
    /// If another node is the primary, or none. The error names the node to ask instead.
    pub(crate) async fn tenure(&self) -> Result<PrimaryTenure, ServiceError> {
        match self.own_tenure() {
            Some(tenure) => Ok(tenure),
            None => Err(not_leader(self.id, self.leadership.clone()).await),
        }
    }

    fn own_tenure(&self) -> Option<PrimaryTenure> {
        let now = self.leadership.borrow();
        let node = now.leader.as_ref().filter(|leader| leader.id == self.id)?;
        Some(PrimaryTenure { epoch: now.term, node: node.clone() })
    }

    /// Completes when this node is not the primary of this epoch any more.
    pub(crate) async fn is_over(&self, epoch: u64) {
        let mut leadership = self.leadership.clone();
        let is_over = |now: &Leadership| {
            now.term != epoch || now.leader.as_ref().is_none_or(|leader| leader.id != self.id)
        };
        if leadership.wait_for(is_over).await.is_err() {
            // The log has stopped, so nobody will lead any more, and this node is about to stop.
            std::future::pending::<()>().await;
        }
    }
}
