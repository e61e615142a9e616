//! Users and their sessions.

use veil_crypto::identity::SessionId;
use veil_types::UserName;

use super::PAGE_LIMIT;
use crate::{Directory, Session, Usage, User};

impl Directory {
    /// The sessions of a user that have not expired at `now_ms`, in milliseconds since the Unix epoch.
    pub fn sessions(&self, user: &UserName, now_ms: u64) -> Vec<(SessionId, Session)> {
        self.sessions_of(user)
            .filter(|(_, session)| session.lives_at(now_ms))
            .map(|(id, session)| (*id, session.clone()))
            .collect()
    }

    /// One user.
    pub fn user(&self, user: &UserName) -> Option<&User> {
        self.users.get(user)
    }

    /// Lists user names after `after`, in order; at most [`PAGE_LIMIT`].
    pub fn users(&self, after: Option<&UserName>, limit: usize) -> Vec<UserName> {
        use std::ops::Bound::{Excluded, Unbounded};
        let from = after.map_or(Unbounded, |name| Excluded(name.clone()));
        self.users
            .range((from, Unbounded))
            .take(limit.min(PAGE_LIMIT))
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// How much the records of a user take.
    pub fn usage(&self, user: &UserName) -> Usage {
        self.index.accounts.of(user)
    }

    /// The users whom a user has blocked, sorted by name; at most [`MAX_BLOCKED`](crate::MAX_BLOCKED).
    pub fn blocked(&self, user: &UserName) -> Vec<UserName> {
        let (first, last) = UserName::bounds();
        let range = self.blocked.range((user.clone(), first)..=(user.clone(), last));
        range.map(|(_, blocked)| blocked.clone()).collect()
    }
}
