//! Changes of the directory.

use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::time::Instant;
use veil_consensus::{ProposeError, WriteStage};
use veil_crypto::{ContentKey, identity::InvitationId};
use veil_directory::{
    Action, Actor, Applied, Change, Command, Effect, InvitedRegistration, OpenView, PREVIOUS_CLUSTER_VERSION,
    Permission, REQUEST_WINDOW_MS, Refusal, extension::ExtensionCommand,
};
use veil_types::{ImageId, RequestId};
use veil_wire::client::{Answer, Reply, ServiceError};

use super::{
    ClientService,
    admission::{Known, Principal},
};
use crate::failure::{done_without_result, not_taken, refused};

/// How long a change may wait for its commit before the client is told that its outcome is unknown.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for a part of a restore: as long as its id is valid.
const RESTORE_TIMEOUT: Duration = Duration::from_millis(REQUEST_WINDOW_MS);

impl ClientService {
    pub(super) async fn execute(&self, principal: &Principal, request: RequestId, change: Change) -> Answer {
        let arrived = Instant::now();
        // The primary counts wrong passwords and registrations, and appends to the log as its leader.
        self.primary.tenure().await?;
        self.require_version(PREVIOUS_CLUSTER_VERSION).await?;
        if change.needs_proof() {
            // Checked against the current state: only by the leader, after a majority has confirmed it.
            self.confirm().await?;
        }
        let known = Known::of(&self.consensus.directory(), request, &change);
        if !known.answered
            && let Some(invitation) = invitation_of(&change)
        {
            // Checked before the rate limit, so that users who may not register do not use it up.
            self.allow(request, principal.actor, &Permission::Newcomer(invitation)).await?;
        }
        let (actor, action) = self.admission.admit(principal, change, &known).await?;
        if !known.answered && self.leads() {
            // Check this first, so that commands that would be refused are not written to every disk.
            self.allow(request, actor, &action.permission()).await?;
        }
        if let Action::OpenView(OpenView { image, .. }) = &action {
            self.ensure_openable(*image).await?;
        }
        if self.leads() {
            self.stages.record(WriteStage::Frame, arrived.elapsed());
        }
        self.commit(request, actor, action).await
    }

    /// Appends a command to the log, and waits for its answer.
    pub(super) async fn commit(&self, request: RequestId, actor: Actor, action: Action) -> Answer {
        let paces = self.consensus.directory().paces(actor, &action);
        // A retry needs no more space.
        if paces.iter().any(Option::is_some) && !self.consensus.directory().has_answered(request) {
            let wait = self.pacing.lock().admit(paces, self.began.elapsed())?;
            if !wait.is_zero() {
                tokio::time::sleep(wait).await;
            }
        }
        let (limit, proposal) = match action {
            Action::Restore(_) | Action::Extension(ExtensionCommand::RestoreExtensions(_)) => {
                (RESTORE_TIMEOUT, self.propose_once(request, actor, action).boxed())
            }
            _ => (COMMIT_TIMEOUT, self.consensus.propose(request, actor, action)),
        };
        let Ok(proposed) = tokio::time::timeout(limit, proposal).await else {
            let reason = format!("not committed within {limit:?}");
            return Err(ServiceError::OutcomeUnknown(reason));
        };
        let answer = match proposed {
            Ok(answer) => answer,
            Err(ProposeError::NotLeader) => return Err(self.not_leader().await),
            Err(error) => return Err(not_taken(error)),
        };
        match answer.map_err(refused)? {
            Effect::Registered => Ok(Reply::Registered),
            Effect::Opened { image, views_left, revision, .. } => {
                let key = self.release(request, image)?;
                Ok(Reply::Opened { key, views_left, revision })
            }
            Effect::Granted { views_left, revision } => Ok(Reply::Granted { views_left, revision }),
            Effect::LoggedIn { expires_ms } => Ok(Reply::LoggedIn { expires_ms }),
            Effect::SessionsEnded { count } => Ok(Reply::SessionsEnded { count }),
            Effect::Done => Ok(Reply::Done),
            Effect::Restored { count } => Ok(Reply::Restored { count }),
            Effect::ClockSet { was_ms, clock_ms } => Ok(Reply::ClockSet { was_ms, clock_ms }),
            Effect::Invited { expires_ms } => Ok(Reply::Invited { expires_ms }),
            Effect::Recorded { owner_key, .. } => {
                let key = self.release(request, ImageId(request.0))?;
                Ok(Reply::Recorded { key, owner_key })
            }
            // No change that clients can request has this effect.
            Effect::Rewrapped { .. } => Err(done_without_result(&"the answer belongs to another change")),
        }
    }

    /// Proposes a part of a restore, unless an earlier attempt has an answer. On slow links, each retry would otherwise queue
    /// megabytes behind the last one, and none would ever be answered.
    async fn propose_once(
        &self,
        request: RequestId,
        actor: Actor,
        action: Action,
    ) -> Result<Applied, ProposeError> {
        let _one_at_a_time = self.restoring.lock().await;
        let mut copy = self.consensus.directory().clone();
        if copy.has_answered(request) {
            let at_ms = self.consensus.time().now_ms;
            return Ok(copy.apply(Command { request, at_ms, actor, action }));
        }
        drop(copy);
        self.consensus.propose(request, actor, action).await
    }

    /// Refuses a request that needs a higher cluster version. Only the leader does, because it may be about to raise it.
    pub(super) async fn require_version(&self, version: u16) -> Result<(), ServiceError> {
        let version = version.max(PREVIOUS_CLUSTER_VERSION);
        if self.version.own().cluster >= version {
            return Ok(());
        }
        self.confirm().await?;
        Box::pin(self.version.require(version, &self.admission.entropy)).await
    }

    /// Refuses a change that `actor` may not make.
    pub(super) async fn allow(
        &self,
        request: RequestId,
        actor: Actor,
        permission: &Permission<'_>,
    ) -> Result<(), ServiceError> {
        let allowed = self.authorise(actor, permission).await;
        // Another attempt may have made the change in the meantime, which may be the reason for the refusal.
        match self.consensus.directory().has_answered(request) {
            true => Ok(()),
            false => allowed.map(drop),
        }
    }

    /// The content key that the answer to a request releases. The answer may be a remembered one: since then, the owner may have
    /// withdrawn the image, or the operator dropped the key that wraps the answer's copy.
    fn release(&self, request: RequestId, image: ImageId) -> Result<ContentKey, ServiceError> {
        let key = self.consensus.directory().wrapped_key(image);
        let key = key.ok_or(ServiceError::Declined(Refusal::AnsweredBefore { request }))?;
        self.keys.get().ring().unwrap(image, &key).map_err(|error| done_without_result(&error))
    }

    /// Refuses a view if this node cannot release the key. Another node will lead soon, unless none can release it.
    async fn ensure_openable(&self, image: ImageId) -> Result<(), ServiceError> {
        // A leader that has just been elected may not know yet that the image has a new key.
        self.within_timeout(self.consensus.leader_caught_up()).await?;
        let Some(key) = self.consensus.directory().wrapped_key(image) else {
            return Ok(());
        };
        let opened = self.keys.get().ring().unwrap(image, &key);
        opened.map(drop).map_err(|error| ServiceError::Unconfirmed(error.to_string()))
    }
}

/// The invitation with which a user wants to register. `None` for all other changes.
fn invitation_of(change: &Change) -> Option<Option<InvitationId>> {
    match change {
        Change::Register(_) => Some(None),
        Change::RegisterInvited(InvitedRegistration { invitation, .. }) => Some(Some(invitation.id())),
        _ => None,
    }
}
