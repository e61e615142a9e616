use serde::{Deserialize, Serialize};
use veil_crypto::identity::{KeyNumber, WrappedKey};
use veil_types::{ImageId, RequestId};

use super::Execute;
use crate::{Applied, Directory, Effect, Permission, at_most};

/// The maximum number of content keys in one [`Rewrap`].
pub const MAX_REWRAPPED: usize = 256;

/// Puts a key-encryption key into use, and replaces content keys that were wrapped with older ones. Only operators may
/// do this; the leader prepares it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewrap {
    /// The number of the key-encryption key.
    pub under: KeyNumber,
    /// Content keys, wrapped with it.
    pub keys: Vec<(ImageId, WrappedKey)>,
}

impl Execute for Rewrap {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Rewrap { under, keys } = self;
        at_most("number of rewrapped keys", keys.len() as u64, MAX_REWRAPPED as u64)?;
        // The number never decreases, because retired keys may be deleted.
        directory.wrapping_key = directory.wrapping_key.max(under);
        let mut count = 0;
        directory.work.touch(keys.len());
        for (id, key) in keys {
            if let Ok(image) = directory.image_mut(id)
                && image.key.under < key.under
            {
                image.key = key;
                count += 1;
            }
        }
        Ok(Effect::Rewrapped { count })
    }
}
