//! Registering users, with or without an invitation, and deciding who may register.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{InvitationId, InvitationToken, Password, PasswordHash, PublicKey};
use veil_types::{
    RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use super::Execute;
use crate::{
    Applied, Directory, Effect, Permission, Quota, Refusal, RegistrationMode, Usage, User, UserRequest,
};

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

/// The request to register a user with an invitation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvitedRegistration {
    /// Name, key and password.
    pub registration: Registration,
    /// The token of the invitation. It is not written to the log.
    pub invitation: InvitationToken,
}

impl UserRequest for InvitedRegistration {
    const NAME: &'static str = "register_invited";
    type Reply = ();
}

/// Registers a user with an invitation, which is then used up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterInvited {
    /// Name, key and password hash.
    pub register: Register,
    /// The id of the invitation.
    pub invitation: InvitationId,
}

impl Execute for RegisterInvited {
    fn permission(&self) -> Permission<'_> {
        Permission::Newcomer(Some(self.invitation))
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        // If the registration is refused, for instance because the name is in use, the invitation stays valid.
        let registered = self.register.execute(directory, request)?;
        directory.forget_invitation(self.invitation);
        Ok(registered)
    }
}

/// Sets who may register, and the limits for users' invitations. Only operators may do this. `None` leaves a value as
/// it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SetRegistration {
    /// Who may register.
    pub mode: Option<RegistrationMode>,
    /// How long invitations are valid by default, in seconds.
    pub valid_s: Option<u64>,
    /// The longest possible validity, in seconds.
    pub longest_s: Option<u64>,
    /// How many open invitations one user may have.
    pub per_user: Option<u32>,
}

impl UserRequest for SetRegistration {
    const NAME: &'static str = "set_registration";
    type Reply = ();
}

impl Execute for SetRegistration {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Self { mode, valid_s, longest_s, per_user } = self;
        let mut policy = directory.registration();
        policy.mode = mode.unwrap_or(policy.mode);
        policy.longest_s = longest_s.unwrap_or(policy.longest_s);
        // Shortening the maximum also shortens the default if necessary.
        policy.valid_s = valid_s.unwrap_or(policy.valid_s.min(policy.longest_s));
        policy.per_user = per_user.unwrap_or(policy.per_user);
        policy.check()?;
        directory.registration = Some(policy);
        Ok(Effect::Done)
    }
}
