//! Takes proposals, and sends them to the leader.

use std::{sync::Arc, time::Duration};

use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use veil_directory::{Action, Actor, Applied, Command, Refusal, in_time};
use veil_types::{Member, RequestId, codec};

use super::SqlLog;
use crate::{
    COMMAND_LIMIT, PROPOSAL_BYTES, PROPOSAL_LIMIT, ProposeError,
    raft::{ClusterAnswer, ClusterRequest},
};

/// How long another node may take to answer a proposal.
const TIMEOUT: Duration = Duration::from_secs(1);

impl SqlLog {
    /// If this node leads, appends a change on behalf of `actor`, and waits until it is committed and applied.
    pub(super) async fn append(
        &self,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> Result<Applied, ProposeError> {
        if self.leads_in().is_none() {
            return Err(ProposeError::NotLeader);
        }
        let at_ms = self.clock.time().now_ms;
        in_time(request, at_ms).map_err(ProposeError::Declined)?;
        let command = Command { request, at_ms, actor, action };
        let encoded = codec::encode(&command).ok();
        let size = encoded.as_ref().map_or(u64::MAX, |encoded| encoded.len() as u64);
        let Some(encoded) = encoded.filter(|_| size <= COMMAND_LIMIT) else {
            let field = "size of the change in bytes".to_owned();
            return Err(ProposeError::Declined(Refusal::TooMuch {
                field,
                value: size,
                limit: COMMAND_LIMIT,
            }));
        };
        let busy = ProposeError::Busy { limit: PROPOSAL_LIMIT as u64 };
        let full = ProposeError::Full { limit: PROPOSAL_BYTES as u64 };
        let room = [take(&self.places, 1).ok_or(busy)?, take(&self.room, size as u32).ok_or(full)?];
        let (answer, answered) = oneshot::channel();
        let proposal = Proposal { command, encoded, waiting: Waiting { answer, _room: room } };
        let stopped = || ProposeError::OutcomeUnknown("this node is stopping".to_owned());
        self.proposals.send(proposal).map_err(|_| stopped())?;
        answered.await.unwrap_or_else(|_| Err(stopped()))
    }

    /// Has `leader` append a change, which may be this node or another one.
    pub(super) async fn append_at(
        &self,
        leader: &Member,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> Result<Applied, ProposeError> {
        if leader.id == self.id {
            return self.append(request, actor, action).await;
        }
        let propose = ClusterRequest::Propose { request, actor, action };
        match self.forwarding.ask(&leader.cluster, &propose, TIMEOUT).await {
            Ok(ClusterAnswer::Proposed(answer)) => answer,
            Ok(answer) => Err(ProposeError::OutcomeUnknown(format!("unexpected answer {answer:?}"))),
            Err(error) => Err(ProposeError::OutcomeUnknown(error.to_string())),
        }
    }
}

fn take(from: &Arc<Semaphore>, count: u32) -> Option<OwnedSemaphorePermit> {
    from.clone().try_acquire_many_owned(count).ok()
}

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
