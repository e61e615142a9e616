//! Replaces a session that has ended, with the key on this device.

use veil_client::{Client, ClientError, Credential};
use veil_directory::{EndSession, Refusal, extension::dump::Restores};
use veil_env::system_clock;

use crate::{Device, LoggedIn, UserError};

/// When a session that has ended is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relogin {
    /// Whatever has ended it. If the user has, that is reported.
    Always,
    /// If it has expired, or the cluster was restored; not if the user has ended it.
    IfLost,
    /// Not at all, because an expiry or a restore hides whether the user has ended it.
    Never,
}

impl LoggedIn {
    /// Continues in the session that is stored now, or else in a new one. Repeats a change of key that a restore has undone.
    ///
    /// # Errors
    /// [`UserError::NotLoggedIn`] if the user is to stay logged out, and [`ClientError::NotProven`] if the key is refused.
    #[doc(hidden)]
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
        if when == Relogin::Never {
            return Err(UserError::NotLoggedIn { user: user.clone() });
        }
        let repeated = device.reconcile_key(user).await?;
        if let Some(repeated) = repeated {
            veil_env::warn!("{}", repeated.explain(user));
        }
        // Only a user who is logged in can ask about restores.
        let session = device.open_session(user, &Credential::Key(home.own_key(user)?)).await?;
        let client = device.client.in_session(session.token.clone());
        let has_expired = me.session.expires_ms <= system_clock()();
        // The cluster no longer knows whether it was revoked before that.
        if has_expired {
            veil_env::warn!(
                "the session of {user} on this device is over, and the device logs in again with its key"
            );
        }
        let mut is_wanted = match has_expired || repeated.is_some() {
            true => Ok(true),
            false => me.has_missed_restore(&client).await,
        };
        if when == Relogin::Always && !has_expired {
            veil_env::warn!(
                "the session of {user} on this device was ended or revoked, and the device has logged in again with its key. \
                 `veil peer --stay-logged-out` would not. To keep a device out, use `veil devices lock-out` on another one"
            );
            is_wanted = Ok(true);
        }
        let stored = home.session(user)?;
        if matches!(is_wanted, Ok(true)) && stored.is_some() {
            device.adopt_session(user, &session).await?;
        } else {
            // Otherwise it would be listed as a device of its own.
            device.enrol(user, &session.token).await?;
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
        let restores = match client.query(Restores).timeout(self.timeout).await {
            Err(error) if error.needs_upgrade() => Vec::new(),
            restores => restores?,
        };
        let known = self.journal().state()?.restores;
        Ok(restores.iter().any(|restored| !known.contains(restored)))
    }
}
