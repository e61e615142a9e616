//! The cluster's keys: what users may know about them, and how operators manage them.

use veil_crypto::identity::{Challenge, KeyNumber, WrappedKey};
use veil_directory::{Actor, Permission, Refusal};
use veil_types::{
    ImageId,
    mutant::{Mutant, is_planted},
};
use veil_wire::client::{Answer, Reply, ServiceError};

use super::{ClientService, loading};

impl ClientService {
    pub(super) async fn tell_keys(&self, actor: Actor) -> Answer {
        // This node may not know yet that a session has ended.
        if !is_planted(Mutant::SessionOfLaggard) {
            self.within_timeout(self.consensus.read_barrier()).await?;
        }
        let user = self.authorise_here(actor, &Permission::AnyUser, true)?;
        let user = user.ok_or(ServiceError::Declined(Refusal::NoSession))?;
        let keys = self.keys.get();
        Ok(Reply::Keys { cluster: keys.public(), finder: keys.finder(&user) })
    }

    pub(super) fn challenge(&self) -> Challenge {
        let nonce = self.admission.entropy.bits().to_be_bytes();
        self.keys.get().challenge(self.consensus.time().now_ms, nonce)
    }

    pub(super) async fn check_keys(
        &self,
        actor: Actor,
        in_use: KeyNumber,
        keys: &[(ImageId, WrappedKey)],
    ) -> Answer {
        if !self.leads() {
            return Err(self.not_leader().await);
        }
        self.authorise(actor, &Permission::Operator).await?;
        // A deposed leader may lack keys that the cluster has by now.
        if !is_planted(Mutant::UnconfirmedKeyCheck) {
            self.confirm().await?;
        }
        let checked = loading::check_keys(self.keys.get().ring(), in_use, keys);
        checked.map(|()| Reply::Done).map_err(ServiceError::Refused)
    }

    pub(super) async fn rewrap(&self, actor: Actor) -> Answer {
        if !self.leads() {
            return Err(self.not_leader().await);
        }
        self.authorise(actor, &Permission::Operator).await?;
        self.rewrapper.rewrap().await
    }
}
