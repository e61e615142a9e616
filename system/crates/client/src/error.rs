//! The errors of requests to a cluster.

use std::time::Duration;

use veil_crypto::seal::{LocationError, OriginalError};
use veil_directory::Refusal;
use veil_wire::{
    client::{MemberError, PresenceError, RewrapError, ServiceError, TransferError, Unexpected},
    connection::CallError,
    frame::Unsupported,
};

/// Why a request has failed, or why its outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// The directory has refused the request. Nothing was changed.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The file cannot be sealed. [`Original::check`](veil_crypto::seal::Original::check) tests this without a cluster.
    #[error(transparent)]
    BadOriginal(#[from] OriginalError),
    /// The photo was not sent, because its viewers would learn where it was taken.
    #[error(transparent)]
    Location(#[from] LocationError),
    /// The list of nodes is empty.
    #[error("no node address was given")]
    NoNodes,
    /// The request exceeds the size limit of all nodes. It was not sent.
    #[error("request not sent: it is {bytes} bytes long, the limit is {limit}")]
    TooLarge {
        /// The size of the request, in bytes.
        bytes: u64,
        /// The limit, in bytes.
        limit: u64,
    },
    /// The request cannot be encoded. It was not sent.
    #[error("request not sent: cannot encode {what}")]
    NotEncoded {
        /// The type of the request.
        what: &'static str,
    },
    /// The deadline has passed, and the request has certainly not taken effect.
    #[error("not done within {waited:.1?}: {last}")]
    TimedOut {
        /// How long the client has tried.
        waited: Duration,
        /// Why the last attempt failed, for people to read.
        last: String,
    },
    /// The deadline has passed, and this client has never reached any node.
    #[error("no node answered within {waited:.1?} ({}): {last}", nodes.join(", "))]
    Unreachable {
        /// How long the client has tried.
        waited: Duration,
        /// The addresses that were tried.
        nodes: Vec<String>,
        /// Why the last attempt failed, for people to read.
        last: String,
    },
    /// The request may have taken effect, or may still do so. Repeat it under the same id to find out; see
    /// [`Client::again`](crate::Client::again).
    #[error("outcome unknown after {waited:.1?}, the request may have taken effect: {last}")]
    OutcomeUnknown {
        /// How long the client has tried.
        waited: Duration,
        /// Why the last attempt failed, for people to read.
        last: String,
    },
    /// The reply does not belong to the request: the node has another version, or it is not a node.
    #[error(transparent)]
    Protocol(#[from] Unexpected),
    /// The members of the cluster cannot be changed as requested.
    #[error(transparent)]
    Membership(#[from] MemberError),
    /// The peer cannot be listed as online.
    #[error(transparent)]
    Presence(#[from] PresenceError),
    /// The content keys cannot be wrapped with another key-encryption key.
    #[error(transparent)]
    Rewrap(#[from] RewrapError),
    /// The leadership cannot be moved as requested.
    #[error(transparent)]
    Transfer(#[from] TransferError),
    /// The name, the password or the key is wrong.
    #[error("name, password or key is wrong")]
    NotProven,
    /// Too many attempts with a password were made. Nothing was changed.
    #[error("too many attempts: try again in {} s, or use your key instead of a password", seconds(.wait))]
    TooManyAttempts {
        /// How long to wait before the next attempt.
        wait: Duration,
    },
    /// Too many users have registered recently. Nothing was changed.
    #[error("too many registrations: try again in {} s, or ask an operator to register the user", seconds(.wait))]
    TooManyRegistrations {
        /// How long to wait before the next attempt.
        wait: Duration,
    },
    /// The node is too old for the request. Nothing was changed.
    #[error("{0}: ask the operator to upgrade the cluster")]
    Unsupported(#[from] Unsupported),
}

impl ClientError {
    /// Whether the cluster did not answer in time. The same request may succeed later.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// match client.groups(None).await {
    ///     Err(error) if error.is_unanswered() => println!("try again later: {error}"),
    ///     other => println!("{} groups", other?.len()),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn is_unanswered(&self) -> bool {
        matches!(self, Self::TimedOut { .. } | Self::Unreachable { .. } | Self::OutcomeUnknown { .. })
    }

    /// Whether the request needs more than the previous release has, which a node or the cluster version is still at.
    /// Nothing was changed.
    pub fn needs_upgrade(&self) -> bool {
        match self {
            Self::Refused(refusal) => refusal.needs_upgrade(),
            other => matches!(other, Self::Unsupported(_)),
        }
    }
}

/// The time in whole seconds, rounded up.
fn seconds(wait: &Duration) -> u128 {
    wait.as_millis().div_ceil(1_000)
}

/// Why a request to [one node](crate::OneNode) has failed.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
    /// The node was not reached, or did not answer in time.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The node has answered with an error.
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// The reply does not belong to the request: the node has another version, or it is not a node.
    #[error(transparent)]
    Protocol(#[from] Unexpected),
}
