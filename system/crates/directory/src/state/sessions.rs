//! Sessions, until they end or expire.

use veil_crypto::identity::SessionId;
use veil_types::UserName;

use super::{Directory, usage::Usage};
use crate::{Refusal, Session};

/// The maximum number of expired sessions that one command deletes, so that no command takes long.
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

    pub(crate) fn forget_session(&mut self, id: SessionId) {
        if let Some(session) = self.sessions.remove(&id) {
            self.work.touch(1);
            self.index.accounts.release(&session.user, Usage::of_session(&session));
            self.sessions_by_expiry.remove(&(session.expires_ms, id));
            self.sessions_by_user.remove(&(session.user, id));
        }
    }
}
