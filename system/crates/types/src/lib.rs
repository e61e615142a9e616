//! Basic types that all other crates use: ids, names and nodes. No I/O.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod certificate;
pub mod codec;
mod escape;
mod id;
mod media;
pub mod mutant;
mod name;
pub mod settings;
mod stored;
pub mod text;
mod version;

pub use self::{
    escape::in_json,
    id::{ImageId, InvalidId, Member, NodeId, RequestId},
    media::Media,
    name::{ClusterName, GroupName, InvalidName, UserName},
    stored::{StoredFormat, UnreadableVersion},
    version::VersionRange,
};
pub use self::{
    escape::{count_of, is_unprintable, is_unseen, lines, one_line, shown},
    id::listed,
    name::Interner,
};
