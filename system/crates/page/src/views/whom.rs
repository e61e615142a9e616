//! To whom an image is granted, as users type it.

use std::collections::BTreeMap;

use veil_types::{GroupName, UserName};

use crate::problem::Problem;

/// A user, or a group with an `@`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Whom {
    User(UserName),
    Group(GroupName),
}

impl Whom {
    pub fn parse(text: &str) -> Result<Self, Problem> {
        match text.trim().strip_prefix('@') {
            Some(group) => GroupName::typed(group).map(Self::Group).map_err(Problem::bad),
            None => UserName::typed(text).map(Self::User).map_err(Problem::bad),
        }
    }
}

/// Users, and groups, with the views that each gets.
type Grants = (BTreeMap<UserName, u32>, BTreeMap<GroupName, u32>);

/// The same number of views for each of several, separated by commas.
pub fn grants(text: &str, views: u32) -> Result<Grants, Problem> {
    let (mut users, mut groups) = (BTreeMap::new(), BTreeMap::new());
    for whom in text.split(',').filter(|whom| !whom.trim().is_empty()) {
        match Whom::parse(whom)? {
            Whom::User(user) => users.extend([(user, views)]),
            Whom::Group(group) => groups.extend([(group, views)]),
        }
    }
    Ok((users, groups))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_and_groups_are_told_apart() {
        let (users, groups) = grants(" ben, @family ,", 3).unwrap();
        assert_eq!(users, BTreeMap::from([("ben".parse().unwrap(), 3)]));
        assert_eq!(groups, BTreeMap::from([("family".parse().unwrap(), 3)]));
        assert!(grants("", 3).unwrap().0.is_empty());
        assert!(grants("Ben <b>", 3).is_err());
    }
}
