//! Users.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{PasswordHash, PublicKey};

/// A registered user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// When the user registered, in milliseconds since the Unix epoch.
    pub registered_ms: u64,
    /// The public key.
    pub key: PublicKey,
    /// The hash of the password, if the user has one.
    pub password: Option<PasswordHash>,
    /// Increases with every change of the key or the password.
    pub credentials: u64,
}
