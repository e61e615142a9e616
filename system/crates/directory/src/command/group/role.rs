use serde::{Deserialize, Serialize};
use veil_types::{GroupName, RequestId, UserName};

use crate::{
    Applied, Directory, Effect, Execute, MAX_ADMINS, Notice, Permission, Refusal, Role, UserRequest, at_most,
};

/// Changes the role of a member. Only admins of the group may do this. The last admin cannot become a plain member: to
/// hand over a group, appoint another admin first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct SetRole {
    pub admin: UserName,
    pub group: GroupName,
    pub member: UserName,
    pub role: Role,
}

impl UserRequest for SetRole {
    const NAME: &'static str = "set_role";
    type Reply = ();
}

impl Execute for SetRole {
    fn permission(&self) -> Permission<'_> {
        Permission::Admin(&self.admin, &self.group)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let SetRole { admin, group, member, role } = self;
        let admins = directory.index.admins(&group).count();
        let record = directory.known_group_mut(&group)?;
        let Some(membership) = record.members.get_mut(&member) else {
            return Err(Refusal::NotMember { group, user: member });
        };
        match (membership.role, role) {
            (Role::Admin, Role::Admin) | (Role::Member, Role::Member) => Ok(Effect::Done),
            (Role::Admin, Role::Member) if admins == 1 => Err(Refusal::LastAdmin { group, user: member }),
            (Role::Admin, Role::Member) => {
                membership.role = role;
                directory.index.set_role(&group, &member, role);
                Ok(Effect::Done)
            }
            (Role::Member, Role::Admin) => {
                at_most("number of admins", admins as u64 + 1, MAX_ADMINS as u64)?;
                membership.role = role;
                directory.index.set_role(&group, &member, role);
                if member != admin {
                    directory.notify(&member, Notice::NowAdmin { group });
                }
                Ok(Effect::Done)
            }
        }
    }
}
