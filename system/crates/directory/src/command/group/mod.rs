//! Commands about groups.

mod create;
mod grant;
mod join;
mod leave;
mod role;

pub use self::{
    create::CreateGroup,
    grant::SetGroupGrant,
    join::{AnswerJoin, AskToJoin},
    leave::{LeaveGroup, RemoveMember},
    role::SetRole,
};
