//! Sends proposals of any node to the leader. Retries use the same request id, until there is an answer or
//! the time is up.

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;
use veil_consensus::{ProposeError, ReplicatedLog};
use veil_directory::{Action, Actor, Applied, Refusal};
use veil_types::{
    RequestId,
    mutant::{Mutant, is_planted},
};
use veil_wire::client::Leadership;

/// Time limit for one attempt, in addition to the round trips to the leader and from there to a majority.
const ATTEMPT: Duration = Duration::from_millis(1_000);
/// The pause after a failed attempt, unless the leader changes sooner.
const PAUSE: Duration = Duration::from_millis(20);

/// Sends proposals from any node to the leader.
#[derive(Clone)]
pub(crate) struct Forwarder {
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
}

impl Forwarder {
    /// Sends a proposal to the current leader until it is answered, but not longer than `timeout`.
    pub(crate) async fn propose(
        &self,
        request: RequestId,
        actor: Actor,
        action: Action,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        let deadline = Instant::now() + timeout;
        let mut leadership = self.consensus.leadership();
        let mut last = "nobody leads".to_owned();
        // Whether the leader may have accepted an earlier attempt.
        let mut may_be_done = false;
        // The error of a leader whose clock may be wrong.
        let mut refused = None;
        while Instant::now() < deadline {
            let Leadership { leader, .. } = leadership.borrow_and_update().clone();
            if let Some(leader) = leader {
                let renamed = is_planted(Mutant::RenamedForward) && may_be_done;
                let request = RequestId(request.0 + u128::from(renamed));
                let attempt = self.consensus.propose_to(&leader, request, actor, action.clone());
                let time_left = (ATTEMPT + 2 * self.consensus.round_trip()).min(deadline - Instant::now());
                let attempted = tokio::select! {
                    attempted = tokio::time::timeout(time_left, attempt) => attempted,
                    // Ask a new leader at once. The old one may still have accepted the proposal.
                    _ = leadership.changed() => {
                        may_be_done = true;
                        continue;
                    }
                };
                match attempted {
                    // An earlier attempt may still be accepted, so try again.
                    Ok(Ok(Err(refusal @ Refusal::AnswersFull { .. }))) if may_be_done => {
                        last = refusal.to_string();
                    }
                    // The same, but trying again is useless.
                    Ok(Ok(Err(refusal))) | Ok(Err(ProposeError::Declined(refusal)))
                        if may_be_done && !says_all(&refusal) =>
                    {
                        return Err(ProposeError::OutcomeUnknown(refusal.to_string()));
                    }
                    Ok(Ok(answer)) => return Ok(answer),
                    // Nothing was done, because no earlier attempt can have been accepted.
                    Ok(Err(
                        declined @ (ProposeError::Busy { .. }
                        | ProposeError::Full { .. }
                        | ProposeError::Declined(_)),
                    )) if !may_be_done => return Err(declined),
                    Ok(Err(error)) => {
                        may_be_done |= matches!(error, ProposeError::OutcomeUnknown(_));
                        last = error.to_string();
                        refused = matches!(error, ProposeError::Clock(_)).then_some(error);
                    }
                    Err(_) => {
                        may_be_done = true;
                        last = format!("node {} did not answer in time", leader.id);
                    }
                }
            }
            // Wait for a change of leader, or ask the same one again.
            let _ = tokio::time::timeout(PAUSE, leadership.changed()).await;
        }
        match may_be_done {
            true => Err(ProposeError::OutcomeUnknown(last)),
            false => Err(refused.unwrap_or(ProposeError::NotLeader)),
        }
    }
}

/// Whether a refusal also settles earlier attempts, because they would have got the same answer, because it says that
/// there was an earlier answer, or because the caller continues under the same id with another key.
fn says_all(refusal: &Refusal) -> bool {
    let again = matches!(
        refusal,
        Refusal::OlderKey { .. } | Refusal::OtherOwnerKey { .. } | Refusal::AnsweredBefore { .. }
    );
    refusal.is_remembered() || again
}
