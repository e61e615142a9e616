//! Users and their sessions.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{PasswordHash, PublicKey};
use veil_types::UserName;

use crate::REQUEST_WINDOW_MS;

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

/// The maximum lifetime of a session without renewal, in milliseconds: 30 days.
pub const MAX_SESSION_MS: u64 = 30 * 24 * 3_600_000;
/// The maximum number of sessions per user. A further login ends the session that would expire first. While a quota of
/// bytes is used up, each login does so.
pub const MAX_SESSIONS: usize = 32;
/// The maximum length of the name of a device, in bytes.
pub const MAX_DEVICE_LEN: usize = 64;

/// A session. Whoever has its token can act as the user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// The user who is logged in.
    pub user: UserName,
    /// The user's name for the device.
    pub device: String,
    /// When the session started, in milliseconds since the Unix epoch.
    pub began_ms: u64,
    /// When it expires, in milliseconds since the Unix epoch.
    pub expires_ms: u64,
}

impl Session {
    /// Whether the session is valid at `now_ms`, in milliseconds since the Unix epoch. If it would last longer than
    /// allowed, it was started or renewed while the clock was wrong, and does not count.
    pub fn lives_at(&self, now_ms: u64) -> bool {
        self.expires_ms > now_ms && self.expires_ms - now_ms <= MAX_SESSION_MS + REQUEST_WINDOW_MS
    }
}
