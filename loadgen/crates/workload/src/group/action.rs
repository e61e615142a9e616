//! The actions of members of a group, and of users who may become members.

use std::sync::Arc;

use loadgen_record::Call;
use veil_directory::{AnswerJoin, AskToJoin, CreateGroup, LeaveGroup, Refusal, RemoveMember, SetGroupGrant};
use veil_types::{GroupName, UserName};

use crate::published::Published;

/// An action of a user in a group.
#[derive(Debug, Clone)]
pub(super) enum Action {
    Found(CreateGroup),
    Ask(AskToJoin),
    Answer(AnswerJoin),
    Leave(LeaveGroup),
    Remove(RemoveMember),
    List {
        user: UserName,
        group: GroupName,
        /// Whether the user is certainly a member.
        is_member: bool,
    },
    Share(SetGroupGrant),
    View {
        viewer: UserName,
        published: Arc<Published>,
        group: GroupName,
    },
}

impl Action {
    pub(super) fn group(&self) -> &GroupName {
        match self {
            Self::Found(CreateGroup { group, .. })
            | Self::Ask(AskToJoin { group, .. })
            | Self::Answer(AnswerJoin { group, .. })
            | Self::Leave(LeaveGroup { group, .. })
            | Self::Remove(RemoveMember { group, .. })
            | Self::List { group, .. }
            | Self::Share(SetGroupGrant { group, .. })
            | Self::View { group, .. } => group,
        }
    }

    /// The user who does it.
    pub(super) fn user(&self) -> &UserName {
        match self {
            Self::Found(CreateGroup { user, .. })
            | Self::Ask(AskToJoin { user, .. })
            | Self::Leave(LeaveGroup { user, .. })
            | Self::List { user, .. } => user,
            Self::Answer(AnswerJoin { admin, .. }) | Self::Remove(RemoveMember { admin, .. }) => admin,
            Self::Share(SetGroupGrant { owner, .. }) => owner,
            Self::View { viewer, .. } => viewer,
        }
    }

    /// Whether this refusal is possible because others join and leave at the same time.
    pub(super) fn expects(&self, refusal: &Refusal) -> bool {
        match self {
            // An earlier attempt, whose answer was lost, has succeeded.
            Self::Found(_) => matches!(refusal, Refusal::GroupTaken { .. }),
            Self::Ask(_) => matches!(refusal, Refusal::AlreadyMember { .. }),
            Self::Answer(_) => matches!(refusal, Refusal::NoJoinRequest { .. }),
            Self::Leave(_) | Self::Remove(_) => matches!(refusal, Refusal::NotMember { .. }),
            Self::List { is_member, .. } => !is_member && matches!(refusal, Refusal::NotMember { .. }),
            Self::Share(_) | Self::View { .. } => false,
        }
    }

    pub(super) fn call(&self) -> Call {
        let (user, group) = (self.user().to_string(), self.group().to_string());
        match self {
            Self::Found(_) => Call::CreateGroup { user, group },
            Self::Ask(_) => Call::AskToJoin { user, group },
            Self::Answer(answer) => {
                Call::AnswerJoin { admin: user, group, user: answer.user.to_string(), accept: answer.accept }
            }
            Self::Leave(_) => Call::LeaveGroup { user, group },
            Self::Remove(remove) => {
                Call::RemoveMember { admin: user, group, member: remove.member.to_string() }
            }
            Self::List { .. } => Call::ListMembers { user, group },
            Self::Share(SetGroupGrant { image, views, .. }) => {
                Call::GrantToGroup { owner: user, image: *image, group, views: *views }
            }
            Self::View { published, .. } => Call::ViewInGroup { viewer: user, image: published.image, group },
        }
    }
}
