//! Groups of users who share images.
//!
//! A group has at least one member, and at least one admin. When its last member leaves, it ends: its record stays
//! without members, is hidden, and is deleted gradually.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use veil_types::UserName;

/// The maximum number of members in a group.
pub const MAX_MEMBERS: usize = 1_000;
/// The maximum number of admins of a group. All of them are notified of each request to join.
pub const MAX_ADMINS: usize = 16;
/// The maximum number of open requests to join a group.
pub const MAX_JOIN_REQUESTS: usize = 1_000;
/// The maximum number of groups to which one image can be granted.
pub const MAX_GROUP_GRANTS: usize = 16;
/// The maximum number of images that can be granted to one group.
pub const MAX_GROUP_IMAGES: usize = 10_000;

/// A group. Cloning is cheap, because the maps share their structure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// When the group was created, in milliseconds since the Unix epoch.
    pub founded_ms: u64,
    /// Who belongs to the group, and in which role.
    pub members: OrdMap<UserName, Membership>,
    /// The open requests to join.
    pub requests: OrdMap<UserName, JoinRequest>,
}

impl Group {
    /// The admins, sorted by name.
    pub fn admins(&self) -> impl Iterator<Item = &UserName> {
        self.members.iter().filter(|(_, member)| member.role == Role::Admin).map(|(name, _)| name)
    }

    /// Whether the group has ended and is only waiting to be deleted.
    pub(crate) fn has_ended(&self) -> bool {
        self.members.is_empty()
    }
}

/// The membership of a user in a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The role of the user.
    pub role: Role,
    /// When the user joined, in milliseconds since the Unix epoch.
    pub joined_ms: u64,
}

/// The role of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// Sees the members, and the images that were granted to the group.
    Member,
    /// Also accepts, removes and promotes members.
    Admin,
}

/// An open request to join a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRequest {
    /// When the request was made, in milliseconds since the Unix epoch.
    pub asked_ms: u64,
    /// Whether an admin knows the user. If there are too many requests, those of strangers are dropped first.
    pub known: bool,
}
