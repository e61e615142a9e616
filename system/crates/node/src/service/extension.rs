//! The commands and questions of [`veil_directory::extension`].

use rand::RngExt as _;
use veil_directory::{
    Action, Actor, Refusal,
    extension::{ExtensionCommand, ExtensionQuery, receipt::Receipt},
    question::Context,
};
use veil_types::RequestId;
use veil_wire::client::{
    Answer, Reply, ServiceError,
    extension::{ExtensionRequest, pack},
};

use super::{ClientService, admission::Principal, question::unanswered};

impl ClientService {
    pub(super) async fn dispatch_extension(
        &self,
        principal: &Principal,
        request: ExtensionRequest,
    ) -> Answer {
        match request {
            ExtensionRequest::Execute(request, command) => {
                self.execute_extension(principal, request, command).await
            }
            ExtensionRequest::Rendezvous(request) => self.rendezvous(principal, *request).await,
            ExtensionRequest::Inventory(request) => Box::pin(self.inventory(principal, *request)).await,
            ExtensionRequest::Read(query) => self.read_extension(principal.actor, query).await,
        }
    }

    async fn execute_extension(
        &self,
        principal: &Principal,
        request: RequestId,
        mut command: ExtensionCommand,
    ) -> Answer {
        self.primary.tenure().await?;
        if self.leads() {
            self.allow(request, principal.actor, &command.permission()).await?;
        }
        self.require_version(command.cluster_version()).await?;
        match &mut command {
            ExtensionCommand::Reregister(reregister) => self.rewrap_receipt(&mut reregister.receipt)?,
            ExtensionCommand::Undelete(undelete) => {
                let unknown = ServiceError::Declined(Refusal::UnknownImage { image: undelete.receipt.image });
                let keys = self.keys.get();
                let recorded = undelete
                    .record
                    .open(&self.consensus.directory(), &keys, &undelete.owner)
                    .ok_or(unknown)?;
                // The record may be from before a move to another album.
                undelete.receipt.title = std::mem::replace(&mut undelete.receipt, recorded).title;
                self.rewrap_receipt(&mut undelete.receipt)?;
            }
            ExtensionCommand::RecordRollback(rollback) => {
                self.confirm().await?;
                let (keys, now_ms) = (self.keys.get(), self.consensus.time().now_ms);
                // Another device may have been quicker.
                if !rollback.proof.proves_rollback(&self.consensus.directory(), &keys, now_ms) {
                    return Ok(Reply::Done);
                }
                tracing::warn!(
                    "a device has seen changes that the directory has lost: all sessions end, as after a restore"
                );
            }
            ExtensionCommand::Enrol(enrol) if principal.session() != Some(enrol.session) => {
                return Err(ServiceError::Declined(Refusal::UnknownSession));
            }
            // Anybody may send it, so a wrong signature must not reach the log.
            ExtensionCommand::LockOut(lock_out) => {
                self.confirm().await?;
                let directory = self.consensus.directory().clone();
                if !directory.has_answered(request) && !lock_out.is_proven(&directory, request) {
                    return Err(ServiceError::NotProven);
                }
            }
            // Anybody may send this as well, so only one that has an effect reaches the log.
            ExtensionCommand::AcknowledgeBatch(batch)
                if !batch.frees_answers(&self.consensus.directory()) =>
            {
                return Ok(Reply::Done);
            }
            _ => {}
        }
        self.commit(request, principal.actor, Action::Extension(command)).await
    }

    /// Checks that this cluster has issued a receipt, and wraps its key with the key-encryption key in use.
    fn rewrap_receipt(&self, receipt: &mut Receipt) -> Result<(), ServiceError> {
        let keys = self.keys.get();
        let key = keys.ring().unwrap(receipt.image, &receipt.key).map_err(|error| {
            ServiceError::Declined(Refusal::BadRecord {
                record: "receipt".to_owned(),
                reason: error.to_string(),
            })
        })?;
        let under = self.consensus.directory().wrapping_key();
        let nonce = self.admission.entropy.draw(|random| random.random());
        let wrapped = keys.ring().wrap(under, receipt.image, &key, nonce);
        receipt.key = wrapped.map_err(|error| ServiceError::Unconfirmed(error.to_string()))?;
        Ok(())
    }

    async fn read_extension(&self, actor: Actor, query: ExtensionQuery) -> Answer {
        self.consensus.wake();
        self.within_timeout(self.consensus.read_barrier()).await?;
        self.authorise_here(actor, &query.permission(), true)?;
        self.require_version(query.cluster_version()).await?;
        // A copy, so that Raft does not wait for a long answer.
        let (directory, applied) = {
            let locked = self.consensus.directory();
            (locked.clone(), locked.applied())
        };
        let context = Context { applied, now_ms: self.consensus.time().now_ms, keys: self.keys.get() };
        let reply = query.answer(&directory, &context).map_err(unanswered)?;
        pack(&reply).map_err(|error| ServiceError::Internal(error.to_string()))
    }
}
