use serde::{Deserialize, Serialize};
use veil_types::{
    GroupName, RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use crate::{Applied, Directory, Effect, Execute, Group, Notice, Permission, Refusal, Role, UserRequest};

/// Leaves a group, or withdraws the request to join it. If the last admin leaves, the longest-standing member becomes
/// admin. When the last member leaves, the group ends, and so do its grants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct LeaveGroup {
    pub user: UserName,
    pub group: GroupName,
}

impl UserRequest for LeaveGroup {
    const NAME: &'static str = "leave_group";
    type Reply = ();
}

impl Execute for LeaveGroup {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let LeaveGroup { user, group } = self;
        let record = directory.known_group(&group)?;
        if record.requests.contains_key(&user) {
            directory.forget_join(&group, &user);
            return Ok(Effect::Done);
        }
        if !record.members.contains_key(&user) {
            return Err(Refusal::NotMember { group, user });
        }
        directory.take_out(&group, &user)?;
        Ok(Effect::Done)
    }
}

/// Removes a member from a group. Only admins of the group may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct RemoveMember {
    pub admin: UserName,
    pub group: GroupName,
    pub member: UserName,
}

impl UserRequest for RemoveMember {
    const NAME: &'static str = "remove_from_group";
    type Reply = ();
}

impl Execute for RemoveMember {
    fn permission(&self) -> Permission<'_> {
        Permission::Admin(&self.admin, &self.group)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let RemoveMember { admin, group, member } = self;
        if !directory.known_group(&group)?.members.contains_key(&member) {
            return Err(Refusal::NotMember { group, user: member });
        }
        if !is_planted(Mutant::RemovedMemberStays) {
            directory.take_out(&group, &member)?;
        }
        if member != admin {
            directory.notify(&member, Notice::Removed { group });
        }
        Ok(Effect::Done)
    }
}

impl Directory {
    /// Removes a member. If no admin is left, the longest-standing member becomes admin. Without members, the group
    /// ends.
    fn take_out(&mut self, group: &GroupName, user: &UserName) -> Result<(), Refusal> {
        let record = self.known_group_mut(group)?;
        let Some(membership) = record.members.remove(user) else { return Ok(()) };
        self.work.touch(1);
        self.index.remove_member(group, user, membership);
        self.dismiss_keepers(group, user);
        let successor = match self.index.admins(group).next() {
            None => self.index.eldest(group).cloned(),
            Some(_) => None,
        };
        match successor {
            Some(successor) => {
                if let Some(record) = self.groups.get_mut(group)
                    && let Some(membership) = record.members.get_mut(&successor)
                {
                    membership.role = Role::Admin;
                }
                self.index.set_role(group, &successor, Role::Admin);
                self.notify(&successor, Notice::NowAdmin { group: group.clone() });
            }
            None if self.groups.get(group).is_some_and(Group::has_ended) => {
                self.index.ended.insert(group.clone());
            }
            None => {}
        }
        Ok(())
    }
}
