//! Sessions, invitations and the registration policy.

use veil_crypto::identity::{InvitationId, SessionId};
use veil_types::UserName;

use super::{Directory, usage::Usage};
use crate::{OpenInvitation, Refusal, RegistrationMode, RegistrationPolicy, Session};

/// The maximum number of expired sessions, and of invitations, that one command deletes, so that no command takes long.
const FORGET_AT_ONCE: usize = 16;

impl Directory {
    /// Ends all sessions of a user except `keep`, and returns how many.
    pub(crate) fn end_sessions_but(&mut self, user: &UserName, keep: Option<SessionId>) -> u64 {
        let ended: Vec<_> =
            self.sessions_of(user).map(|(id, _)| *id).filter(|id| Some(*id) != keep).collect();
        for id in &ended {
            self.forget_session(*id);
        }
        ended.len() as u64
    }

    /// The sessions of a user, including expired ones that still exist.
    pub(crate) fn sessions_of<'a>(
        &'a self,
        user: &UserName,
    ) -> impl Iterator<Item = (&'a SessionId, &'a Session)> + use<'a> {
        let (first, last) = SessionId::BOUNDS;
        let ids = self.sessions_by_user.range((user.clone(), first)..=(user.clone(), last));
        ids.filter_map(|(_, id)| Some((id, self.sessions.get(id)?)))
    }

    /// Deletes a few expired sessions, from both ends of the order of expiry.
    pub(crate) fn forget_ended_sessions(&mut self) {
        for _ in 0..FORGET_AT_ONCE {
            let ends = [self.sessions_by_expiry.get_min(), self.sessions_by_expiry.get_max()];
            let lives = |id: &SessionId| self.sessions.get(id).is_some_and(|s| s.lives_at(self.clock_ms));
            let ended = ends.into_iter().flatten().map(|(_, id)| *id).find(|id| !lives(id));
            match ended {
                Some(id) => self.forget_session(id),
                None => return,
            }
        }
    }

    pub(crate) fn session_of(&self, user: &UserName, id: SessionId) -> Result<&Session, Refusal> {
        // The answer does not reveal sessions of other users.
        self.sessions.get(&id).filter(|session| session.user == *user).ok_or(Refusal::UnknownSession)
    }

    pub(crate) fn insert_session(&mut self, id: SessionId, session: Session) {
        self.index.accounts.charge(&session.user, Usage::of_session(&session));
        self.sessions_by_user.insert((session.user.clone(), id));
        self.sessions_by_expiry.insert((session.expires_ms, id));
        self.sessions.insert(id, session);
    }

    /// Ends a session. Its device stays listed.
    pub(crate) fn forget_session(&mut self, id: SessionId) {
        if let Some(session) = self.take_session(id)
            && self.session_devices.remove(&id).is_none()
        {
            self.remember_unclaimed(id, &session);
        }
    }

    /// Undoes [`insert_session`](Self::insert_session).
    pub(crate) fn take_session(&mut self, id: SessionId) -> Option<Session> {
        let session = self.sessions.remove(&id)?;
        self.work.touch(1);
        self.index.accounts.release(&session.user, Usage::of_session(&session));
        self.sessions_by_expiry.remove(&(session.expires_ms, id));
        self.sessions_by_user.remove(&(session.user.clone(), id));
        Some(session)
    }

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
