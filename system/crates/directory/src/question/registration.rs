//! Questions about registration and invitations.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::InvitationId;
use veil_types::UserName;

use super::{Context, Question, QuestionError};
use crate::{Directory, OpenInvitation, Permission, RegistrationPolicy, UserRequest};

/// Asks for the registration policy. It is no secret: an attempt to register shows it too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration;

impl UserRequest for Registration {
    const NAME: &'static str = "registration";
    type Reply = RegistrationPolicy;
}

impl Question for Registration {
    fn permission(&self) -> Permission<'_> {
        Permission::Anybody
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.registration())
    }
}

/// Lists the open invitations of a user; at most [`MAX_INVITATIONS`](crate::MAX_INVITATIONS).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitations {
    /// The user who has created them.
    pub user: UserName,
}

impl UserRequest for Invitations {
    const NAME: &'static str = "invitations";
    type Reply = Vec<(InvitationId, OpenInvitation)>;
}

impl Question for Invitations {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.invitations(&self.user, context.now_ms))
    }
}
