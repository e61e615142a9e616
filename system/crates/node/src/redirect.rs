//! Names the leader to clients that ask another node.

use std::time::Duration;

use tokio::sync::watch;
use veil_types::NodeId;
use veil_wire::client::{Leadership, ServiceError};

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
