//! What changes and questions have in common: who they come from, the proof of it, and the permission that they need.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{Challenge, InvitationId, Password, SIGNATURE_LEN, SessionId};
use veil_types::{GroupName, ImageId, UserName};

/// How long answers are remembered, and how far the clock of a client may be off, in milliseconds.
pub const REQUEST_WINDOW_MS: u64 = 300_000;

/// A change or a question.
pub trait UserRequest {
    /// The name used in metrics.
    const NAME: &'static str;
    /// The type of the result.
    type Reply;

    /// The cluster version that its content needs, where that can be newer than the request itself.
    fn content_version(&self) -> u16 {
        1
    }
}

/// Who a request comes from, as far as the receiving node can tell by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Actor {
    /// An unauthenticated client.
    Unauthenticated,
    /// A client with the token of this session.
    Session(SessionId),
    /// An operator of the cluster.
    Operator,
    /// A node, which has checked what the directory cannot check.
    Node,
}

/// The principal of a request. [`Directory::identify`](crate::Directory::identify) finds it for an [`Actor`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Identity {
    /// See [`Actor::Unauthenticated`].
    Unauthenticated,
    /// A user who is logged in, with the session.
    User(UserName, SessionId),
    /// See [`Actor::Operator`].
    Operator,
    /// See [`Actor::Node`].
    Node,
}

impl Identity {
    /// The name of the user, if it is one.
    pub fn into_user(self) -> Option<UserName> {
        match self {
            Self::User(name, _) => Some(name),
            Self::Unauthenticated | Self::Operator | Self::Node => None,
        }
    }
}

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

/// The proof of a user's identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proof {
    /// The user's password, which a node compares with its hash.
    Password(Password),
    /// The signature of a [challenge](Challenge::answer) with the user's key.
    Signature {
        /// The signed challenge.
        challenge: Challenge,
        /// Ed25519, with the user's key.
        #[serde(with = "signature")]
        signature: [u8; SIGNATURE_LEN],
    },
}

/// Serde only supports arrays of up to 32 bytes.
pub(crate) mod signature {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::SIGNATURE_LEN;

    type Halves = ([u8; SIGNATURE_LEN / 2], [u8; SIGNATURE_LEN / 2]);

    pub(crate) fn serialize<S: Serializer>(bytes: &[u8; SIGNATURE_LEN], to: S) -> Result<S::Ok, S::Error> {
        let mut halves: Halves = ([0; 32], [0; 32]);
        halves.0.copy_from_slice(&bytes[..32]);
        halves.1.copy_from_slice(&bytes[32..]);
        halves.serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<[u8; SIGNATURE_LEN], D::Error> {
        let halves = Halves::deserialize(from)?;
        let mut bytes = [0; SIGNATURE_LEN];
        bytes[..32].copy_from_slice(&halves.0);
        bytes[32..].copy_from_slice(&halves.1);
        Ok(bytes)
    }
}
