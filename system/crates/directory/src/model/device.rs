//! The devices of a user. Unlike sessions, they do not expire.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{KeyPair, SessionId};

use crate::Session;

/// The maximum number of devices of a user. A further one displaces the one that has not logged in for longest.
pub const MAX_DEVICES: usize = 64;
/// The beginning of the name of a pairing code's session.
pub const PAIRING_PREFIX: &str = "pairing ";

/// The hash of a device's secret. A session that no device has claimed counts as a device with the session's id.
pub type DeviceId = SessionId;

/// The XOR of two private keys. It gives one to whoever has the other, and tells nothing to anybody else.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyDelta(pub(crate) [u8; 32]);

impl KeyDelta {
    /// What turns `old` into `new`.
    pub fn between(old: &KeyPair, new: &KeyPair) -> Self {
        Self(*old.seed()).then(Self(*new.seed()))
    }

    /// The new key, if `old` is the right one.
    pub fn apply(self, old: &KeyPair) -> KeyPair {
        KeyPair::from_seed(Self(*old.seed()).then(self).0)
    }

    pub(crate) fn then(self, next: Self) -> Self {
        Self(std::array::from_fn(|at| self.0[at] ^ next.0[at]))
    }
}

/// What the directory stores about a device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeviceRecord {
    /// The name of its latest session.
    pub name: String,
    /// Its first login, in milliseconds since the Unix epoch.
    pub added_ms: u64,
    /// Its latest login, likewise.
    pub login_ms: u64,
    /// The device whose pairing code it has used.
    pub paired_by: Option<DeviceId>,
    /// From a key that it has to the user's current key. `None` if it has not enrolled.
    pub(crate) delta: Option<KeyDelta>,
}

impl DeviceRecord {
    pub(crate) fn of(session: &Session) -> Self {
        let added_ms = session.began_ms;
        Self { name: session.device.clone(), added_ms, login_ms: added_ms, paired_by: None, delta: None }
    }
}
