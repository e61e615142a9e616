//! Sessions: login, renewal and logout.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::SessionId;
use veil_types::{
    RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use super::Execute;
use crate::{
    Applied, Directory, Effect, MAX_DEVICE_LEN, MAX_SESSION_MS, MAX_SESSIONS, Permission, Proof, Refusal,
    Session, Usage, UserRequest, at_most,
};

/// The request to log in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Login {
    pub user: UserName,
    /// The id of the session. The user keeps its token.
    pub session: SessionId,
    /// The user's name for the device.
    pub device: String,
    /// The lifetime, in milliseconds.
    pub lifetime_ms: u64,
    /// The proof of the user's identity.
    pub proof: Proof,
}

impl UserRequest for Login {
    const NAME: &'static str = "log_in";
    /// When the session expires, in milliseconds since the Unix epoch.
    type Reply = u64;
}

/// Starts a session. Only nodes may do this, after they have checked the user's proof.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct LogIn {
    pub user: UserName,
    /// The id of the session. The user keeps its token.
    pub session: SessionId,
    /// The user's name for the device.
    pub device: String,
    /// The lifetime, in milliseconds; at most [`MAX_SESSION_MS`].
    pub lifetime_ms: u64,
    /// The version of the user's credentials against which the proof was checked.
    pub credentials: u64,
}

impl Execute for LogIn {
    fn permission(&self) -> Permission<'_> {
        Permission::Node
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let LogIn { user, session, device, lifetime_ms, credentials } = self;
        at_most("lifetime of a session in ms", lifetime_ms, MAX_SESSION_MS)?;
        at_most("length of a device's name", device.len() as u64, MAX_DEVICE_LEN as u64)?;
        let user = directory.known_name(&user)?;
        directory.proven(&user, credentials)?;
        if directory.sessions.contains_key(&session) {
            return Err(Refusal::SessionTaken);
        }
        let theirs: Vec<_> =
            directory.sessions_of(&user).map(|(id, session)| (session.expires_ms, *id)).collect();
        let began_ms = directory.clock_ms;
        let session_of = Session { user, device, began_ms, expires_ms: began_ms.saturating_add(lifetime_ms) };
        let no_room = directory.room_for(&session_of.user, Usage::of_session(&session_of)).is_err();
        if (theirs.len() >= MAX_SESSIONS || no_room)
            && let Some((_, first)) = theirs.iter().min()
        {
            directory.forget_session(*first);
        }
        let expires_ms = session_of.expires_ms;
        directory.work.touch(1 + theirs.len());
        directory.insert_session(session, session_of);
        Ok(Effect::LoggedIn { expires_ms })
    }
}

/// Extends a session. Only its user may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Renew {
    pub user: UserName,
    pub session: SessionId,
    /// The new lifetime, counted from now, in milliseconds; at most [`MAX_SESSION_MS`].
    pub lifetime_ms: u64,
}

impl UserRequest for Renew {
    const NAME: &'static str = "renew";
    /// When the session expires, in milliseconds since the Unix epoch.
    type Reply = u64;
}

impl Execute for Renew {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Renew { user, session: id, lifetime_ms } = self;
        at_most("lifetime of a session in ms", lifetime_ms, MAX_SESSION_MS)?;
        let mut session = directory.session_of(&user, id)?.clone();
        session.expires_ms = directory.clock_ms.saturating_add(lifetime_ms);
        let expires_ms = session.expires_ms;
        directory.take_session(id);
        directory.insert_session(id, session);
        Ok(Effect::LoggedIn { expires_ms })
    }
}

/// Ends one session. Only its user may do this, from any session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct EndSession {
    pub user: UserName,
    pub session: SessionId,
}

impl UserRequest for EndSession {
    const NAME: &'static str = "end_session";
    type Reply = ();
}

impl Execute for EndSession {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let EndSession { user, session } = self;
        directory.session_of(&user, session)?;
        if !is_planted(Mutant::UndeadSession) {
            directory.forget_session(session);
        }
        Ok(Effect::SessionsEnded { count: 1 })
    }
}

/// Ends all sessions of a user, except one if `keep` names it. Only the user may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct EndSessions {
    pub user: UserName,
    /// The session that continues.
    pub keep: Option<SessionId>,
}

impl UserRequest for EndSessions {
    const NAME: &'static str = "end_sessions";
    /// The number of sessions that have ended.
    type Reply = u64;
}

impl Execute for EndSessions {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let EndSessions { user, keep } = self;
        Ok(Effect::SessionsEnded { count: directory.end_sessions_but(&user, keep) })
    }
}
