//! Users and groups in one argument: groups have an @ before the name.

use std::{collections::BTreeSet, fmt, str::FromStr};

use veil_types::{GroupName, InvalidName, UserName};

/// A user, or all members of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum UserOrGroup {
    User(UserName),
    Group(GroupName),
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

/// The users and the groups among these.
pub(crate) fn apart(all: impl IntoIterator<Item = UserOrGroup>) -> (BTreeSet<UserName>, BTreeSet<GroupName>) {
    let (mut users, mut groups) = (BTreeSet::new(), BTreeSet::new());
    for one in all {
        match one {
            UserOrGroup::User(user) => _ = users.insert(user),
            UserOrGroup::Group(group) => _ = groups.insert(group),
        }
    }
    (users, groups)
}
