//! Arguments and input that several commands share.

pub(super) mod duration;
pub(super) mod file;
pub(super) mod image;
pub(super) mod old_views;
pub(super) mod passphrase;
pub(super) mod password;
pub(super) mod published;
pub(super) mod rate;
pub(super) mod session;
pub(super) mod target;
pub(super) mod trust;

use std::collections::BTreeSet;

use veil_types::{GroupName, UserName};
pub(super) use veil_user::UserOrGroup;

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
