//! Keepers: users and groups whose peers hold the sealed images of another user, so that viewers get them while the
//! owner is offline.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use veil_types::{GroupName, RequestId, UserName, codec::untrusted};

use super::Execute;
use crate::{Applied, Directory, Effect, MAX_KEEPERS, Permission, Refusal, UserRequest, at_most};

/// Longer lists of names are not even decoded. Up to this length, the error can state how many there are.
const NAMES_MAX: usize = 4 * MAX_KEEPERS;

/// Sets a user's keepers. This replaces the previous list. Any user may do this. Keepers may fetch the sealed files of
/// all images of this user, but that does not allow them to open any.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetKeepers {
    /// The user whose images are kept.
    pub user: UserName,
    /// At most [`MAX_KEEPERS`].
    #[serde(deserialize_with = "untrusted::list::<_, _, NAMES_MAX>")]
    pub keepers: Vec<UserName>,
}

impl UserRequest for SetKeepers {
    const NAME: &'static str = "set_keepers";
    type Reply = ();
}

impl Execute for SetKeepers {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Self { user, keepers } = self;
        at_most("number of keepers", keepers.len() as u64, MAX_KEEPERS as u64)?;
        if keepers.contains(&user) {
            return Err(Refusal::OwnSelf);
        }
        let keepers: BTreeSet<_> =
            keepers.iter().map(|keeper| directory.known_name(keeper)).collect::<Result<_, _>>()?;
        directory.replace_keepers(&user, keepers)?;
        Ok(Effect::Done)
    }
}

/// Sets the groups whose members keep a user's images. This replaces the previous list. Only a member of all these
/// groups may do this. Users who join such a group later become keepers, and those who leave it stop being keepers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetKeeperGroups {
    /// The user whose images are kept.
    pub user: UserName,
    /// At most [`MAX_KEEPERS`].
    #[serde(deserialize_with = "untrusted::list::<_, _, NAMES_MAX>")]
    pub groups: Vec<GroupName>,
}

impl UserRequest for SetKeeperGroups {
    const NAME: &'static str = "set_keeper_groups";
    type Reply = ();
}

impl Execute for SetKeeperGroups {
    fn permission(&self) -> Permission<'_> {
        let member = |group| Permission::Member(&self.user, group);
        let permissions = std::iter::once(Permission::User(&self.user));
        Permission::All(permissions.chain(self.groups.iter().map(member)).collect())
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Self { user, groups } = self;
        at_most("number of groups of keepers", groups.len() as u64, MAX_KEEPERS as u64)?;
        let groups: BTreeSet<_> =
            groups.iter().map(|group| directory.known_group_name(group)).collect::<Result<_, _>>()?;
        directory.replace_keeper_groups(&user, groups)?;
        Ok(Effect::Done)
    }
}
