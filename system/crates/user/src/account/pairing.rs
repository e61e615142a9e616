//! Brings a user's key to a second device, with a code that works once.
//!
//! The code contains a secret. The first device starts a short session whose token follows from the secret, and leaves
//! the key in the name of that session, encrypted with a one-time pad that also follows from it. The second device reads
//! the name, and ends the session. So the cluster never sees the key, and a used or old code is worth nothing.
//!
//! A recovery code needs no first device. A key pair follows from its secret, with which a new device replaces the user's key.

use std::{fmt, str::FromStr, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD_NO_PAD};
use veil_client::{ClientError, Credential, NewSession};
use veil_crypto::identity::{Fingerprint, InvitationToken, KeyPair, SessionToken};
use veil_directory::{
    EndSession, Refusal, Session,
    extension::{device::PAIRING_PREFIX, lock_out::SetRecoveryKey},
};
use veil_types::UserName;

use crate::{BadInvitation, Device, Invitation, Joined, LoggedIn, UserError};

/// How long a pairing code is valid.
pub const PAIRING_LIFETIME: Duration = Duration::from_secs(600);
/// The beginning of the text of a recovery code.
const RECOVERY: &str = "recovery:";

/// What a second device needs. Its text is the name of the user, an `@`, and an invitation whose token is the secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PairingCode {
    user: UserName,
    invitation: Invitation,
    secret: InvitationToken,
    is_recovery: bool,
}

/// Why a device was not paired.
#[derive(Debug, thiserror::Error)]
pub enum PairingError {
    /// The session of the code has ended.
    #[error(
        "this pairing code was used before, or is more than ten minutes old: make a new one on your other device"
    )]
    Over,
    /// The cluster refused or did not answer, or a file cannot be written.
    #[error(transparent)]
    User(#[from] UserError),
}

impl PairingCode {
    /// Whether a text is meant as a pairing code, and not as an invitation.
    pub fn is_meant(text: &str) -> bool {
        text.contains('@')
    }

    /// Whether a session is that of a code, and not of a device.
    pub fn is_session(session: &Session) -> bool {
        session.device.starts_with(PAIRING_PREFIX)
    }

    /// Whether it is a recovery code, which locks out all other devices when it is used.
    pub fn is_recovery(&self) -> bool {
        self.is_recovery
    }

    /// Whose code it is.
    pub fn user(&self) -> &UserName {
        &self.user
    }

    /// The way to the cluster.
    pub fn invitation(&self) -> &Invitation {
        &self.invitation
    }

    /// The text of the code. Whoever reads it in time can become the user.
    ///
    /// # Errors
    /// If not even one address of a node fits.
    pub fn to_text(&self) -> Result<String, BadInvitation> {
        let with_secret = Invitation { token: Some(self.secret.clone()), ..self.invitation.clone() };
        let prefix = if self.is_recovery { RECOVERY } else { "" };
        Ok(format!("{prefix}{}@{}", self.user, with_secret.to_text()?))
    }

    fn derive(&self, purpose: &str) -> [u8; 32] {
        // This hash of the secret is never sent, unlike that of a real invitation.
        blake3::derive_key(purpose, self.secret.id().as_bytes())
    }

    fn token(&self) -> SessionToken {
        SessionToken::from_bytes(self.derive("veil pairing 1 session"))
    }

    fn recovery_key(&self) -> KeyPair {
        KeyPair::from_seed(self.derive("veil recovery 1 key"))
    }

    /// Encrypts or decrypts the seed of a key.
    fn padded(&self, seed: &[u8; 32]) -> [u8; 32] {
        let pad = self.derive("veil pairing 1 pad");
        std::array::from_fn(|at| seed[at] ^ pad[at])
    }

    fn session_name(&self, key: &KeyPair) -> String {
        format!("{PAIRING_PREFIX}{}", STANDARD_NO_PAD.encode(self.padded(key.seed())))
    }

    fn key_in(&self, session_name: &str) -> Option<KeyPair> {
        let encrypted = STANDARD_NO_PAD.decode(session_name.strip_prefix(PAIRING_PREFIX)?).ok()?;
        Some(KeyPair::from_seed(self.padded(&encrypted.try_into().ok()?)))
    }
}

impl FromStr for PairingCode {
    type Err = BadInvitation;

    fn from_str(text: &str) -> Result<Self, BadInvitation> {
        let malformed = |reason: &dyn fmt::Display| BadInvitation::Malformed(reason.to_string());
        let (user, rest) = text.split_once('@').ok_or(BadInvitation::Other)?;
        let mut invitation: Invitation = rest.parse()?;
        // As around an invitation, there may be quotes.
        let user = user.trim_start_matches(|c: char| !c.is_alphanumeric());
        let is_recovery =
            user.get(..RECOVERY.len()).is_some_and(|start| start.eq_ignore_ascii_case(RECOVERY));
        let user = if is_recovery { user[RECOVERY.len()..].trim() } else { user };
        let user = UserName::typed(user).map_err(|error| malformed(&error))?;
        let secret = invitation.token.take().ok_or_else(|| malformed(&"it is not a pairing code"))?;
        Ok(Self { user, invitation, secret, is_recovery })
    }
}

impl LoggedIn {
    /// Makes a code for another device. `authority` is the fingerprint of the cluster.
    ///
    /// # Errors
    /// If the user's key is not on this device, or the cluster refuses or does not answer.
    pub async fn pairing_code(&self, authority: Fingerprint) -> Result<PairingCode, UserError> {
        self.follow_key().await?;
        let key = self.home.own_key(&self.user)?;
        let device = self.device();
        let code = device.draw_code(&self.user, authority, false).await?;
        let lifetime_ms = PAIRING_LIFETIME.as_millis() as u64;
        let session = NewSession { token: code.token(), device: code.session_name(&key), lifetime_ms };
        self.client.log_in(self.user.clone(), &Credential::Key(key), &session).timeout(self.timeout).await?;
        device.enrol(&self.user, &self.session.token).await?;
        device.link(&code).await?;
        // This remembers the code, for this device may not get to see the new one before a restore.
        self.devices().await?;
        Ok(code)
    }

    /// Makes a recovery code, which replaces an earlier one. It is not stored on this device.
    pub async fn recovery_code(&self, authority: Fingerprint) -> Result<PairingCode, UserError> {
        self.follow_key().await?;
        self.device().recovery_code(&self.user, authority, Some(&self.home.own_key(&self.user)?)).await
    }
}

impl Device {
    async fn draw_code(
        &self,
        user: &UserName,
        authority: Fingerprint,
        is_recovery: bool,
    ) -> Result<PairingCode, UserError> {
        let members = self.client.operator().members().timeout(self.timeout).await?;
        let nodes = members.into_iter().filter(|role| role.voter).map(|role| role.member.client).collect();
        let invitation = Invitation { nodes, authority, token: None };
        Ok(PairingCode { user: user.clone(), invitation, secret: self.client.draw_invitation(), is_recovery })
    }

    /// Tells the cluster that this device takes part in a pairing.
    async fn link(&self, code: &PairingCode) -> Result<(), UserError> {
        self.home.update_identity(&code.user, |identity| identity.is_paired = true)?;
        self.enrol(&code.user, &code.token()).await.map(drop)
    }

    /// Makes a recovery code, with the user's key or as an operator.
    pub async fn recovery_code(
        &self,
        user: &UserName,
        authority: Fingerprint,
        key: Option<&KeyPair>,
    ) -> Result<PairingCode, UserError> {
        let code = self.draw_code(user, authority, true).await?;
        let request = self.client.request_id();
        let set = SetRecoveryKey::new(request, user.clone(), code.recovery_key().public(), key);
        self.client.execute(set).request(request).timeout(self.timeout).await?;
        Ok(code)
    }

    async fn recover(&self, code: &PairingCode) -> Result<Joined, UserError> {
        let user = &code.user;
        self.home.make_users()?;
        let key = self.home.draw_next_key(user)?;
        match self.replace_key(user, &code.recovery_key(), &key, Vec::new()).await {
            // The login shows whether an interrupted attempt has used the code.
            Ok(()) | Err(ClientError::NotProven) => {}
            Err(error) => return Err(error.into()),
        }
        let session = self.log_in(user, &Credential::Key(key.clone())).await;
        if matches!(session, Err(UserError::Client(ClientError::NotProven))) {
            super::close::removed(&self.home.next_key_path(user), |path| std::fs::remove_file(path))?;
        }
        let session = session?;
        // A restored backup may accept the code again.
        self.home.update_identity(user, |identity| identity.retire(&code.recovery_key(), true))?;
        self.home.adopt_key(user, &key, true)?;
        Ok(Joined { key: key.public(), session })
    }

    /// Gets the key of the code's user, and logs in with a session of this device's own.
    ///
    /// # Errors
    /// If the code is not valid any more, the cluster does not answer, or a file cannot be written.
    pub async fn pair(&self, code: &PairingCode) -> Result<Joined, PairingError> {
        if code.is_recovery {
            return Ok(self.recover(code).await?);
        }
        let user = &code.user;
        let id = code.token().id();
        let client = self.client.in_session(code.token());
        let sessions = match client.sessions(user.clone()).timeout(self.timeout).await {
            Err(ClientError::Refused(Refusal::NoSession)) => return Err(PairingError::Over),
            sessions => sessions.map_err(UserError::from)?,
        };
        let own = sessions.iter().find(|(other, _)| *other == id);
        let key = own.and_then(|(_, session)| code.key_in(&session.device)).ok_or(PairingError::Over)?;
        // The login proves that it is the right key, before it replaces any other.
        let session = self.log_in(user, &Credential::Key(key.clone())).await?;
        self.home.adopt_key(user, &key, true)?;
        self.link(code).await?;
        let end = client.end_session(EndSession { user: user.clone(), session: id });
        end.timeout(self.timeout).await.map_err(UserError::from)?;
        Ok(Joined { key: key.public(), session })
    }
}

#[cfg(test)]
mod tests {
    use veil_directory::MAX_DEVICE_LEN;

    use super::*;

    /// Devices with different releases pair with each other.
    #[test]
    fn a_code_and_its_session_stay_as_they_are() {
        let (nodes, authority) = (vec!["192.0.2.1:7101".to_owned()], Fingerprint::from_bytes([1; 32]));
        let invitation = Invitation { nodes, authority, token: None };
        let secret = InvitationToken::from_bytes([2; 16]);
        let code = PairingCode { user: "anna".parse().unwrap(), invitation, secret, is_recovery: false };
        let (text, key) = (code.to_text().unwrap(), KeyPair::from_seed([3; 32]));
        assert_eq!(text.to_ascii_uppercase().parse(), Ok(code.clone()));
        let name = code.session_name(&key);
        assert!(name.len() <= MAX_DEVICE_LEN);
        assert_eq!(code.key_in(&name).unwrap().seed(), key.seed());
        assert_eq!(
            [text, name, code.token().id().to_string()],
            [
                "anna@veil1qyqspsqqqgqlh0gmqyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqszqszqgpqyqszqgpqyqszqgpqyqsjxnsrs",
                "pairing rlh4D5nzpScYJijw5PkkRgIaLUg6Xj4S08qZZWJ6Zik",
                "02610cdaefd29b2667aa4c1f4d934c354e8d150184851953129494f623d096cb"
            ]
        );
    }
}
