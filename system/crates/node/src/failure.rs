//! Translates errors of consensus and directory into answers for clients, and names the leader to those that ask
//! another node.

use std::time::Duration;

use tokio::sync::watch;
use veil_consensus::ProposeError;
use veil_directory::Refusal;
use veil_types::NodeId;
use veil_wire::client::{Leadership, ServiceError};

use crate::pool::PoolError;

/// The answer for a refusal by the directory. If there is no space for the answer, that says nothing about
/// the request itself, so the client is told to try again.
pub(crate) fn refused(refusal: Refusal) -> ServiceError {
    match refusal {
        Refusal::AnswersFull { value, limit } => {
            ServiceError::busy("bytes in the deduplication cache", value, limit)
        }
        refusal if refusal.is_remembered() => ServiceError::Refused(refusal),
        refusal => ServiceError::Declined(refusal),
    }
}

/// The answer for a proposal that was not accepted, or whose outcome is unknown.
pub(crate) fn not_taken(error: ProposeError) -> ServiceError {
    match error {
        ProposeError::Busy { limit } => ServiceError::busy("proposals", limit, limit),
        ProposeError::Full { limit } => ServiceError::busy("bytes of proposals", limit, limit),
        ProposeError::Clock(error) => ServiceError::Clock(error),
        ProposeError::Declined(refusal) => ServiceError::Declined(refusal),
        // There was no leader until the time limit.
        error @ ProposeError::NotLeader => ServiceError::Unconfirmed(error.to_string()),
        ProposeError::OutcomeUnknown(reason) => ServiceError::OutcomeUnknown(reason),
    }
}

/// The answer if the thread pool has not run a task of a kind.
pub(crate) fn not_run(tasks: &str, error: PoolError) -> ServiceError {
    match error {
        PoolError::Full(full) => ServiceError::busy(tasks, full.waiting as u64, full.limit as u64),
        PoolError::Lost => ServiceError::Internal(error.to_string()),
    }
}

/// The answer if the change was made, but its result cannot be returned. A retry may succeed, here or on
/// another node.
pub(crate) fn done_without_result(error: &dyn std::fmt::Display) -> ServiceError {
    ServiceError::OutcomeUnknown(format!("the change was made, but its answer is not available: {error}"))
}

/// How long a client that asks a node that does not lead waits for the name of the leader.
const TIMEOUT: Duration = Duration::from_millis(50);

/// The answer of node `id` if it does not lead. If no leader is known, or this node is about to hand over, it waits a
/// little for the name, so that the client need not ask around.
pub(crate) async fn not_leader(id: NodeId, mut leadership: watch::Receiver<Leadership>) -> ServiceError {
    let asked = leadership.borrow().clone();
    let named =
        leadership.wait_for(|now| now.leader.as_ref().is_some_and(|leader| leader.id != id || *now != asked));
    let _ = tokio::time::timeout(TIMEOUT, named).await;
    ServiceError::NotLeader(leadership.borrow().clone())
}
