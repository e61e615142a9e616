//! Recovery records: what a keeper stores beside a copy, so that its owner gets it back if the directory lacks the image.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{ClusterKeys, KeyNumber};
use veil_types::{
    ImageId, RequestId, UserName,
    codec::{self, untrusted},
};

use super::{album::Grantee, old_keys::TRASH_MS, receipt::Receipt};
use crate::{
    Applied, Directory, MAX_RECORDS, Permission, UserRequest,
    command::Execute,
    question::{Context, Question, QuestionError},
};

/// Maximum length of an encrypted record, bytes.
const MAX_BYTES: usize = 1_024;

/// The owner's account and the [`Receipt`] of an image, encrypted by the cluster, which opens it for that owner alone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryRecord {
    /// The key-encryption key that the cluster needs for it. After a rotation, keepers fetch new records.
    pub under: KeyNumber,
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_BYTES>")]
    encrypted: Vec<u8>,
}

impl RecoveryRecord {
    /// `None` unless this cluster has issued it for an image of this account. After a restore, somebody else may have
    /// registered the name.
    pub fn open(&self, directory: &Directory, keys: &ClusterKeys, owner: &UserName) -> Option<Receipt> {
        let (named, registered_ms, receipt): (UserName, u64, Receipt) =
            codec::decode(&keys.decrypt(&self.encrypted)?).ok()?;
        (named == *owner && registered_ms == directory.user(owner)?.registered_ms).then_some(receipt)
    }
}

/// Asks for the recovery records of an owner's images. Only keepers and the owner get any.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryRecords {
    /// The user who asks.
    pub keeper: UserName,
    /// Whose images they are.
    pub owner: UserName,
    /// Unknown images and those of others are left out of the reply.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_RECORDS>")]
    pub images: Vec<ImageId>,
}

impl UserRequest for RecoveryRecords {
    const NAME: &'static str = "recovery_records";
    type Reply = Vec<(ImageId, RecoveryRecord)>;
}

impl Question for RecoveryRecords {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.keeper)
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        let Self { keeper, owner, images } = self;
        if keeper != owner && !directory.keeps(&keeper, &owner) {
            return Ok(Vec::new());
        }
        let registered_ms = directory.known_user(&owner)?.registered_ms;
        let record = |receipt: Receipt| {
            let encrypted = context.keys.encrypt(codec::encode(&(&owner, registered_ms, &receipt))?);
            Ok((receipt.image, RecoveryRecord { under: receipt.key.under, encrypted }))
        };
        images.into_iter().filter_map(|image| Receipt::of(directory, &owner, image)).map(record).collect()
    }
}

/// Registers an image again that was deleted or lost, without viewers.
///
/// Its revision starts at the time since which the owner wants it. So its permission blocks are newer than those from before
/// the deletion, and a device that has deleted it can tell which decision came last.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Undelete {
    /// The user who asks.
    pub owner: UserName,
    /// Proves whose image it is. A receipt does not, and may come from a stolen device.
    pub record: RecoveryRecord,
    /// The content of the record. The leader replaces it by what it finds there, but for the title.
    pub receipt: Receipt,
    /// That time, if this repeats a decision that a restore has lost. Milliseconds since the Unix epoch.
    pub since_ms: Option<u64>,
}

impl Undelete {
    /// No other image has been changed so often that its revision is a time since 2004.
    pub const MIN_REVISION: u64 = 1 << 40;
}

impl UserRequest for Undelete {
    const NAME: &'static str = "undelete";
    type Reply = ();
}

impl Execute for Undelete {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let id = self.receipt.image;
        let done = self.receipt.register(directory, self.owner)?;
        if let Some(image) = directory.images.get_mut(&id) {
            Arc::make_mut(image).revision = self.since_ms.unwrap_or(u64::MAX).min(directory.clock_ms);
        }
        Ok(done)
    }
}

impl Directory {
    /// Forgets the bars of two images whose time is over, which is more than a deletion adds.
    pub(crate) fn expire_bars(&mut self) {
        let over = self
            .bars_by_age
            .iter()
            .take(2)
            .filter(|(at_ms, _)| at_ms.saturating_add(TRASH_MS) < self.clock_ms);
        for (at_ms, id) in Vec::from_iter(over.copied()) {
            self.bars_by_age.remove(&(at_ms, id));
            self.deleted_with_bars.remove(&id);
            if self.image(id).is_none() {
                for user in self.revoked_users(id) {
                    self.work.touch(1);
                    self.ended_grants.remove(&(id, Grantee::User(user)));
                }
            }
        }
    }
}
