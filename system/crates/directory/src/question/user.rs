//! Questions of users about themselves.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::SessionId;
use veil_types::UserName;

use super::{Context, Question, QuestionError};
use crate::{Directory, Permission, Quotas, Session, UserRequest};

/// Lists a user's sessions; at most [`MAX_SESSIONS`](crate::MAX_SESSIONS).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sessions {
    /// The user whose sessions are listed.
    pub user: UserName,
}

impl UserRequest for Sessions {
    const NAME: &'static str = "sessions";
    type Reply = Vec<(SessionId, Session)>;
}

impl Question for Sessions {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.sessions(&self.user, context.now_ms))
    }
}

/// Asks how much the records of a user take, and for the user's quotas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// The user who asks.
    pub user: UserName,
}

impl UserRequest for Usage {
    const NAME: &'static str = "usage";
    type Reply = (crate::Usage, Quotas);
}

impl Question for Usage {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok((directory.usage(&self.user), directory.quotas()))
    }
}

/// Lists the users whom a user has blocked; at most [`MAX_BLOCKED`](crate::MAX_BLOCKED).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocked {
    /// The user who has blocked them.
    pub user: UserName,
}

impl UserRequest for Blocked {
    const NAME: &'static str = "blocked";
    type Reply = BlockedUsers;
}

impl Question for Blocked {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(BlockedUsers(directory.blocked(&self.user)))
    }
}

/// Blocked users, sorted by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedUsers(pub Vec<UserName>);
