use serde::{Deserialize, Serialize};
use veil_crypto::identity::{Password, PasswordHash, PublicKey};
use veil_types::{
    RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use super::Execute;
use crate::{Applied, Directory, Effect, Permission, Quota, Refusal, Usage, User, UserRequest};

/// The request to register a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    /// The name, which must not be in use.
    pub user: UserName,
    /// The public key. The private key stays with the user.
    pub key: PublicKey,
    /// The password, if the user wants one.
    pub password: Option<Password>,
}

impl UserRequest for Registration {
    const NAME: &'static str = "register";
    type Reply = ();
}

/// Registers a user. Anybody may do this, unless the [policy](crate::RegistrationPolicy) says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    /// The name, which must not be in use.
    pub user: UserName,
    /// The public key. The private key stays with the user.
    pub key: PublicKey,
    /// The hash of the password, if the user wants one.
    pub password: Option<PasswordHash>,
}

impl Execute for Register {
    fn permission(&self) -> Permission<'_> {
        Permission::Newcomer(None)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Register { user, key, password } = self;
        if directory.users.contains_key(&user) {
            return Err(Refusal::NameTaken { user });
        }
        let record = User { registered_ms: directory.clock_ms, key, password, credentials: 0 };
        let usage = Usage::of_user(&user, &record);
        Quota::Users.check(None, directory.users.len() as u64 + 1, directory.quotas().users)?;
        directory.room_for_all(usage.bytes)?;
        // The limit applies only once there are images, so that a cluster can be set up with many users.
        if is_planted(Mutant::DroppedRegistration)
            && !directory.images.is_empty()
            && blake3::hash(user.as_str().as_bytes()).as_bytes()[0] < 8
        {
            return Ok(Effect::Registered);
        }
        directory.index.accounts.charge(&user, usage);
        directory.users.insert(user, record);
        directory.work.touch(1);
        Ok(Effect::Registered)
    }
}
