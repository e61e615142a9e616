//! Tells the cluster which sessions belong to this device.

use std::time::Duration;

use tokio::time::Instant;
use veil_client::{ClientError, Credential};
use veil_crypto::identity::SessionToken;
use veil_directory::{Refusal, extension::device::Enrol};
use veil_env::system_clock;
use veil_types::UserName;

use crate::{Device, LoggedIn, UserError};

/// Time limit for requests that a command can do without.
const BRIEF: Duration = Duration::from_secs(2);

impl Device {
    /// Claims a session for this device. Returns `false` if another device has.
    pub(crate) async fn enrol(&self, user: &UserName, token: &SessionToken) -> Result<bool, UserError> {
        let identity = self.home.update_identity(user, |identity| identity.clone())?;
        if self.home.is_copy(&identity) {
            return Ok(false);
        }
        let enrol = Enrol { user: user.clone(), secret: identity.secret, session: token.id() };
        let enrolled = self.client.in_session(token.clone()).execute(enrol).timeout(self.timeout).await;
        // After any other error the session works all the same, and is listed as a device of its own.
        Ok(enrolled != Err(ClientError::Refused(Refusal::SessionTaken)))
    }
}

impl LoggedIn {
    pub(crate) fn device(&self) -> Device {
        let Self { home, client, timeout, on_progress, .. } = self.clone();
        Device { home, client, timeout, on_progress }
    }

    /// Whether the user has no other device, which could have changed something.
    pub(crate) async fn is_only_device(&self) -> Result<bool, ClientError> {
        Ok(self.devices().await?.others().next().is_none())
    }

    async fn impatient_device(&self) -> Device {
        let timeout = self.short_deadline(BRIEF).await.saturating_duration_since(Instant::now());
        Device { timeout, ..self.device() }
    }

    /// Continues in a new session.
    pub(crate) async fn log_in_again(&mut self) -> Result<(), UserError> {
        self.session =
            self.device().start_session(&self.user, &Credential::Key(self.home.own_key(&self.user)?)).await?;
        self.client = self.client.in_session(self.session.token.clone());
        Ok(())
    }

    /// Gives a copied home folder a session of its own, if the cluster answers.
    async fn leave_shared_session(&mut self) -> Result<(), UserError> {
        let sessions = self.client.sessions(self.user.clone()).timeout(self.timeout).await;
        match sessions {
            // Revoking a session also ends its copies.
            Err(ClientError::Refused(Refusal::NoSession)) if self.session.expires_ms > system_clock()() => {
                return Err(UserError::NotLoggedIn { user: self.user.clone() });
            }
            Err(error) if error.is_unanswered() => return Ok(()),
            _ => {}
        }
        match self.log_in_again().await {
            // The key was replaced, so the copy has no right to the original's session either.
            Err(UserError::Client(ClientError::NotProven)) => {
                Err(UserError::NotLoggedIn { user: self.user.clone() })
            }
            Err(UserError::Client(_) | UserError::KeyElsewhere { .. }) => Ok(()),
            done => done,
        }
    }

    /// Follows what has happened since the last command: the home folder was copied, or another device has changed the key.
    pub(crate) async fn resume(&mut self) -> Result<(), UserError> {
        match self.home.identity(&self.user)? {
            Some(identity) if self.home.is_copy(&identity) => self.leave_shared_session().await,
            _ => self.follow_key().await,
        }
    }

    /// Takes the key that another device has handed over, if the cluster answers.
    pub async fn follow_key(&self) -> Result<(), UserError> {
        let is_paired = self.home.identity(&self.user)?.is_some_and(|identity| identity.is_paired);
        if !is_paired && !self.home.next_key_path(&self.user).exists() {
            return Ok(());
        }
        match self.impatient_device().await.fetch_key(&self.user).await {
            Ok(_) | Err(UserError::Client(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Makes sure that no other device uses this session, even if an earlier release has started it.
    pub async fn enrolled(mut self) -> Result<Self, UserError> {
        let is_first = self.home.identity(&self.user)?.is_none();
        let device = if is_first { self.device() } else { self.impatient_device().await };
        if !device.enrol(&self.user, &self.session.token).await? {
            self.leave_shared_session().await?;
        }
        Ok(self)
    }
}
