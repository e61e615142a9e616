//! Replaces a session that has ended, with the key on this device.

use veil_client::{Client, ClientError, Credential};
use veil_directory::{EndSession, Refusal, extension::dump::Restores};
use veil_env::system_clock;

use crate::{Device, LoggedIn, UserError};

/// Who wants to replace a session that has ended. One that the user has ended is never replaced.
///
/// An expiry or a restore hides whether another device had revoked the session before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relogin {
    /// The user, who opens the page. It is replaced after an expiry or a restore.
    ByUser,
    /// A program that has been using it, and would have noticed a revocation before a restore. After an expiry, it is
    /// replaced only on the user's only device.
    InUse,
    /// A program that starts unattended. It is replaced only on the user's only device.
    AtStart,
}

impl LoggedIn {
    /// Continues in the session that is stored now, or else in a new one. Repeats a change of key that a restore has undone.
    ///
    /// # Errors
    /// [`UserError::NotLoggedIn`] if the user is to stay logged out, and [`ClientError::NotProven`] if the key is refused.
    pub async fn relogin(&self, when: Relogin) -> Result<Self, UserError> {
        let me = self.device().logged_in(Some(self.user.clone())).await?;
        let sessions = me.client.sessions(me.user.clone()).timeout(me.timeout).await;
        match sessions {
            Err(ClientError::Refused(Refusal::NoSession)) => {}
            Err(error) => return Err(error.into()),
            Ok(_) => return Ok(me),
        }
        let Self { user, home, .. } = &me;
        let device = Device { client: me.client.without_session(), ..me.device() };
        // The session may be newer than what a rollback has left.
        device.check_history(user).await?;
        let repeated = device.reconcile_key(user).await?;
        if let Some(repeated) = repeated {
            tracing::warn!("{}", repeated.explain(user));
        }
        // Only a user who is logged in can ask about restores.
        let session = device.open_session(user, &Credential::Key(home.own_key(user)?)).await?;
        let client = device.client.in_session(session.token.clone());
        // Otherwise it would be listed as a device of its own.
        device.enrol(user, &session.token).await?;
        let has_expired = me.session.expires_ms <= system_clock()();
        let is_wanted = async {
            if repeated.is_some() {
                return Ok(true);
            }
            if !has_expired && !me.has_missed_restore(&client).await? {
                // Otherwise its expiry, or a later restore, would hide the revocation.
                if home.session(user)?.is_some_and(|stored| stored.token == me.session.token) {
                    home.forget_session(user)?;
                }
                return Ok(false);
            }
            let new = Self { client: client.clone(), session: session.clone(), ..me.clone() };
            Ok::<_, UserError>(
                when == Relogin::ByUser
                    || (when == Relogin::InUse && !has_expired)
                    || new.is_only_device().await?,
            )
        };
        let is_wanted = is_wanted.await;
        let stored = home.session(user)?;
        if matches!(is_wanted, Ok(true)) && stored.is_some() {
            device.adopt_session(user, &session).await?;
        } else {
            let end = EndSession { user: user.clone(), session: session.token.id() };
            let _ = client.end_session(end).timeout(me.timeout).await;
            is_wanted?;
            // Unless another program has logged in meanwhile.
            if stored.is_none_or(|stored| stored.token == me.session.token) {
                return Err(UserError::NotLoggedIn { user: user.clone() });
            }
        }
        device.logged_in(Some(user.clone())).await
    }

    async fn has_missed_restore(&self, client: &Client) -> Result<bool, UserError> {
        let restores = client.query(Restores).timeout(self.timeout).await?;
        let known = self.journal().state()?.restores;
        Ok(restores.iter().any(|restored| !known.contains(restored)))
    }
}
