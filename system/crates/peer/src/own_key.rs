//! The user's key, which `veil rekey` may change while the peer runs.

use veil_crypto::identity::KeyPair;
use veil_types::UserName;
use veil_user::{Home, UserError};

/// Where the key is. It is read each time that it is needed.
#[derive(Clone)]
pub enum OwnKey {
    /// On this device.
    InHome {
        /// The folder with the keys.
        home: Home,
        /// Whose key it is.
        user: UserName,
    },
    /// This key, which does not change.
    Given(KeyPair),
}

impl OwnKey {
    pub fn new(home: Home, user: UserName) -> Self {
        Self::InHome { home, user }
    }

    /// The present key.
    ///
    /// # Errors
    /// If it is not on this device.
    pub fn read(&self) -> Result<KeyPair, UserError> {
        match self {
            Self::InHome { home, user } => home.own_key(user),
            Self::Given(key) => Ok(key.clone()),
        }
    }
}
