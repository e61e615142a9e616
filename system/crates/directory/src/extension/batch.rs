//! Lets a client acknowledge the answers to a batch of requests, so that nodes can forget them early.

use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use crate::{
    Applied, Directory, Effect, Permission, UserRequest,
    command::Execute,
    state::answers::{BATCH_SIZE, batch_of},
};

/// Says that the client will not repeat any request of a batch.
///
/// The ids of a batch differ only in their last bits. The others are a hash of a secret, so nobody can acknowledge the
/// requests of another client, or an id that was drawn at random.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcknowledgeBatch {
    /// When the batch was opened, in milliseconds since the Unix epoch.
    pub unix_ms: u64,
    /// Random.
    pub secret: u128,
}

impl AcknowledgeBatch {
    /// The maximum number of requests in a batch.
    pub const MAX_REQUESTS: u32 = BATCH_SIZE - 1;

    /// The id of the batch. Its requests have the ids that follow.
    pub fn id(&self) -> RequestId {
        let key = blake3::derive_key("veil request batch v1", &self.secret.to_le_bytes());
        let bits = key.first_chunk().map_or(0, |bytes| u128::from_le_bytes(*bytes));
        batch_of(RequestId::new(self.unix_ms, bits))
    }

    /// Whether the directory remembers an answer that this would free.
    pub fn frees_answers(&self, directory: &Directory) -> bool {
        directory.answers.in_batch(self.id()).next().is_some()
    }
}

impl UserRequest for AcknowledgeBatch {
    const NAME: &'static str = "acknowledge_batch";
    type Reply = ();
}

impl Execute for AcknowledgeBatch {
    fn permission(&self) -> Permission<'_> {
        Permission::Anybody
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let freed = directory.answers.acknowledge(self.id());
        directory.work.touch(freed);
        Ok(Effect::Done)
    }
}
