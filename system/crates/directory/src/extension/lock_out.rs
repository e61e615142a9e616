//! Locks devices out of an account, and lets its user back in.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{KeyPair, PublicKey, SIGNATURE_LEN};
use veil_types::{RequestId, UserName, codec::untrusted};

use crate::{
    Applied, Directory, Effect, Permission, Refusal, UserRequest,
    command::Execute,
    model::device::{DeviceId, KeyDelta, MAX_DEVICES, PAIRING_PREFIX},
};

/// A signature that holds for one command and one request id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Signature(#[serde(with = "crate::request::signature")] [u8; SIGNATURE_LEN]);

/// The bytes that are signed.
fn message(command: &str, request: RequestId, user: &UserName, key: PublicKey) -> Vec<u8> {
    format!("veil {command} v1 {:x} {user} {key} ", request.0).into_bytes()
}

/// Replaces a user's key, and removes all else that a lost device may have: the password, the recovery code, pairing codes,
/// and all devices with their sessions, except those that it keeps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockOut {
    user: UserName,
    key: PublicKey,
    delta: KeyDelta,
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_DEVICES>")]
    keep: Vec<DeviceId>,
    signature: Signature,
}

impl LockOut {
    /// `old` is the user's key or recovery key. The first of `keep` has the new key already, and the others are handed it.
    pub fn new(
        request: RequestId,
        user: UserName,
        old: &KeyPair,
        new: &KeyPair,
        keep: Vec<DeviceId>,
    ) -> Self {
        let delta = if keep.len() > 1 { KeyDelta::between(old, new) } else { KeyDelta::default() };
        let unsigned =
            Self { user, key: new.public(), delta, keep, signature: Signature([0; SIGNATURE_LEN]) };
        Self { signature: Signature(old.sign(&unsigned.message(request))), ..unsigned }
    }

    fn message(&self, request: RequestId) -> Vec<u8> {
        let mut message = message(Self::NAME, request, &self.user, self.key);
        message.extend(self.delta.0);
        message.extend(self.keep.iter().flat_map(DeviceId::as_bytes));
        message
    }

    /// Whether it is signed with the user's key or recovery key.
    pub fn is_proven(&self, directory: &Directory, request: RequestId) -> bool {
        let keys =
            [directory.users.get(&self.user).map(|user| &user.key), directory.recovery_keys.get(&self.user)];
        keys.into_iter().flatten().any(|key| key.verifies(&self.message(request), &self.signature.0))
    }
}

impl UserRequest for LockOut {
    const NAME: &'static str = "lock_out";
    type Reply = ();
}

impl Execute for LockOut {
    fn permission(&self) -> Permission<'_> {
        Permission::Anybody
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        if !self.is_proven(directory, request) {
            return Err(Refusal::CredentialsChanged { user: self.user });
        }
        let Self { user, key, delta, keep, .. } = self;
        let credentials = directory.known_user(&user)?.credentials;
        directory.change_credentials(&user, credentials, |changed| {
            changed.key = key;
            changed.password = None;
        })?;
        directory.set_recovery_key(&user, None);
        let ended = directory.sessions_of(&user).filter(|(id, session)| {
            session.device.starts_with(PAIRING_PREFIX) || !keep.contains(&directory.device_of(**id))
        });
        let ended: Vec<_> = ended.map(|(id, _)| *id).collect();
        for session in ended {
            directory.forget_session(session);
        }
        directory.retain_devices(&user, |id, device| {
            let has_key = keep.first() == Some(&id);
            device.delta =
                device.delta.map(|before| if has_key { KeyDelta::default() } else { before.then(delta) });
            device.paired_by = device.paired_by.filter(|other| keep.contains(other));
            keep.contains(&id)
        });
        Ok(Effect::Done)
    }
}

/// Replaces a user's recovery key, which can sign one [`LockOut`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetRecoveryKey {
    user: UserName,
    key: PublicKey,
    signature: Option<Signature>,
}

impl SetRecoveryKey {
    /// A user signs with their `own` key, so that a session alone cannot take the account. An operator needs none.
    pub fn new(request: RequestId, user: UserName, key: PublicKey, own: Option<&KeyPair>) -> Self {
        let signature = own.map(|own| Signature(own.sign(&message(Self::NAME, request, &user, key))));
        Self { user, key, signature }
    }
}

impl UserRequest for SetRecoveryKey {
    const NAME: &'static str = "set_recovery_key";
    type Reply = ();
}

impl Execute for SetRecoveryKey {
    fn permission(&self) -> Permission<'_> {
        if self.signature.is_some() { Permission::User(&self.user) } else { Permission::Operator }
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        let user = directory.known_name(&self.user)?;
        let own = directory.known_user(&user)?.key;
        let message = message(Self::NAME, request, &user, self.key);
        if self.signature.is_some_and(|signature| !own.verifies(&message, &signature.0)) {
            return Err(Refusal::CredentialsChanged { user });
        }
        directory.work.touch(1);
        directory.set_recovery_key(&user, Some(self.key));
        Ok(Effect::Done)
    }
}
