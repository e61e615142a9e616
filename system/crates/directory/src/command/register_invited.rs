use serde::{Deserialize, Serialize};
use veil_crypto::identity::{InvitationId, InvitationToken};
use veil_types::RequestId;

use super::{
    Execute,
    register::{Register, Registration},
};
use crate::{Applied, Directory, Permission, UserRequest};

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
