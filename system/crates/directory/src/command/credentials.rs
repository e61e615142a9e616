//! Changing a user's password or key.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{Password, PasswordHash, PublicKey, SessionId};
use veil_types::{
    RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use super::Execute;
use crate::{Applied, Directory, Effect, Permission, Proof, Refusal, Usage, User, UserRequest};

/// The request of a user to change the password. All other sessions of the user end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct NewPassword {
    pub user: UserName,
    /// The new password.
    pub password: Password,
    /// The proof of the user's identity.
    pub proof: Proof,
}

impl UserRequest for NewPassword {
    const NAME: &'static str = "set_password";
    /// The number of sessions that have ended.
    type Reply = u64;
}

/// Changes a user's password. Only nodes may do this, after they have checked the user's proof. All sessions end except
/// one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct SetPassword {
    pub user: UserName,
    /// The hash of the new password.
    pub password: PasswordHash,
    /// The version of the user's credentials against which the proof was checked.
    pub credentials: u64,
    /// The session that continues.
    pub keep: Option<SessionId>,
}

impl Execute for SetPassword {
    fn permission(&self) -> Permission<'_> {
        Permission::Node
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let SetPassword { user, password, credentials, keep } = self;
        directory.change_credentials(&user, credentials, |changed| changed.password = Some(password))?;
        Ok(Effect::SessionsEnded { count: directory.end_sessions_but(&user, keep) })
    }
}

/// The request of a user to change the key. All other sessions of the user end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct NewKey {
    pub user: UserName,
    /// The new public key.
    pub key: PublicKey,
    /// The proof of the user's identity.
    pub proof: Proof,
}

impl UserRequest for NewKey {
    const NAME: &'static str = "set_key";
    /// The number of sessions that have ended.
    type Reply = u64;
}

/// Changes a user's key. Only nodes may do this, after they have checked the user's proof. All sessions end except one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct SetKey {
    pub user: UserName,
    /// The new public key.
    pub key: PublicKey,
    /// The version of the user's credentials against which the proof was checked.
    pub credentials: u64,
    /// The session that continues.
    pub keep: Option<SessionId>,
}

impl Execute for SetKey {
    fn permission(&self) -> Permission<'_> {
        Permission::Node
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let SetKey { user, key, credentials, keep } = self;
        directory.change_credentials(&user, credentials, |changed| changed.key = key)?;
        directory.unpair_devices(&user);
        directory.set_recovery_key(&user, None);
        if is_planted(Mutant::KeyChangeKeepsSessions) {
            return Ok(Effect::SessionsEnded { count: 0 });
        }
        Ok(Effect::SessionsEnded { count: directory.end_sessions_but(&user, keep) })
    }
}

impl Directory {
    /// Changes a user's password or key, if neither has changed since the proof was checked. A password is accepted
    /// even if the quota has no room for its few bytes.
    pub(crate) fn change_credentials(
        &mut self,
        user: &UserName,
        credentials: u64,
        change: impl FnOnce(&mut User),
    ) -> Result<(), Refusal> {
        let mut changed = self.proven(user, credentials)?.clone();
        change(&mut changed);
        changed.credentials += 1;
        self.work.touch(1);
        self.index.accounts.charge(user, Usage::of_user(user, &changed));
        if let Some(before) = self.users.insert(user.clone(), changed) {
            self.index.accounts.release(user, Usage::of_user(user, &before));
        }
        Ok(())
    }

    /// The user, if the credentials have not changed since the proof was checked.
    pub(super) fn proven(&self, user: &UserName, credentials: u64) -> Result<&User, Refusal> {
        let known = self.known_user(user)?;
        if known.credentials == credentials {
            Ok(known)
        } else {
            Err(Refusal::CredentialsChanged { user: user.clone() })
        }
    }
}
