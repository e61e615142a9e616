//! Basic types that all other modules use: ids, names and nodes. No I/O.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod codec;
mod escape;
mod id;
mod media;
#[cfg_attr(not(feature = "mutants"), doc(hidden))]
pub mod mutant;
mod name;
mod node;
mod text;

pub use self::{
    escape::in_json,
    id::{ImageId, InvalidId, RequestId},
    media::Media,
    name::{ClusterName, GroupName, InvalidName, UserName},
    node::{Member, NodeId},
};
#[doc(hidden)]
pub use self::{
    escape::{lines, one_line, shown},
    name::Interner,
    node::listed,
    text::{count_of, is_unseen},
};
