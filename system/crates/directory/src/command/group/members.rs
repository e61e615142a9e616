//! Creating groups, joining and leaving them, and the roles of their members.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use veil_types::{
    GroupName, RequestId, UserName,
    mutant::{Mutant, is_planted},
};

use crate::{
    Applied, Directory, Effect, Execute, Group, JoinRequest, MAX_ADMINS, MAX_JOIN_REQUESTS, MAX_MEMBERS,
    Membership, Notice, Permission, Refusal, Role, Usage, UserRequest, at_most,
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

/// Requests membership of a group. Any user may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct AskToJoin {
    pub user: UserName,
    pub group: GroupName,
}

impl UserRequest for AskToJoin {
    const NAME: &'static str = "ask_to_join";
    type Reply = ();
}

impl Execute for AskToJoin {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let AskToJoin { user, group } = self;
        directory.known_user(&user)?;
        let record = directory.known_group(&group)?;
        if record.members.contains_key(&user) {
            return Err(Refusal::AlreadyMember { group, user });
        }
        if record.requests.contains_key(&user) {
            return Ok(Effect::Done);
        }
        directory.room_for(&user, Usage::of_join_request())?;
        let admins: Vec<UserName> = directory.index.admins(&group).cloned().collect();
        let known = admins.iter().any(|admin| directory.index.has_dealt_with(admin, &user));
        let request = JoinRequest { asked_ms: directory.clock_ms, known };
        directory.known_group_mut(&group)?.requests.insert(user.clone(), request);
        directory.index.add_join(&group, &user, request);
        directory.work.touch(1 + admins.len());
        if directory.index.joins.len(&group) > MAX_JOIN_REQUESTS as u64
            && let Some(loudest) = directory.index.joins.loudest(&group)
        {
            directory.forget_join(&group, &loudest.sender);
            if loudest.sender == user {
                let (value, limit) = (MAX_JOIN_REQUESTS as u64 + 1, MAX_JOIN_REQUESTS as u64);
                at_most("number of requests to join", value, limit)?;
            }
        }
        for admin in admins {
            directory.notify(&admin, Notice::JoinRequested { group: group.clone(), user: user.clone() });
        }
        Ok(Effect::Done)
    }
}

/// Accepts or rejects a request to join a group. Only admins of the group may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct AnswerJoin {
    pub admin: UserName,
    pub group: GroupName,
    /// The user who sent the request.
    pub user: UserName,
    /// Whether the user becomes a member.
    pub accept: bool,
}

impl UserRequest for AnswerJoin {
    const NAME: &'static str = "answer_join";
    type Reply = ();
}

impl Execute for AnswerJoin {
    fn permission(&self) -> Permission<'_> {
        Permission::Admin(&self.admin, &self.group)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let AnswerJoin { admin: _, group, user, accept } = self;
        let now = directory.clock_ms;
        let record = directory.known_group(&group)?;
        if !record.requests.contains_key(&user) {
            return Err(Refusal::NoJoinRequest { group, user });
        }
        if accept {
            at_most("number of members", record.members.len() as u64 + 1, MAX_MEMBERS as u64)?;
            // The request itself has taken up space until now.
            let more = Usage::of_membership(&group);
            directory.room_for(&user, Usage { bytes: more.minus(Usage::of_join_request()).bytes, ..more })?;
        }
        directory.forget_join(&group, &user);
        if accept {
            let membership = Membership { role: Role::Member, joined_ms: now };
            directory.known_group_mut(&group)?.members.insert(user.clone(), membership);
            directory.index.add_member(&group, &user, membership);
        }
        let notice = match accept {
            true => Notice::Joined { group },
            false => Notice::JoinRefused { group },
        };
        directory.notify(&user, notice);
        Ok(Effect::Done)
    }
}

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
