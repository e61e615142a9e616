//! Blocked users.

use veil_types::UserName;

use super::{Directory, usage::Usage};
use crate::Refusal;

/// The maximum number of users that one user can block.
pub const MAX_BLOCKED: usize = 1_000;

impl Directory {
    pub(crate) fn insert_block(&mut self, user: UserName, blocked: UserName) {
        self.index.accounts.charge(&user, Usage::of_block());
        self.blocked.insert((user, blocked));
    }

    /// Whether `user` has blocked `other`.
    pub(crate) fn has_blocked(&self, user: &UserName, other: &UserName) -> bool {
        self.blocked.contains(&(user.clone(), other.clone()))
    }

    /// Refuses if `user` has blocked `other`.
    pub(crate) fn not_blocked(&self, user: &UserName, other: &UserName) -> Result<(), Refusal> {
        match self.has_blocked(user, other) {
            true => Err(Refusal::Blocked { user: user.clone() }),
            false => Ok(()),
        }
    }
}
