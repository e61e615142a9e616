//! Sends proposals to the leader.

use std::time::Duration;

use veil_directory::{Action, Actor, Applied};
use veil_types::{Member, RequestId};

use super::{
    Consensus,
    message::{ClusterAnswer, ClusterRequest},
};
use crate::ProposeError;

/// How long another node may take to answer a proposal.
const TIMEOUT: Duration = Duration::from_millis(1_000);

impl Consensus {
    /// Has `leader` append a change, which may be this node or another one.
    ///
    /// # Errors
    /// Like [`propose`](Self::propose). The outcome is also unknown if the other node does not answer.
    pub async fn propose_to(
        &self,
        leader: &Member,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> Result<Applied, ProposeError> {
        if leader.id == *self.raft.node_id() {
            return self.propose(request, actor, action).await;
        }
        let propose = ClusterRequest::Propose { request, actor, action };
        match self.forwarding.ask(&leader.cluster, &propose, TIMEOUT).await {
            Ok(ClusterAnswer::Proposed(answer)) => answer,
            Ok(answer) => Err(ProposeError::OutcomeUnknown(format!("unexpected answer {answer:?}"))),
            Err(error) => Err(ProposeError::OutcomeUnknown(error.to_string())),
        }
    }
}
