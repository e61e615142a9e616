//! Determines whether this node leads, and which node leads otherwise.

use std::{future::Future, time::Duration};

use veil_consensus::BarrierError;
use veil_wire::client::ServiceError;

use super::ClientService;
use crate::redirect::not_leader;

/// How long a linearizable read may wait for a majority.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

impl ClientService {
    /// Whether this node leads the log. For other tasks of a single node, ask the [primary](crate::primary).
    pub(super) fn leads(&self) -> bool {
        self.consensus.leads()
    }

    /// Waits until a majority confirms that this node leads, and the local directory reflects every change acknowledged
    /// before.
    pub(super) async fn confirm(&self) -> Result<(), ServiceError> {
        self.within_timeout(self.consensus.leader_barrier()).await
    }

    pub(super) async fn within_timeout(
        &self,
        barrier: impl Future<Output = Result<(), BarrierError>>,
    ) -> Result<(), ServiceError> {
        match tokio::time::timeout(READ_TIMEOUT, barrier).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(self.not_confirmed(error).await),
            Err(_) => Err(ServiceError::Unconfirmed(format!("no majority within {READ_TIMEOUT:?}"))),
        }
    }

    pub(super) async fn not_leader(&self) -> ServiceError {
        not_leader(self.id, self.consensus.leadership()).await
    }

    pub(super) async fn not_confirmed(&self, error: BarrierError) -> ServiceError {
        match error {
            BarrierError::NotLeader => self.not_leader().await,
            BarrierError::Unconfirmed(reason) => ServiceError::Unconfirmed(reason),
        }
    }
}
