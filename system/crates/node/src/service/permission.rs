//! Identifies principals, and checks their permissions.

use veil_consensus::Time;
use veil_crypto::identity::SessionToken;
use veil_directory::{Actor, Directory, Permission};
use veil_types::UserName;
use veil_wire::client::ServiceError;

use super::ClientService;

impl ClientService {
    /// Whether this node knows the session.
    pub(super) fn lives(&self, token: &SessionToken) -> bool {
        let (actor, now_ms) = (Actor::Session(token.id()), self.consensus.time().now_ms);
        self.consensus.directory().identify(actor, now_ms).is_ok()
    }

    /// Checks a permission with the directory of this node, and returns the user. A leader that was just elected may
    /// not have applied all entries yet, so it confirms its state before it refuses.
    pub(super) async fn authorise(
        &self,
        actor: Actor,
        permission: &Permission<'_>,
    ) -> Result<Option<UserName>, ServiceError> {
        let here = self.authorise_here(actor, permission, self.leads());
        if !matches!(here, Err(ServiceError::Declined(_))) || !self.leads() {
            return here;
        }
        self.confirm().await?;
        self.authorise_here(actor, permission, self.leads())
    }

    /// The same, but only with the directory of this node, which may be `up_to_date`.
    pub(super) fn authorise_here(
        &self,
        actor: Actor,
        permission: &Permission<'_>,
        up_to_date: bool,
    ) -> Result<Option<UserName>, ServiceError> {
        let directory = self.consensus.directory();
        let identity = self.identify(&directory, actor, up_to_date)?;
        directory.authorise(&identity, permission).map_err(ServiceError::Declined)?;
        Ok(identity.into_user())
    }

    /// Finds the principal of a session. The answer that a session does not exist is only final if the directory is
    /// `up_to_date`, and if a majority has confirmed the clock of the leader: other nodes may not know the session yet,
    /// and their clocks may be ahead.
    pub(super) fn identify(
        &self,
        directory: &Directory,
        actor: Actor,
        up_to_date: bool,
    ) -> Result<veil_directory::Identity, ServiceError> {
        let Time { now_ms, agreed } = self.consensus.time();
        // As long as it is unknown which clock is wrong, a session must be valid according to both.
        let now_ms = if agreed { now_ms } else { now_ms.max(directory.clock_ms()) };
        directory.identify(actor, now_ms).map_err(|refusal| {
            let ended = directory.identify(actor, directory.clock_ms()).is_err() || (agreed && self.leads());
            match up_to_date && ended {
                true => ServiceError::Declined(refusal),
                false => ServiceError::Behind,
            }
        })
    }
}
