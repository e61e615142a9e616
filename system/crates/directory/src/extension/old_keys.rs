//! Finds out what still needs a key-encryption key, before the operator deletes it.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::KeyNumber;
use veil_types::RequestId;

use crate::{
    Applied, Directory, Effect, Permission, UserRequest,
    command::Execute,
    question::{Context, Question, QuestionError},
};

/// How long a deleted photo can be undeleted, milliseconds.
pub const TRASH_MS: u64 = 30 * 24 * 3_600_000;

/// Asks what needs a key-encryption key. Only operators may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyUse {
    /// The number of the key.
    pub number: KeyNumber,
}

/// The reply to [`KeyUse`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyNeeds {
    /// The key that wraps new content keys.
    pub in_use: KeyNumber,
    /// How many images have their content key wrapped with it.
    pub images: u64,
    /// Until when a deleted photo may need it to be undeleted, milliseconds since the Unix epoch. `None` if that is over.
    pub trash_until_ms: Option<u64>,
}

impl UserRequest for KeyUse {
    const NAME: &'static str = "key_use";
    type Reply = KeyNeeds;
}

impl Question for KeyUse {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        let deleted_ms = directory.last_deletions.get(&self.number).copied();
        // A restore has lost the record of deletions.
        let restored_ms = directory.restores.get_max().map(|last| last.at_ms);
        let until_ms = deleted_ms.max(restored_ms).map(|at_ms| at_ms.saturating_add(TRASH_MS));
        Ok(KeyNeeds {
            in_use: directory.wrapping_key,
            images: directory.images.values().filter(|image| image.key.under == self.number).count() as u64,
            trash_until_ms: until_ms.filter(|until_ms| *until_ms > context.now_ms),
        })
    }
}

/// Forgets what is recorded about a key that is about to be deleted. Only operators may do this.
///
/// A node stores how far the log is committed only with the next entry. So this also makes sure that a majority starts
/// with a directory that no longer needs the key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetireKey {
    /// The number of the key.
    pub number: KeyNumber,
}

impl UserRequest for RetireKey {
    const NAME: &'static str = "retire_key";
    type Reply = ();
}

impl Execute for RetireKey {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        directory.last_deletions.remove(&self.number);
        Ok(Effect::Done)
    }
}
