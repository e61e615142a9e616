//! Grants without views left.

use serde::{Deserialize, Serialize};
use veil_types::{GroupName, UserName};

use super::{
    grants::Grant,
    image::{About, Image},
};

/// Who has a grant.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grantee {
    /// One user.
    User(UserName),
    /// The members of a group, together.
    Group(GroupName),
}

/// Why a grant has no views left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// The last view was used.
    UsedUp,
    /// The owner has set the views to 0.
    Revoked,
    /// The image was taken back from everybody, which does not keep this user from later views of their groups. Users are
    /// told [`Revoked`](Self::Revoked). Since cluster version 6.
    Cleared,
}

/// What is kept about a grant until it gets views again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedGrant {
    /// `None` if it ended before cluster version 3.
    pub(crate) ending: Option<Ending>,
    /// The title and description that the grantee knows, if they have changed since.
    pub(crate) known: Option<Box<About>>,
}

impl Image {
    /// The grants of users, and then those of groups.
    pub(crate) fn all_grants(&self) -> impl Iterator<Item = (Grantee, Grant)> {
        let users = self.grants.iter().map(|(user, grant)| (Grantee::User(user.clone()), *grant));
        users.chain(self.group_grants.iter().map(|(group, grant)| (Grantee::Group(group.clone()), *grant)))
    }

    pub(crate) fn grant_of(&self, grantee: &Grantee) -> Option<&Grant> {
        match grantee {
            Grantee::User(user) => self.grants.get(user),
            Grantee::Group(group) => self.group_grants.get(group),
        }
    }
}
