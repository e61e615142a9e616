//! Users and groups in one argument: groups have an @ before the name.

use std::collections::BTreeSet;

use veil_types::{GroupName, UserName};
pub(crate) use veil_user::UserOrGroup;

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
