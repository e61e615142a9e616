//! Makes a new cluster that other hosts can reach admit users by invitation.

use std::sync::Arc;

use veil_consensus::ReplicatedLog;
use veil_directory::{Actor, Record, RegistrationPolicy, Restore};
use veil_env::Entropy;
use veil_wire::client::ServiceError;

use crate::failure::{not_taken, refused};

/// The registration policy of a new cluster. The leader stores it before the first change, and before it raises the cluster
/// version, which is how a new cluster differs from one that an earlier release has left open.
#[derive(Clone)]
pub(crate) struct FirstPolicy {
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    pub(crate) is_beyond_loopback: bool,
}

impl FirstPolicy {
    /// Whether it has yet to be stored, as far as this node knows.
    pub(crate) fn is_due(&self) -> bool {
        self.is_beyond_loopback && self.consensus.directory().is_new()
    }

    /// Stores it if that is due. The caller must have confirmed that this node leads, or its directory may be outdated.
    pub(crate) async fn store(&self, entropy: &Entropy) -> Result<(), ServiceError> {
        if !self.is_due() {
            return Ok(());
        }
        let request = self.consensus.own_request(entropy.bits()).map_err(ServiceError::Clock)?;
        // Unlike `SetRegistration`, this leaves a policy that the operator has set meanwhile.
        let restore = Restore { records: vec![Record::Registration(RegistrationPolicy::by_invitation())] };
        let proposed = self.consensus.propose(request, Actor::Node, restore.into()).await;
        proposed.map_err(not_taken)?.map(drop).map_err(refused)
    }
}
