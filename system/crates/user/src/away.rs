//! Checks quickly whether the cluster answers.

use std::time::Duration;

use tokio::time::timeout;

use crate::LoggedIn;

/// How long to wait for a leader.
const BRIEF: Duration = Duration::from_millis(450);

impl LoggedIn {
    /// Whether the cluster does not seem to answer at the moment. Callers that can do without it need not wait longer.
    pub async fn is_cluster_away(&self) -> bool {
        let mut leadership = self.client.leadership();
        timeout(BRIEF, leadership.wait_for(|known| known.leader.is_some())).await.is_err()
    }
}
