//! What second copies depend on besides their files: that the keeper still exists, and that a backup has the owner's account.

use serde::{Deserialize, Serialize};
use veil_types::{RequestId, UserName, codec::untrusted};

pub use crate::model::restored::BackedUp;
use crate::{
    Applied, Directory, Effect, MAX_RECORDS, Permission, UserRequest,
    command::Execute,
    question::{Context, Question, QuestionError},
};

/// Asks for the first [`MAX_RECORDS`] owners who have named a user as their keeper.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptOwners {
    /// The user who asks.
    pub keeper: UserName,
}

impl UserRequest for KeptOwners {
    const NAME: &'static str = "kept_owners";
    type Reply = Vec<UserName>;
}

impl Question for KeptOwners {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.keeper)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let named = directory.keepers.iter().filter(|(_, keeper)| *keeper == self.keeper);
        Ok(named.map(|(owner, _)| owner.clone()).take(MAX_RECORDS).collect())
    }
}

/// Takes a user out of the keepers of these owners, so that they no longer count on that user's copies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StopKeeping {
    /// The user who asks.
    pub keeper: UserName,
    /// Those who have not named the user are skipped.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_RECORDS>")]
    pub owners: Vec<UserName>,
}

impl UserRequest for StopKeeping {
    const NAME: &'static str = "stop_keeping";
    type Reply = ();
}

impl Execute for StopKeeping {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.keeper)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        directory.work.touch(self.owners.len());
        for owner in self.owners {
            if directory.keepers.remove(&(owner.clone(), self.keeper.clone())).is_some() {
                directory.index.accounts.release(&owner, crate::Usage::of_keepers(1));
            }
        }
        Ok(Effect::Done)
    }
}

/// Records that the operator has a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordBackup(pub BackedUp);

impl UserRequest for RecordBackup {
    const NAME: &'static str = "record_backup";
    type Reply = ();
}

impl Execute for RecordBackup {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        directory.backed_up = Some(self.0);
        Ok(Effect::Done)
    }
}

/// Asks whether a cluster that is restored from the last backup can open a user's
/// [recovery records](super::recovery::RecoveryRecord). It needs the account, and the key-encryption key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InBackup {
    /// The user who asks.
    pub user: UserName,
}

impl UserRequest for InBackup {
    const NAME: &'static str = "in_backup";
    type Reply = bool;
}

impl Question for InBackup {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let registered_ms = directory.known_user(&self.user)?.registered_ms;
        Ok(directory.backed_up.is_some_and(|last| {
            registered_ms <= last.registered_ms && directory.wrapping_key <= last.wrapping_key
        }))
    }
}
