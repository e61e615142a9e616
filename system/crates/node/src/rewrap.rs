//! Encrypts all content keys under the newest key-encryption key.

use std::{sync::Arc, time::Duration};

use veil_consensus::ReplicatedLog;
use veil_crypto::identity::{KeyNumber, WrapError};
use veil_directory::{Action, Actor, Effect, MAX_REWRAPPED, Rewrap};
use veil_env::{Entropy, executor};
use veil_wire::{
    client::{Answer, Asked, Reply, Request, RewrapError, ServiceError},
    links::Links,
};

use crate::{
    failure::{done_without_result, not_taken, refused},
    forward::Forwarder,
    keys::SharedKeys,
};

/// How long a member may take to report its keys. With a new connection, that is four round trips.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for a batch to be committed.
const BATCH_TIMEOUT: Duration = Duration::from_secs(5);

/// Encrypts content keys under a new key-encryption key.
pub(crate) struct Rewrapper {
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    pub(crate) keys: SharedKeys,
    pub(crate) entropy: Arc<Entropy>,
    pub(crate) forwarder: Forwarder,
    /// Connections to the client ports of all nodes.
    pub(crate) nodes: Arc<Links<Asked, Answer>>,
}

impl Rewrapper {
    /// Puts the newest key-encryption key into use and encrypts all content keys under it. Every member must
    /// have this key. If it was interrupted before, it continues.
    pub(crate) async fn rewrap(&self) -> Answer {
        let keys = self.keys.get();
        let under = keys.ring().numbers().last().unwrap_or_default();
        self.check_members(under).await?;
        // From now on, the directory refuses images under an older key, so the loop below finds all of them.
        let count = self.propose(Rewrap { under, keys: Vec::new() }).await?;
        let rewrapped = self.rewrap_all(under).await;
        let rewrapped = rewrapped.map_err(|error| {
            ServiceError::OutcomeUnknown(format!(
                "key-encryption key {under} is in use, but not all content keys are wrapped with it yet: {error}"
            ))
        })?;
        Ok(Reply::Rewrapped { under, count: count + rewrapped })
    }

    /// Encrypts everything under this key that is under an older one, and returns the number of images.
    async fn rewrap_all(&self, under: KeyNumber) -> Result<u64, ServiceError> {
        let keys = self.keys.get();
        let mut count = 0;
        loop {
            let directory = self.consensus.directory().clone();
            let (ring, entropy) = (keys.ring().clone(), self.entropy.clone());
            let rewrapping = executor::spawn_blocking(move || {
                let older = directory.wrapped_under_older(under, MAX_REWRAPPED / 2);
                let rewrapped = older.into_iter().map(|(image, wrapped)| {
                    let content = ring.unwrap(image, &wrapped)?;
                    let nonce = entropy.draw(rand::RngExt::random);
                    Ok((image, ring.wrap(under, image, &content, nonce)?))
                });
                rewrapped.collect::<Result<Vec<_>, WrapError>>()
            });
            let internal = |error: String| ServiceError::Internal(error);
            let rewrapped = rewrapping.await.map_err(|panic| internal(panic.to_string()))?;
            let batch = rewrapped.map_err(|error| internal(error.to_string()))?;
            if batch.is_empty() {
                return Ok(count);
            }
            count += self.propose(Rewrap { under, keys: batch }).await?;
        }
    }

    /// Checks that every member has the key. Otherwise, it could not open images that others have sealed.
    async fn check_members(&self, under: KeyNumber) -> Result<(), ServiceError> {
        let asking = self.consensus.members().into_iter().map(|member| async move {
            let status = Asked::unauthenticated(Request::Status);
            match self.nodes.ask(&member.client, &status, STATUS_TIMEOUT).await {
                Ok(Ok(Reply::Status(status))) if status.wrapping_keys.contains(&under) => Ok(()),
                Ok(Ok(Reply::Status(_))) => Err(RewrapError::KeyMissing { node: member.id, number: under }),
                _ => Err(RewrapError::Silent { node: member.id }),
            }
        });
        let answers = futures_util::future::join_all(asking).await;
        answers.into_iter().collect::<Result<(), _>>().map_err(ServiceError::Rewrap)
    }

    async fn propose(&self, rewrap: Rewrap) -> Result<u64, ServiceError> {
        let request = self.consensus.own_request(self.entropy.bits()).map_err(ServiceError::Clock)?;
        let action = Action::Rewrap(rewrap);
        let proposed = self.forwarder.propose(request, Actor::Operator, action, BATCH_TIMEOUT).await;
        match proposed.map_err(not_taken)?.map_err(refused)? {
            Effect::Rewrapped { count } => Ok(count),
            other => Err(done_without_result(&format_args!("unexpected effect {other:?}"))),
        }
    }
}
