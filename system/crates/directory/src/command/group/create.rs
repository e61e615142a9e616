use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use veil_types::{GroupName, RequestId, UserName};

use crate::{
    Applied, Directory, Effect, Execute, Group, Membership, Permission, Refusal, Role, Usage, UserRequest,
};

/// Creates a group. Any user may do this, and becomes its first member and admin.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct CreateGroup {
    pub user: UserName,
    /// The name, which must not be in use.
    pub group: GroupName,
}

impl UserRequest for CreateGroup {
    const NAME: &'static str = "create_group";
    type Reply = ();
}

impl Execute for CreateGroup {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let CreateGroup { user, group } = self;
        directory.known_user(&user)?;
        match directory.groups.get(&group) {
            Some(ended) if ended.has_ended() => return Err(Refusal::GroupEnding { group }),
            Some(_) => return Err(Refusal::GroupTaken { group }),
            None => {}
        }
        directory.room_for(&user, Usage::of_membership(&group))?;
        let first = Membership { role: Role::Admin, joined_ms: directory.clock_ms };
        let members = OrdMap::unit(user.clone(), first);
        let record = Group { founded_ms: directory.clock_ms, members, requests: OrdMap::new() };
        directory.index.add_member(&group, &user, first);
        directory.groups.insert(group, record);
        directory.work.touch(1);
        Ok(Effect::Done)
    }
}
