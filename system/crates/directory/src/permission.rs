//! All permissions. Each command and each question states which one it needs.

use veil_crypto::identity::InvitationId;
use veil_types::{GroupName, ImageId, UserName};

/// Who may do something.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Permission<'a> {
    /// Everybody, including unauthenticated clients.
    Anybody,
    /// Operators, and everybody who may register, with this invitation or without one.
    Newcomer(Option<InvitationId>),
    /// Any user.
    AnyUser,
    /// The user with this name.
    User(&'a UserName),
    /// The user with this name, as the owner of the image.
    Owner(&'a UserName, ImageId),
    /// The user with this name, if somebody else owns the image.
    NotOwner(&'a UserName, ImageId),
    /// The user with this name, as the owner of the image or as somebody who was ever granted views of it, directly or
    /// through a group.
    Involved(&'a UserName, ImageId),
    /// The user with this name, as the owner of the image or as somebody who has views left, directly or through a
    /// group.
    Viewer(&'a UserName, ImageId),
    /// Operators, the owner of the image, and users who were ever granted views of it.
    AnyInvolved(ImageId),
    /// The user with this name, as the owner of the image, as somebody who has views left, or as a keeper of the owner.
    Holder(&'a UserName, ImageId),
    /// Operators, the owner of the image, users who were ever granted views of it, and keepers of the owner.
    AnyHolder(ImageId),
    /// The user with this name, as a member of the group.
    Member(&'a UserName, &'a GroupName),
    /// The user with this name, as an admin of the group.
    Admin(&'a UserName, &'a GroupName),
    /// Operators, and nodes on their behalf.
    Operator,
    /// Nodes, on behalf of users whose identity they have checked.
    Node,
    /// Principals with all of these permissions.
    All(Vec<Self>),
}
