use serde::{Deserialize, Serialize};
use veil_types::{GroupName, RequestId, UserName};

use crate::{
    Applied, Directory, Effect, Execute, JoinRequest, MAX_JOIN_REQUESTS, MAX_MEMBERS, Membership, Notice,
    Permission, Refusal, Role, Usage, UserRequest, at_most,
};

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
