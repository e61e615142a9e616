//! The errors of the log.

use serde::{Deserialize, Serialize};
use veil_directory::Refusal;
use veil_wire::client::{ClockError, MemberError, TransferError};

/// Why the directory did not answer a proposal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ProposeError {
    /// This node does not lead. The proposal was not accepted.
    #[error("not the leader")]
    NotLeader,
    /// Too many proposals are waiting. The proposal was not accepted.
    #[error("{limit} proposals are waiting already")]
    Busy {
        /// The maximum number of waiting proposals.
        limit: u64,
    },
    /// The proposal may or may not be committed later.
    #[error("outcome unknown: {0}")]
    OutcomeUnknown(String),
    /// The waiting proposals use too much memory. The proposal was not accepted.
    #[error("{limit} bytes of proposals are waiting already")]
    Full {
        /// The maximum size of all waiting proposals, bytes.
        limit: u64,
    },
    /// The leader's clock may be wrong. The proposal was not accepted.
    #[error(transparent)]
    Clock(ClockError),
    /// The request id is too old or too new by the leader's clock, or the command is too large. The proposal
    /// was not accepted.
    #[error(transparent)]
    Declined(Refusal),
}

/// Why a linearizable read is not possible at the moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum BarrierError {
    /// This node does not lead, or knows no leader.
    #[error("not the leader")]
    NotLeader,
    /// No majority confirmed the leader in time, the leader could not be reached, or Raft has stopped.
    #[error("{0}")]
    Unconfirmed(String),
}

/// Why the leadership was not transferred.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransferFailure {
    /// This node does not lead.
    #[error("not the leader")]
    NotLeader,
    /// The requested node cannot take over.
    #[error(transparent)]
    Refused(#[from] TransferError),
    /// Raft has stopped, or the leadership changed in the meantime.
    #[error("{0}")]
    Stopped(String),
}

/// Why a membership change failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// This node does not lead.
    #[error("not the leader")]
    NotLeader,
    /// The change is invalid or not possible.
    #[error(transparent)]
    Refused(#[from] MemberError),
    /// The change may have been made, or made in part. Repeating the request completes it.
    #[error("outcome unknown: {0}")]
    OutcomeUnknown(String),
    /// No majority confirmed that this node leads. Nothing was changed.
    #[error("not confirmed: {0}")]
    Unconfirmed(String),
}

impl From<BarrierError> for ChangeError {
    fn from(error: BarrierError) -> Self {
        match error {
            BarrierError::NotLeader => Self::NotLeader,
            BarrierError::Unconfirmed(reason) => Self::Unconfirmed(reason),
        }
    }
}
