//! Proposals to the log, and forwarding them to the leader.

use std::time::Duration;

use openraft::{
    errors::{ClientWriteError, RaftError},
    raft::ClientWriteResponse,
};
use tokio::time::Instant;
use veil_directory::{Action, Actor, Applied, Command, Refusal};
use veil_env::executor;
use veil_types::{
    Member, RequestId,
    mutant::{Mutant, is_planted},
};

use crate::{
    COMMAND_LIMIT, PROPOSAL_BYTES, PROPOSAL_LIMIT, ProposeError,
    raft::{
        Consensus,
        network::message::{ClusterAnswer, ClusterRequest},
        tracking::clocks::Unfit,
        types::{Acting, Proposal, TypeConfig},
    },
};

/// Raft's answer to a proposal.
type Written = Result<ClientWriteResponse<TypeConfig>, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

impl Consensus {
    /// Appends a change to the log on behalf of `actor`, and waits until it is committed and applied.
    ///
    /// # Errors
    /// If the proposal was not accepted, or its outcome is unknown. A refusal by the directory is an `Ok`: it
    /// is the answer to a committed entry.
    pub async fn propose(
        &self,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> Result<Applied, ProposeError> {
        let at_ms = match self.time_for(request) {
            Ok(at_ms) => at_ms,
            Err(_) if !self.leads() => return Err(ProposeError::NotLeader),
            Err(Unfit::Node(error)) => return Err(ProposeError::Clock(error)),
            Err(Unfit::Request(refusal)) => return Err(ProposeError::Declined(refusal)),
        };
        let proposal = Proposal::new(&Command { request, at_ms, actor, action });
        // An entry that does not fit into a frame between nodes would never reach a follower.
        let size = proposal.as_ref().map_or(u64::MAX, |proposal| proposal.size() as u64);
        let Some(proposal) = proposal.ok().filter(|_| size <= COMMAND_LIMIT) else {
            let field = "size of the change in bytes".to_owned();
            let refusal = Refusal::TooMuch { field, value: size, limit: COMMAND_LIMIT };
            return Err(ProposeError::Declined(refusal));
        };
        let mut acting = self.acting.subscribe();
        if *acting.borrow() != Acting::AsRaftSays {
            return Err(ProposeError::NotLeader);
        }
        let busy = ProposeError::Busy { limit: PROPOSAL_LIMIT as u64 };
        let full = ProposeError::Full { limit: PROPOSAL_BYTES as u64 };
        let Ok(_place) = self.places.try_acquire() else { return Err(busy) };
        let Ok(_room) = self.room.try_acquire_many(size as u32) else { return Err(full) };
        // The others may commit entries before this node's own disk has them. These stay in memory, so they
        // are limited, too.
        let (entries, bytes) = self.housekeeping.log.unwritten();
        if entries > PROPOSAL_LIMIT {
            return Err(busy);
        }
        if bytes > PROPOSAL_BYTES {
            return Err(full);
        }
        if is_planted(Mutant::EarlyAck)
            && self.leads()
            && let Ok(command) = proposal.command()
        {
            let raft = self.raft.clone();
            executor::spawn(async move { raft.client_write(proposal).await });
            return Ok(self.directory().clone().apply(command));
        }
        let proposed = Instant::now();
        let written = tokio::select! {
            written = self.write(proposal) => written,
            () = async { drop(acting.wait_for(|acting| *acting == Acting::Replaced).await) } => {
                let reason = "this node's disk hangs, and another node leads meanwhile";
                return Err(ProposeError::OutcomeUnknown(reason.to_owned()));
            }
        };
        match written {
            Ok(written) => {
                self.stages.finish(proposed, written.log_id.index);
                written
                    .data
                    .ok_or_else(|| ProposeError::OutcomeUnknown("the entry held no command".to_owned()))
            }
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => Err(ProposeError::NotLeader),
            Err(error) => Err(ProposeError::OutcomeUnknown(error.to_string())),
        }
    }

    /// Appends a proposal to the log, and waits until it is applied.
    async fn write(&self, proposal: Proposal) -> Written {
        match self.raft.client_write(proposal.clone()).await {
            // A new leader accepts no proposals before a majority has answered it. Wait for that and try
            // again.
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))
                if self.leads() && self.read_index().await.is_ok() =>
            {
                self.raft.client_write(proposal).await
            }
            written => written,
        }
    }
}

/// How long another node may take to answer a proposal, in addition to the round trips to it and to a majority.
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
        self.check_leader(false);
        let propose = ClusterRequest::Propose { request, actor, action };
        match self.forwarding.ask(&leader.cluster, &propose, TIMEOUT + 2 * self.round_trip().bound()).await {
            Ok(ClusterAnswer::Proposed(answer)) => answer,
            Ok(answer) => Err(ProposeError::OutcomeUnknown(format!("unexpected answer {answer:?}"))),
            Err(error) => Err(ProposeError::OutcomeUnknown(error.to_string())),
        }
    }
}
