//! The registration policy, and invitations until they are used, revoked or expired.

use veil_crypto::identity::InvitationId;
use veil_types::UserName;

use super::{Directory, usage::Usage};
use crate::{OpenInvitation, Refusal, RegistrationMode, RegistrationPolicy};

/// The maximum number of expired invitations that one command deletes, so that no command takes long.
const FORGET_AT_ONCE: usize = 16;

impl Directory {
    /// The registration policy.
    pub fn registration(&self) -> RegistrationPolicy {
        self.registration.unwrap_or_default()
    }

    /// The invitations of a user that are valid at `now_ms`, in milliseconds since the Unix epoch.
    pub fn invitations(&self, user: &UserName, now_ms: u64) -> Vec<(InvitationId, OpenInvitation)> {
        let valid = self.invitations_of(user).filter(|(_, invitation)| invitation.is_valid_at(now_ms));
        valid.map(|(id, invitation)| (*id, invitation.clone())).collect()
    }

    /// Refuses a registration that the policy does not allow, with this invitation or without one.
    pub(crate) fn admits(&self, invitation: Option<InvitationId>) -> Result<(), Refusal> {
        match (self.registration().mode, invitation) {
            (RegistrationMode::Open, _) => Ok(()),
            (RegistrationMode::Closed, _) => Err(Refusal::RegistrationClosed),
            (RegistrationMode::Invited, None) => Err(Refusal::InvitationNeeded),
            (RegistrationMode::Invited, Some(id)) => match self.invitations.get(&id) {
                Some(open) if open.is_valid_at(self.clock_ms) => Ok(()),
                _ => Err(Refusal::InvitationOver),
            },
        }
    }

    pub(crate) fn invitations_of<'a>(
        &'a self,
        user: &UserName,
    ) -> impl Iterator<Item = (&'a InvitationId, &'a OpenInvitation)> + use<'a> {
        let (first, last) = InvitationId::BOUNDS;
        let ids = self.index.invited.range((user.clone(), first)..=(user.clone(), last));
        ids.filter_map(|(_, id)| Some((id, self.invitations.get(id)?)))
    }

    pub(crate) fn insert_invitation(&mut self, id: InvitationId, invitation: OpenInvitation) {
        self.work.touch(1);
        self.index.add_invitation(id, &invitation);
        self.invitations.insert(id, invitation);
    }

    /// Deletes an invitation, if it exists.
    pub(crate) fn forget_invitation(&mut self, id: InvitationId) {
        if let Some(invitation) = self.invitations.remove(&id) {
            self.work.touch(1);
            self.index.accounts.release(&invitation.inviter, Usage::of_invitation());
            self.index.invitations_by_expiry.remove(&(invitation.expires_ms, id));
            self.index.invited.remove(&(invitation.inviter, id));
        }
    }

    /// Deletes a few invalid invitations, from both ends of the order of expiry.
    pub(crate) fn forget_expired_invitations(&mut self) {
        for _ in 0..FORGET_AT_ONCE {
            let by_expiry = &self.index.invitations_by_expiry;
            let ends = [by_expiry.get_min(), by_expiry.get_max()];
            let valid = |id: &InvitationId| {
                self.invitations.get(id).is_some_and(|open| open.is_valid_at(self.clock_ms))
            };
            let expired = ends.into_iter().flatten().map(|(_, id)| *id).find(|id| !valid(id));
            match expired {
                Some(id) => self.forget_invitation(id),
                None => return,
            }
        }
    }
}
