//! Makes a new cluster that other hosts can reach admit users by invitation.

use std::sync::Arc;

use veil_consensus::ReplicatedLog;
use veil_directory::{Actor, Record, RegistrationPolicy, Restore};
use veil_env::Entropy;
use veil_wire::client::ServiceError;

use crate::failure::{not_taken, refused};

/// The registration policy of a new cluster. The leader stores it before it raises the cluster version, and so before the
/// first change.
pub(crate) struct FirstPolicy {
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    pub(crate) is_beyond_loopback: bool,
}

impl FirstPolicy {
    /// Stores it, if the cluster is new and this node leads.
    pub(crate) async fn store(&self, entropy: &Entropy) -> Result<(), ServiceError> {
        let is_due = || self.is_beyond_loopback && self.consensus.directory().is_new();
        if !is_due() {
            return Ok(());
        }
        // The directory may be outdated.
        self.consensus
            .leader_barrier()
            .await
            .map_err(|error| ServiceError::Unconfirmed(error.to_string()))?;
        if !is_due() {
            return Ok(());
        }
        let request = self.consensus.own_request(entropy.bits()).map_err(ServiceError::Clock)?;
        // Unlike `SetRegistration`, this leaves a policy that the operator has set meanwhile.
        let restore = Restore { records: vec![Record::Registration(RegistrationPolicy::by_invitation())] };
        let proposed = self.consensus.propose(request, Actor::Node, restore.into()).await;
        proposed.map_err(not_taken)?.map(drop).map_err(refused)
    }
}
