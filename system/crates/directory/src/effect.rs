//! The results of commands.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{PublicKey, WrappedKey};
use veil_types::ImageId;

use crate::Refusal;

/// The result of applying a command. A refusal changes nothing, except that it is remembered as the answer.
pub type Applied = Result<Effect, Refusal>;

/// The effect of a command.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum Effect {
    /// The user was registered.
    Registered,
    /// The image was recorded.
    Recorded {
        /// The recorded content key. A worker that repeats the seal of another one must use this key.
        key: WrappedKey,
        /// The recorded public key of the owner.
        owner_key: PublicKey,
    },
    /// A view was used, and the content key may be released to the viewer.
    Opened {
        image: ImageId,
        /// The content key, wrapped.
        key: WrappedKey,
        /// The number of views left; `None` for the owner.
        views_left: Option<u32>,
        revision: u64,
    },
    /// The grant was set.
    Granted {
        /// The number of views left.
        views_left: u32,
        revision: u64,
    },
    /// The session started or was extended.
    LoggedIn {
        /// When it expires, in milliseconds since the Unix epoch.
        expires_ms: u64,
    },
    /// Sessions have ended.
    SessionsEnded { count: u64 },
    /// Content keys were wrapped with another key-encryption key.
    Rewrapped { count: u64 },
    /// The command was carried out, and returns nothing else.
    Done,
    /// Records were restored.
    Restored {
        /// The number of records that did not exist yet.
        count: u64,
    },
    /// The directory's clock was set.
    ClockSet {
        /// What it showed before, in milliseconds since the Unix epoch.
        was_ms: u64,
        /// What it shows now, in milliseconds since the Unix epoch.
        clock_ms: u64,
    },
    /// An invitation was created.
    Invited {
        /// When it expires, in milliseconds since the Unix epoch; `None` if everybody may register, and nothing was
        /// stored.
        expires_ms: Option<u64>,
    },
}
