//! Restores from backups.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::KeyNumber;

use crate::REQUEST_WINDOW_MS;

/// A restore, which has lost all changes between its two times. Both are milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restored {
    /// When the backup was restored; 0 while it is being loaded.
    pub at_ms: u64,
    /// When it had been taken.
    pub taken_ms: u64,
}

impl Restored {
    /// Whether it may have lost a change that was made at this time by a client's clock, which may be off.
    pub fn may_have_lost(&self, at_ms: u64) -> bool {
        let earliest = self.taken_ms.saturating_sub(REQUEST_WINDOW_MS);
        (earliest..=self.at_ms.saturating_add(REQUEST_WINDOW_MS)).contains(&at_ms)
    }
}

/// The state of the directory that a backup has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackedUp {
    /// It has all accounts that were registered until this time, milliseconds since the Unix epoch.
    pub registered_ms: u64,
    /// The key-encryption key in use.
    pub wrapping_key: KeyNumber,
}
