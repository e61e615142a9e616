//! The file `users/NAME.device`: what tells this device from the user's others, and the keys that it had before.

use std::{fs, io, os::unix::fs::MetadataExt as _, time::UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{KeyPair, SessionToken};
use veil_directory::extension::device::DeviceId;
use veil_env::{
    Entropy, FileError,
    files::secret::{self, PRIVATE},
};
use veil_types::UserName;

use super::home::key_in;
use crate::{Home, UserError};

/// The content of the file, as JSON.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// Its hash is the device's id.
    pub(crate) secret: SessionToken,
    /// The [stamp](Home::stamp) of the folder for which the secret was drawn.
    stamp: u64,
    /// Whether it has made or used a pairing code. Only then can another device hand it a key.
    pub(crate) is_paired: bool,
    /// The devices that are known to have a right to the current key, this one first.
    pub(crate) linked: Vec<DeviceId>,
    /// The oldest first. A restored backup may know the user by one of them.
    pub(crate) earlier: Vec<EarlierKey>,
}

/// A key that was replaced.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct EarlierKey {
    seed: [u8; 32],
    /// Whether a lock-out may have replaced it.
    pub(crate) by_lock_out: bool,
}

impl EarlierKey {
    pub(crate) fn pair(&self) -> KeyPair {
        KeyPair::from_seed(self.seed)
    }
}

impl Identity {
    pub(crate) fn has_replaced(&self, key: &KeyPair) -> bool {
        self.earlier.iter().any(|earlier| earlier.seed == *key.seed())
    }

    pub(crate) fn retire(&mut self, key: &KeyPair, by_lock_out: bool) {
        if !self.has_replaced(key) {
            self.earlier.push(EarlierKey { seed: *key.seed(), by_lock_out });
        }
        self.linked.clear();
    }
}

impl Home {
    /// A number that a copy of the folder does not share: its time of creation, or else its inode.
    fn stamp(&self) -> Result<u64, FileError> {
        let users = self.users();
        let metadata = fs::metadata(&users).map_err(FileError::at(&users))?;
        let created = metadata.created().ok().and_then(|created| created.duration_since(UNIX_EPOCH).ok());
        Ok(created.map_or(metadata.ino(), |created| created.as_nanos() as u64))
    }

    /// Whether the identity was copied here from another device.
    pub(crate) fn is_copy(&self, identity: &Identity) -> bool {
        self.stamp().is_ok_and(|stamp| stamp != identity.stamp)
    }

    pub(crate) fn identity(&self, user: &UserName) -> Result<Option<Identity>, UserError> {
        self.check_version()?;
        let path = self.file(user, "device");
        let damaged = |_| {
            FileError::at(&path)(io::Error::other("the file is damaged: delete it, and log in again")).into()
        };
        secret::read_if_there(&path)?.map(|text| serde_json::from_str(&text).map_err(damaged)).transpose()
    }

    /// Changes the identity, which is created if there is none.
    pub(crate) fn update_identity<T>(
        &self,
        user: &UserName,
        change: impl FnOnce(&mut Identity) -> T,
    ) -> Result<T, UserError> {
        let _lock = self.lock_users()?;
        self.update_locked_identity(user, change)
    }

    fn update_locked_identity<T>(
        &self,
        user: &UserName,
        change: impl FnOnce(&mut Identity) -> T,
    ) -> Result<T, UserError> {
        let before = self.identity(user)?;
        let mut identity = before.clone().map_or_else(|| self.draw_identity(), Ok)?;
        let result = change(&mut identity);
        if before.as_ref() != Some(&identity) {
            secret::replace(&self.file(user, "device"), &serde_json::json!(identity).to_string(), PRIVATE)?;
        }
        Ok(result)
    }

    fn draw_identity(&self) -> Result<Identity, FileError> {
        let secret = Entropy::from_system().draw(SessionToken::generate);
        Ok(Identity {
            secret,
            stamp: self.stamp()?,
            is_paired: false,
            linked: Vec::new(),
            earlier: Vec::new(),
        })
    }

    /// Makes this a new device, which has the keys of the old one.
    pub(crate) fn renew_identity(&self, user: &UserName) -> Result<(), UserError> {
        let new = self.draw_identity()?;
        self.update_identity(user, |old| *old = Identity { earlier: std::mem::take(&mut old.earlier), ..new })
    }

    /// The new key of a change whose outcome is unknown.
    pub(crate) fn next_key(&self, user: &UserName) -> Result<Option<KeyPair>, UserError> {
        let path = self.next_key_path(user);
        secret::read_if_there(&path)?.map(|text| key_in(&text, &path)).transpose()
    }

    /// Stores a key that the cluster has accepted, and keeps the previous one. It is idempotent.
    pub(crate) fn adopt_key(
        &self,
        user: &UserName,
        key: &KeyPair,
        by_lock_out: bool,
    ) -> Result<(), UserError> {
        let _lock = self.lock_users()?;
        // A damaged key is replaced too.
        if let Ok(Some(old)) = self.key(user)
            && old.public() != key.public()
        {
            self.update_locked_identity(user, |identity| identity.retire(&old, by_lock_out))?;
        }
        secret::replace(&self.next_key_path(user), &key.to_text(), PRIVATE)?;
        self.adopt_next_key(user).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_stays_as_it_is() {
        let bytes = [1; 32];
        let stored = serde_json::json!({
            "secret": bytes, "stamp": 7, "is_paired": true, "linked": [bytes],
            "earlier": [{ "seed": bytes, "by_lock_out": true }],
        });
        let identity: Identity = serde_json::from_value(stored.clone()).unwrap();
        assert!(identity.has_replaced(&KeyPair::from_seed(bytes)));
        assert_eq!(serde_json::json!(identity), stored);
    }
}
