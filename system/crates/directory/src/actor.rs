//! Who a request comes from, as stated in the request and as determined by the directory.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::SessionId;
use veil_types::UserName;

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
