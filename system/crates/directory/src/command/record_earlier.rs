use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use veil_crypto::identity::WrappedKey;
use veil_types::{Media, RequestId, UserName};

use super::{Execute, record_image::New};
use crate::{Applied, Directory, Permission};

/// Records a sealed image, as earlier versions have written it to the log. Its permission blocks do not contain the
/// hash of the body.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct RecordEarlier {
    pub owner: UserName,
    /// The content key, wrapped.
    pub key: WrappedKey,
    /// The file format of the original.
    pub media: Media,
    /// The length of the original, in bytes.
    pub length: u64,
    /// The BLAKE3 hash of the original.
    pub digest: [u8; 32],
    /// The number of views for each user.
    pub grants: BTreeMap<UserName, u32>,
}

impl Execute for RecordEarlier {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    // Earlier versions notified nobody.
    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        let RecordEarlier { owner, key, media, length, digest, grants } = self;
        directory.not_older(&key)?;
        let owner_key = directory.known_user(&owner)?.key;
        let (group_grants, title, body) = (BTreeMap::new(), String::new(), None);
        let new = New { owner, owner_key, key, media, length, digest, body, grants, group_grants, title };
        directory.put_new(request, new)
    }
}
