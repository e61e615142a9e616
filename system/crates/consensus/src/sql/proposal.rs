//! Proposals that wait for their commit.

use tokio::sync::{OwnedSemaphorePermit, oneshot};
use veil_directory::{Applied, Command};

use crate::ProposeError;

/// A command that should be appended.
pub(super) struct Proposal {
    pub command: Command,
    /// The encoded command.
    pub encoded: Vec<u8>,
    pub waiting: Waiting,
}

/// The sender for the answer. The receiver may have given up.
pub(super) struct Waiting {
    pub answer: oneshot::Sender<Result<Applied, ProposeError>>,
    /// The permits for the proposal and its memory. Dropping them makes room for others.
    pub _room: [OwnedSemaphorePermit; 2],
}

impl Waiting {
    pub(super) fn tell(self, answer: Result<Applied, ProposeError>) {
        // The receiver may have given up.
        let _ = self.answer.send(answer);
    }
}

/// Answers the proposals of a batch that was applied.
pub(super) fn answer_all(waiting: Vec<Waiting>, applied: Vec<Applied>) {
    for (waiting, applied) in waiting.into_iter().zip(applied) {
        waiting.tell(Ok(applied));
    }
}
