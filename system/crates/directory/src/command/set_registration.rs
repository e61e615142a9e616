use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use super::Execute;
use crate::{Applied, Directory, Effect, Permission, RegistrationMode, UserRequest};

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
