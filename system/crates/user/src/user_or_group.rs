//! Users and groups as people type them: groups have an @ before the name.

use std::{fmt, str::FromStr};

use veil_types::{GroupName, InvalidName, UserName};

/// A user, or all members of a group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum UserOrGroup {
    /// Written as the name alone.
    User(UserName),
    /// Written with an `@` before the name.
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
