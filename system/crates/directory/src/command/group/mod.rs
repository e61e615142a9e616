//! Commands about groups.

mod grant;
mod members;

pub use self::{
    grant::SetGroupGrant,
    members::{AnswerJoin, AskToJoin, CreateGroup, LeaveGroup, RemoveMember, SetRole},
};
