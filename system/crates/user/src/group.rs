//! Groups: creating and leaving them, and their names as people type them, with an @.

use std::{fmt, str::FromStr};

use veil_directory::{CreateGroup, LeaveGroup, extension::album::Grantee};
use veil_types::{GroupName, InvalidName, UserName};

use crate::{
    LoggedIn, UserError,
    device::pending::{Intent, forget},
};

fn intent<'a>(user: &'a UserName, group: &'a GroupName) -> Intent<'a> {
    Intent { user, kind: "new group", content: group.as_str().as_bytes() }
}

impl LoggedIn {
    /// Creates a group. The user is its first member and admin. A repeated request creates it only once.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer, or the request cannot be written to a file first.
    pub async fn create_group(&self, group: &GroupName) -> Result<(), UserError> {
        let made = self.note(intent(&self.user, group)).await?.ask(&self.client, async |turn| {
            let create = CreateGroup { user: self.user.clone(), group: group.clone() };
            turn.client(&self.client).create_group(create).request(turn.request).timeout(self.timeout).await
        });
        made.await?.settle()
    }

    /// Leaves a group. The group ends with its last member.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn leave_group(&self, group: &GroupName) -> Result<(), UserError> {
        // If the group has ended, a later request must create it again.
        forget(&self.home.pending(), intent(&self.user, group));
        let leave = LeaveGroup { user: self.user.clone(), group: group.clone() };
        Ok(self.client.leave_group(leave).timeout(self.timeout).await?)
    }
}

/// A user, or all members of a group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum UserOrGroup {
    /// Written as the name alone.
    User(UserName),
    /// Written with an `@` before the name.
    Group(GroupName),
}

impl UserOrGroup {
    pub(crate) fn of(grantee: Grantee) -> Self {
        match grantee {
            Grantee::User(user) => Self::User(user),
            Grantee::Group(group) => Self::Group(group),
        }
    }

    pub(crate) fn grantee(self) -> Grantee {
        match self {
            Self::User(user) => Grantee::User(user),
            Self::Group(group) => Grantee::Group(group),
        }
    }
}

impl FromStr for UserOrGroup {
    type Err = InvalidName;

    fn from_str(text: &str) -> Result<Self, InvalidName> {
        match text.strip_prefix('@') {
            Some(group) => GroupName::typed(group).map(Self::Group),
            None => UserName::typed(text).map(Self::User),
        }
    }
}

impl fmt::Display for UserOrGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(user) => user.fmt(f),
            Self::Group(group) => write!(f, "@{group}"),
        }
    }
}
