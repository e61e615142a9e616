//! Creating and revoking invitations.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::InvitationId;
use veil_types::{RequestId, UserName};

use super::Execute;
use crate::{
    Applied, Directory, Effect, MIN_INVITATION_S, OpenInvitation, Permission, Refusal, RegistrationMode,
    Usage, UserRequest, at_least, at_most,
};

/// Creates an invitation. Whoever has its token can register once. Any user may do this, within the limits of the
/// [policy](crate::RegistrationPolicy). If everybody may register, nothing is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Invite {
    pub user: UserName,
    /// The id of the token. The invited user presents the token itself.
    pub invitation: InvitationId,
    /// How long the invitation is valid, in seconds. The default is set by the policy.
    pub valid_s: Option<u64>,
}

impl UserRequest for Invite {
    const NAME: &'static str = "invite";
    /// When the invitation expires, in milliseconds since the Unix epoch; `None` if nobody needs one.
    type Reply = Option<u64>;
}

impl Execute for Invite {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Self { user: inviter, invitation: id, valid_s } = self;
        let policy = directory.registration();
        match policy.mode {
            RegistrationMode::Open => return Ok(Effect::Invited { expires_ms: None }),
            RegistrationMode::Closed => return Err(Refusal::RegistrationClosed),
            RegistrationMode::Invited => {}
        }
        let valid_s = valid_s.unwrap_or(policy.valid_s);
        at_least("validity of the invitation in s", valid_s, MIN_INVITATION_S)?;
        at_most("validity of the invitation in s", valid_s, policy.longest_s)?;
        if directory.invitations.contains_key(&id) {
            return Err(Refusal::OtherRecord { record: "invitation".to_owned() });
        }
        let invited_ms = directory.clock_ms;
        let theirs = directory.invitations_of(&inviter);
        let open = theirs.filter(|(_, invitation)| invitation.is_valid_at(invited_ms)).count() as u64;
        at_most("number of your open invitations", open + 1, policy.per_user.into())?;
        let inviter = directory.known_name(&inviter)?;
        directory.room_for(&inviter, Usage::of_invitation())?;
        let expires_ms = invited_ms.saturating_add(valid_s * 1_000);
        directory.insert_invitation(id, OpenInvitation { inviter, invited_ms, expires_ms });
        Ok(Effect::Invited { expires_ms: Some(expires_ms) })
    }
}

/// Revokes an invitation. Only the user who created it may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct RevokeInvitation {
    pub user: UserName,
    pub invitation: InvitationId,
}

impl UserRequest for RevokeInvitation {
    const NAME: &'static str = "revoke_invitation";
    type Reply = ();
}

impl Execute for RevokeInvitation {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Self { user, invitation } = self;
        match directory.invitations.get(&invitation) {
            Some(open) if open.inviter == user => {
                directory.forget_invitation(invitation);
                Ok(Effect::Done)
            }
            // The answer does not reveal invitations of other users.
            _ => Err(Refusal::InvitationOver),
        }
    }
}
